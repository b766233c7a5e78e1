//! Points out nodes that may run with an old secret. No value is stored, so no plan can show that.

use std::{collections::BTreeSet, time::UNIX_EPOCH};

use driver_protocol::{NodeView, history::HistoryEntry, query};
use executor_secret::variables::EnvReference;
use reconciler_core::{
    desired::{GroupKind, RunNodeGroupSpec, SecretRef},
    id::GroupId,
    release::Kind,
    time::Timestamp,
};
use tui_session::{context::Context, output::print, remote_command};

/// Names the services that were started before a file with their secrets was last written.
pub(crate) async fn note_old_secrets(context: &Context) {
    let services = context.loaded.shape.groups().filter(|it| it.policy.kind == GroupKind::Service);
    let written: Vec<_> =
        services.filter_map(|group| Some((&group.group, last_written(context, group)?))).collect();
    // A server compares the values themselves, and `--attach` has other files.
    if written.is_empty() || remote_command::current().is_some() || context.remote.is_some() {
        return;
    }
    let Ok(view) = context.query(query::Run).await else { return };
    let history = context.query(query::History).await.unwrap_or_default();

    let (mut groups, mut files) = (Vec::new(), BTreeSet::new());
    for (group, (at, file)) in written {
        let restored = restored_release(&history, group);
        let is_older = |node: &NodeView| {
            let read_at = restored.unwrap_or(node.since);
            node.slot.group == *group && node.ready && u128::from(read_at.as_millis()) < at
        };
        if view.nodes.iter().any(is_older) {
            groups.push(group.as_str());
            files.insert(file);
        }
    }
    if !groups.is_empty() {
        print::note(format!(
            "note: {} changed after nodes had read their secrets; to give them new values: {}",
            Vec::from_iter(files).join(", "),
            context.command(&format!("restart --rolling {}", groups.join(" ")))
        ));
    }
}

/// The time of the release to which the driver has returned `group`. Such a rollback starts nodes with
/// the old values, so their own start says nothing.
fn restored_release(history: &[HistoryEntry], group: &GroupId) -> Option<Timestamp> {
    let (release, change) = history.iter().rev().find_map(|release| {
        Some((release, release.groups.iter().find(|change| change.group == *group)?))
    })?;
    if release.kind != Kind::AutomaticRollback {
        return None;
    }

    let restored = history.iter().find(|earlier| Some(earlier.number) == change.restores)?;
    Some(restored.at)
}

/// The newest file with a secret of `group`, and its time in milliseconds.
fn last_written(context: &Context, group: &RunNodeGroupSpec) -> Option<(u128, String)> {
    let boot = group.spec.all_secrets();
    let files = boot.secret_env.values().flat_map(|reference| match reference {
        SecretRef::File(path) => vec![path.clone()],
        SecretRef::Env(_) if reference.command().is_some() => Vec::new(),
        SecretRef::Env(text) => EnvReference::files_of(text),
    });
    let with_time = |file: String| {
        let at = context.base_dir().join(&file).metadata().and_then(|it| it.modified()).ok()?;
        Some((at.duration_since(UNIX_EPOCH).ok()?.as_millis(), file))
    };
    files.filter_map(with_time).max()
}
