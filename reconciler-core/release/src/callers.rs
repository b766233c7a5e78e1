//! Restarts the containers that know an updated group by its address.
//!
//! A replaced container gets another address, and a program such as nginx resolves a name only once.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::GroupId,
    util::tree::CollectTree as _,
};

/// The groups that keep their nodes on the way from `live` to `shape`, and may have resolved
/// the name of a group that gets new addresses. Each comes with that group.
///
/// Such a caller has the other group in `after`, shares a network with it, and does not use its
/// service. A restart may change the caller's own address, so its callers follow.
pub fn stale_callers([live, shape]: [&ClusterShape; 2]) -> BTreeMap<GroupId, GroupId> {
    let is_replaced = |group: &RunNodeGroupSpec| {
        let before = live.group(&group.group).filter(|before| before.count > 0)?;
        let runs = group.policy.kind == GroupKind::Service && group.count_on() > 0;
        runs.then_some(before.revision != group.revision)
    };
    let mut moved: Vec<_> =
        shape.groups().filter(|group| is_replaced(group) == Some(true)).collect();
    let mut callers = BTreeMap::new();
    while let Some(target) = moved.pop() {
        for caller in shape.groups().filter(|group| is_replaced(group) == Some(false)) {
            if !callers.contains_key(&caller.group) && calls_by_name(shape, caller, target) {
                callers.insert(caller.group.clone(), target.group.clone());
                moved.push(caller);
            }
        }
    }
    callers
}

/// The same generation with a restart of each of `groups`.
#[must_use]
pub fn with_restarts<'a>(
    shape: &ClusterShape,
    groups: impl IntoIterator<Item = &'a GroupId>,
) -> ClusterShape {
    let restarted = |name: &GroupId| Some((name.clone(), shape.group(name)?.power.restarted()));
    let mut next = shape.with_power(groups.into_iter().filter_map(restarted).collect_tree());
    next.generation = shape.generation;
    next
}

fn calls_by_name(
    shape: &ClusterShape,
    caller: &RunNodeGroupSpec,
    target: &RunNodeGroupSpec,
) -> bool {
    if !caller.policy.after.contains_key(&target.group) {
        return false;
    }
    // A container that shares the network of another is on that one's networks.
    let networks = |group: &RunNodeGroupSpec| -> BTreeSet<_> {
        let owner = group.spec.container().network_owner().and_then(|name| shape.group(&name));
        let attachments = owner.map_or(&group.spec, |owner| &owner.spec).network_attachments();
        attachments.into_iter().map(|attachment| attachment.name).collect_tree()
    };
    let used = caller.spec.services_used();
    let mut services = shape.services().filter(|(name, _)| used.contains(name));
    let is_fixed = target.spec.network_attachments().iter().all(|one| one.address.is_some());
    let share_host_network =
        [caller, target].iter().all(|group| group.spec.container().service_names.is_some());
    (share_host_network || (!networks(caller).is_disjoint(&networks(target)) && !is_fixed))
        && services.all(|(_, service)| service.group != target.group)
}
