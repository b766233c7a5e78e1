//! Keeps the nodes of a removed group while the new group that replaces it cannot serve yet.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{Deploy, outcome::Progress, routes::has_same_address};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec, settings::releases::Retiring},
    id::GroupId,
    saga::Compensation,
};

/// The retiring groups once the shape of `progress` has replaced `old`.
pub(super) fn after_deploy(
    old: &ClusterShape,
    progress: &Progress<'_>,
    deploy: &Deploy<'_>,
) -> BTreeMap<GroupId, Retiring> {
    let new = progress.live;
    let mut retiring = old.origin().releases.retiring.clone();
    let added = services_only_in(new, old);
    for removed in services_only_in(old, new) {
        let name = &removed.group;
        let heir = added.iter().find(|group| takes_traffic((old, name), (new, &group.group)));
        let Some(successor) = heir.or(added.first()) else { continue };
        for earlier in retiring.values_mut().filter(|earlier| earlier.successor == *name) {
            earlier.successor = successor.group.clone();
        }
        // Nothing may wait for the port, the volume or the room of the nodes that wait for it.
        let has_room = !deploy.is_room_limited
            && removed.spec.shape.gpus.is_none()
            && old.claims_of(&removed.spec).is_empty();
        let has_new_job = progress.migrations.iter().any(|job| old.group(job).is_none());
        let is_serving = progress.observed.group(name).is_some_and(|seen| seen.started() > 0);
        let Some(group) = Compensation::of(name, old, progress.observed).before else { continue };
        if is_serving && (has_room || !has_new_job) {
            let surges = successor.policy.update.surge(successor.count) > 0;
            let entry = Retiring {
                group,
                successor: successor.group.clone(),
                has_traffic: heir.is_some(),
                overlaps: heir.is_some() && has_room && surges,
            };
            retiring.insert(name.clone(), entry);
        }
    }
    retiring.retain(|name, entry| new.group(name).is_none() && waits(progress, entry));
    retiring
}

pub(super) fn is_needed(progress: &Progress<'_>, group: &GroupId) -> bool {
    progress.live.retiring(group).is_some_and(|retiring| waits(progress, retiring))
}

fn waits(progress: &Progress<'_>, retiring: &Retiring) -> bool {
    let Some(successor) = progress.live.group(&retiring.successor) else { return false };
    let seen = progress.observed.group(&successor.group);
    let ready = seen.map_or(0, |seen| seen.ready_at(successor.revision));
    let is_gated = successor.policy.after.keys().any(|job| progress.migrations.contains(job));
    let mut gateways = progress.observed.gateways().all().values();
    let is_unknown = retiring.overlaps && ready > 0 && gateways.any(|gateway| gateway.is_stranded);
    is_unknown || (ready < successor.count_on() && (retiring.overlaps || is_gated))
}

/// True if a group that only `new` has takes over the traffic of `group`.
pub(super) fn has_heir(group: &GroupId, old: &ClusterShape, new: &ClusterShape) -> bool {
    services_only_in(new, old).iter().any(|heir| takes_traffic((old, group), (new, &heir.group)))
}

fn services_only_in<'a>(
    shape: &'a ClusterShape,
    other: &ClusterShape,
) -> Vec<&'a RunNodeGroupSpec> {
    let groups = shape.groups().map(AsRef::as_ref);
    groups
        .filter(|group| group.policy.kind == GroupKind::Service && group.count_on() > 0)
        .filter(|group| other.group(&group.group).is_none())
        .collect()
}

/// True if a service of the new group has the name, the address or a domain of one of the old group.
fn takes_traffic(
    (old, old_group): (&ClusterShape, &GroupId),
    (new, new_group): (&ClusterShape, &GroupId),
) -> bool {
    let mut before = old.services().filter(|(_, service)| service.group == *old_group);
    before.any(|(old_name, before)| {
        let mut after = new.services().filter(|(_, service)| service.group == *new_group);
        after.any(|(name, after)| name == old_name || has_same_address(before, after))
    })
}
