//! The variables and secrets of the groups, as far as a plan does not show them.

use std::collections::{BTreeMap, BTreeSet};

use driver_config::delivered::SecretValues;
use reconciler_core::{desired::NodeSpec, id::GroupId};
use tui_session::output::print;

use super::project::Project;

/// The secrets of each group that come from files or variables. They stay in memory.
pub type Secrets = BTreeMap<GroupId, SecretValues>;

pub fn secrets(project: &Project) -> Secrets {
    let mut all = Secrets::new();
    for group in project.context.loaded.shape.groups() {
        let mut references = group.spec.all_secrets().secret_env.clone();
        references.retain(|_, reference| reference.command().is_none());
        all.insert(
            group.group.clone(),
            SecretValues::read(references.into_values(), &project.base),
        );
    }
    all
}

/// True if `new` differs from `old` in its variables, and in nothing else.
pub fn only_variables_differ(old: &NodeSpec, new: &NodeSpec) -> bool {
    let mut with_old = new.clone();
    with_old.boot.env.clone_from(&old.boot.env);
    with_old.boot.secret_env.clone_from(&old.boot.secret_env);
    with_old.boot != new.boot && with_old.written_digest() == old.written_digest()
}

/// Says which of the shell's variables the processes do not get.
pub fn note_shell(project: &Project, secrets: &Secrets) {
    let context = &project.context;
    let mut hidden = BTreeSet::new();
    let mut inherits = false;
    for group in context.loaded.shape.groups() {
        let options = context.loaded.providers.get(&group.spec.provider).map(|decl| &decl.options);
        if options.and_then(|options| options.get("inherit_env")).is_none_or(|on| on != true) {
            continue;
        }
        inherits = true;
        let boot = &group.spec.boot;
        let plain = boot.env.iter().map(|(name, value)| (name, Some(value.as_str())));
        let secret = boot.secret_env.iter().map(|(name, reference)| {
            (name, secrets.get(&group.group).and_then(|values| values.value_of(reference)))
        });
        for (name, value) in plain.chain(secret) {
            let is_placeholder = value.is_none_or(|value| value.contains('{'));
            if !is_placeholder && std::env::var(name).is_ok_and(|own| Some(own.as_str()) != value) {
                hidden.insert(name.as_str());
            }
        }
    }
    if !hidden.is_empty() {
        let names = Vec::from_iter(hidden).join(", ");
        print::note(format!(
            "warning: the project's files win over your shell for {names}; to override them, use .env.local"
        ));
    }
    if inherits && context.is_driven().unwrap_or(false) {
        print::note(
            "note: the processes get the variables of the shell that started the running driver; `levelhead down` ends that",
        );
    }
}
