//! Tells the person what happens to the secrets that the checkout has sent.

use driver_config::delivered::SecretValues;
use reconciler_core::desired::{ClusterShape, GroupKind, SecretRef};
use tui_session::visit::Visit;

/// The lines to show with the plan. `kept` are the values that the server has.
pub(super) fn notes(visit: &Visit, kept: &SecretValues) -> Vec<String> {
    let sent = &visit.secrets;
    let mut notes = Vec::new();
    let count = sent.references().count();
    if count > 0 {
        notes.push(format!(
            "note: {count} secret(s) are read on this machine, and kept on the server in a file of \
             mode 0600, outside the journal"
        ));
    }

    let (changed, new): (Vec<_>, Vec<_>) =
        sent.differing(kept).partition(|secret| kept.has(secret));
    let unread = sent.references().filter(|secret| !sent.has(secret) && kept.has(secret)).collect();
    for (heading, secrets) in [
        ("note: new secrets", &new),
        ("note: these secrets get other values, which nodes take at their next start", &changed),
        ("warning: these secrets cannot be read here, so the server keeps its values", &unread),
    ] {
        if !secrets.is_empty() {
            let names: Vec<_> = secrets.iter().map(ToString::to_string).collect();
            notes.push(format!("{heading}: {}", names.join(", ")));
        }
    }

    let groups = services_using(visit, &changed).join(" ");
    if !groups.is_empty() {
        let command = visit.typed.hints().command(&format!("restart --rolling {groups}"));
        notes.push(format!("note: for nodes that keep running, then run: {command}"));
    }
    notes
}

fn services_using(visit: &Visit, secrets: &[&SecretRef]) -> Vec<String> {
    let groups = visit.release.iter().flat_map(ClusterShape::groups).filter(|group| {
        group.policy.kind == GroupKind::Service
            && group.spec.all_secrets().secret_env.values().any(|secret| secrets.contains(&secret))
    });
    groups.map(|group| group.group.to_string()).collect()
}
