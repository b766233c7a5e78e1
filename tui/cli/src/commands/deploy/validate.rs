//! `levelhead validate`: reports every error in a file.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use driver_config::Resolved;
use driver_sections::ProviderRegistry;
use reconciler_core::{desired::RunNodeGroupSpec, id::GroupId, tree::CollectTree as _};
use tui_session::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    output::{
        exit::{Exit, Outcome},
        print,
    },
};

pub(crate) fn run(file: &Path, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let mut config = ConfigFile::locate(global, file, Purpose::Apply(ResetFlags::default()));
    let Resolved { loaded, mut warnings, hazards, .. } = config.load(file, catalogue)?.clone();
    let nodes: u64 = loaded.shape.groups().map(|group| u64::from(group.count)).sum();
    let groups = loaded.shape.groups().len();
    let hooks: BTreeMap<_, Vec<_>> = loaded.shape.groups().filter_map(hooks_of).collect_tree();
    if global.json {
        warnings.extend(hazards);
        print::json(&serde_json::json!({
            "valid": true,
            "run": loaded.shape.run,
            "uuid": loaded.shape.uuid,
            "groups": groups,
            "nodes": nodes,
            "hooks": hooks,
            "warnings": warnings,
        }))?;
    } else {
        config.warnings().iter().for_each(print::note);
        for hazard in hazards {
            print::note(format!("warning: {hazard}; `up` refuses to deploy this"));
        }
        let file = tui_session::project_file::shown(file);
        print::line(format!("{} is valid (groups: {groups}, nodes: {nodes})", file.display()));
        for (group, points) in hooks {
            print::line(format!("hooks of {group}: {}", points.join(", ")));
        }
    }
    Ok(Exit::Done)
}

/// The names of a group's hooks, if it declares any.
fn hooks_of(group: &Arc<RunNodeGroupSpec>) -> Option<(GroupId, Vec<&'static str>)> {
    let points: Vec<_> = group.policy.hooks.declared().map(|(point, _)| point.as_str()).collect();
    (!points.is_empty()).then(|| (group.group.clone(), points))
}
