//! The notes of a plan about retries, secrets that become empty, and files that stay behind.

use std::collections::BTreeMap;

use driver_protocol::Plan;
use executor_plugin::{Warning, Written, WrittenFiles};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    fold::Fact,
    id::GroupId,
    observed::ClusterState,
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

/// An empty value is no credential, so the variable turns from a secret into a plain one.
pub(super) fn add_emptied_secrets(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for group in target.groups() {
        let Some(before) = base.group(&group.group) else { continue };
        let boot = &group.spec.boot;
        let lost =
            before.spec.boot.secret_env.keys().filter(|name| !boot.secret_env.contains_key(*name));
        for name in lost {
            let note = match (boot.env.get(name), name.strip_prefix("LEVELHEAD_SECRET_")) {
                (Some(value), _) if value.trim().is_empty() => {
                    format!("Warning: {name} becomes empty.")
                }
                (None, Some(name)) => {
                    format!("Warning: {name} becomes empty, or is no longer used.")
                }
                _ => continue,
            };
            add_note(plan, &group.group, note);
        }
    }
}

/// Names the files that nodes wrote into a release which their group is about to leave.
pub(super) fn add_written_files(
    plan: &mut Plan,
    warnings: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) {
    let mut by_group: BTreeMap<&GroupId, WrittenFiles> = BTreeMap::new();
    for warning in warnings {
        let Some(Written::InUse(files)) = &warning.written else { continue };
        let Some(node) = cluster.record(&warning.slot) else { continue };
        let Some(next) = target.group(&warning.slot.group) else { continue };
        if next.count > 0 && has_other_directory(&node.spec, &next.spec) {
            let mounts = next.spec.volume_mounts();
            let kept: Vec<_> = mounts.iter().filter_map(|mount| mount.path.as_deref()).collect();
            by_group.entry(&next.group).or_default().add(files.without(&kept));
        }
    }
    for (group, files) in by_group {
        let Some(path) = files.largest() else { continue };
        let entry = serde_json::Value::from(format!("files:{path}"));
        let note = format!(
            "Warning: its nodes wrote files that the new release will lack: {files}. To keep them, add \
             `boot.volumes = [{entry}]` and `[volume.files]` with `access = \"shared\"`."
        );
        add_note(plan, group, note);
    }
}

fn has_other_directory(old: &NodeSpec, new: &NodeSpec) -> bool {
    old.setup_identity() != new.setup_identity()
        || old.source().map(|source| source.snapshot) != new.source().map(|source| source.snapshot)
}
