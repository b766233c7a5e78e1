//! The part of a file that `dev` runs.

use std::collections::BTreeSet;

use executor_proxy::service::listed_groups;
use reconciler_core::{desired::ClusterShape, id::GroupId, tree::CollectTree as _};

pub type Groups = BTreeSet<GroupId>;

/// The `named` groups with all that they wait for or connect to. Without names, it is every group.
pub fn needed(file: &ClusterShape, named: &[GroupId]) -> Groups {
    if named.is_empty() {
        return file.groups().map(|group| group.group.clone()).collect_tree();
    }
    let mut found = Groups::new();
    let mut open = named.to_vec();
    while let Some(name) = open.pop() {
        let Some(group) = file.group(&name) else { continue };
        if !found.insert(name) {
            continue;
        }
        open.extend(group.policy.after.keys().cloned());
        open.extend(listed_groups(&group.spec));
        let used = group.spec.services_used();
        let services = file.services().filter(|(name, _)| used.contains(name));
        open.extend(services.map(|(_, service)| service.group.clone()));
    }
    found
}

/// `file` without nodes for the groups that are not needed and have none in `live`. If groups are
/// named, each needed one runs even if the file turns it off, as a profile of Compose does.
///
/// The result counts as declared and not as a live edit, so a later `up` has the file's counts again.
pub fn narrowed(
    file: &ClusterShape,
    named: &[GroupId],
    live: Option<&ClusterShape>,
) -> ClusterShape {
    if named.is_empty() {
        return file.clone();
    }
    let needed = needed(file, named);
    let mut shape = file.clone();
    let mut origin = file.origin().clone();
    for group in file.groups() {
        let name = &group.group;
        let is_needed = needed.contains(name);
        if !is_needed
            && let Some(live) = live
            && let Some(running) = live.group(name).filter(|group| group.count > 0)
        {
            // The file would undo a stop by an earlier `dev`.
            if running.power.is_all_off() {
                shape = shape.with_power([(name.clone(), group.power.switched(true))].into());
                origin.groups.extend(
                    live.origin().groups.get(name).map(|declared| (name.clone(), *declared)),
                );
            }
            continue;
        }
        let count = if is_needed { group.count.max(1) } else { 0 };
        // `autoscale` would raise the count again.
        let is_off = !is_needed && file.autoscale(name).is_some();
        shape = shape
            .with_count(name, count)
            .with_power([(name.clone(), group.power.switched(is_off))].into());
        if let Some(declared) = origin.groups.get_mut(name) {
            declared.count = count;
            declared.off = is_off;
        }
    }
    shape.at_generation(file.generation).with_origin(origin)
}

pub fn names<'a>(groups: impl IntoIterator<Item = &'a GroupId>) -> Vec<String> {
    groups.into_iter().map(ToString::to_string).collect()
}
