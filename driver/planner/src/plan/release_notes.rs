//! The notes of a plan about retries and links to volumes.

use std::collections::BTreeMap;

use driver_protocol::Plan;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    fold::Fact,
    id::{GroupId, ResourceName},
    tree::CollectTree as _,
};

use super::run_notes::add_note;

pub(super) fn add_retries(plan: &mut Plan, retries: &[Fact]) {
    let mut slots: BTreeMap<&GroupId, usize> = BTreeMap::new();
    for fact in retries {
        if let Fact::ReleasedSlot(slot) = fact {
            *slots.entry(&slot.group).or_default() += 1;
        } else if let Fact::ReleasedGroup(group) = fact {
            add_note(plan, group, "This retries its failed update.".to_owned());
        }
    }
    for (group, count) in slots {
        let nodes = if count == 1 { "node that is" } else { "nodes that are" };
        add_note(plan, group, format!("This retries {count} {nodes} on hold after a failure."));
    }
}

/// Names the paths that will no longer lead to the volume with their files.
pub(super) fn add_changed_links(
    plan: &mut Plan,
    [base, target]: [&ClusterShape; 2],
    is_rollback: bool,
) {
    for group in target.groups().filter(|group| group.count > 0) {
        let Some(before) =
            base.group(&group.group).filter(|before| before.revision != group.revision)
        else {
            continue;
        };
        let after = links(&group.spec);
        for (path, volume) in links(&before.spec) {
            if is_rollback && !after.contains_key(&path) {
                let note = format!(
                    "That release does not declare the volume `{volume}`. {path} still leads to it on each machine that has kept the release's directory."
                );
                add_note(plan, &group.group, note);
            } else if after.get(&path) != Some(&volume) {
                let note = format!(
                    "Warning: {path} will no longer lead to the volume `{volume}`, where its files stay."
                );
                add_note(plan, &group.group, note);
            }
        }
    }
}

/// The volumes that are linked into the release, by their paths.
pub(super) fn links(spec: &NodeSpec) -> BTreeMap<String, ResourceName> {
    let mounts = spec.volume_mounts().into_iter();
    mounts
        .filter_map(|mount| Some((mount.path.filter(|path| !path.starts_with('/'))?, mount.name)))
        .collect_tree()
}
