//! Finds what a run needs of each resource, and decides the next steps.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, Location, NodeSpec, ResourceSpec, SiteMark},
    id::{GroupId, ResourceId},
    observed::{ClusterState, GroupState, NodeRecord, StageName},
    resource::{ResourceDemand, ResourceRecord, ResourceState, ResourceStep, decide},
    time::Timestamp,
};

/// The next step of every resource that is not steady, in order of their ids.
///
/// A driver takes these steps before it decides the nodes of the same pass. Nodes are examined only
/// for a resource that is to be changed or removed.
pub fn resource_steps(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Vec<(ResourceId, ResourceStep)> {
    let is_steady = |record: &ResourceRecord| match declared(desired, &record.id) {
        Some(wanted) => record.is_ready(wanted),
        None => record.holds_data() && record.is_ready(&record.spec),
    };
    let known = observed.resources().filter(|record| !is_steady(record)).map(|record| &record.id);
    let new = desired.resources().keys().filter(|id| observed.resource(id).is_none());
    let step = |id: &ResourceId| {
        let record = observed.resource(id).map(AsRef::as_ref);
        // Its deletion must not wait for a host that will never answer.
        if record.is_some_and(|record| {
            record.deletion.is_some()
                && record.pending.is_none()
                && is_on_lost_host(desired, record)
        }) {
            return Some((id.clone(), ResourceStep::Forget));
        }
        let step = decide(record, resource_demand(observed, desired, id), now);
        (step != ResourceStep::Steady).then(|| (id.clone(), step))
    };
    let mut steps: Vec<_> = known.chain(new).filter_map(step).collect();
    steps.sort_by(|(a, _), (b, _)| a.cmp(b));
    steps
}

/// What the run needs of one resource.
///
/// A resource is wanted while it is declared and the run is not down. An undeclared one stays
/// wanted while a group's spec lists it, which happens after a rollback.
pub fn resource_demand<'a>(
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    id: &ResourceId,
) -> ResourceDemand<'a> {
    let wanted = declared(desired, id);
    let Some(record) = observed.resource(id) else { return ResourceDemand::new(wanted, false) };
    let lists = |spec: &NodeSpec| spec.resources().contains(id);
    if wanted.is_some() {
        // Slots that wait for the resource do not count, or it could never be replaced.
        let in_use = observed.groups().any(|(_, group)| has_user(group, 0, &lists));
        let mut demand = ResourceDemand::new(wanted, in_use);
        demand.is_moving = desired.move_of(id).is_some();
        return demand;
    }
    let mut in_use = false;
    // An empty group may get nodes again, and only the record still has the spec of its network.
    if !desired.origin().down && !record.holds_data() && desired.groups().any(|it| lists(&it.spec))
    {
        return ResourceDemand::new(Some(&record.spec), true);
    }
    for group in desired.groups().filter(|group| group.count > 0) {
        let rollout = observed.rollout(&group.group);
        // An update follows a new revision only at the end of the pass. Until then, its rollback
        // target is not known.
        in_use |= rollout.is_some_and(|rollout| rollout.target != group.revision);

        let prior = rollout.and_then(|rollout| rollout.prior.as_ref());
        let for_rollback = prior.is_some_and(|prior| lists(&prior.spec));
        // The update of a stopped group lasts until the group is started.
        if lists(&group.spec) || (for_rollback && group.count_on() == 0) {
            return ResourceDemand::new(Some(&record.spec), true);
        }
        in_use |= for_rollback;
    }
    let served = record.spec.as_service().filter(|_| desired.origin().down);
    let served = served.and_then(|service| observed.group(&service.group));
    // The next run of a scheduled job has the desired revision, whatever its record says.
    let count = |name: &GroupId| {
        desired.group(name).filter(|_| desired.schedule(name).is_none()).map_or(0, |it| it.count)
    };
    let in_use = in_use
        || served.is_some_and(|group| group.owning() > 0)
        || observed.groups().any(|(name, group)| has_user(group, count(name), &lists));
    ResourceDemand::new(None, in_use)
}

/// True for a volume that is lost with a host that a person has given up.
pub(super) fn is_on_lost_host(desired: &ClusterShape, record: &ResourceRecord) -> bool {
    let Some(volume) = record.spec.as_volume().filter(|volume| volume.site.is_some()) else {
        return false;
    };
    let host = Location::new(volume.provider.clone(), volume.site.clone());
    let placement = desired.placement();
    record.state == ResourceState::Lost
        && (placement.mark(&host) == Some(SiteMark::Abandoned) || !placement.declares(&host))
}

/// The declared spec of a resource, unless the run is down.
pub(super) fn declared<'a>(
    desired: &'a ClusterShape,
    id: &ResourceId,
) -> Option<&'a Arc<ResourceSpec>> {
    desired.resources().get(id).filter(|_| !desired.origin().down)
}

/// True if `lists` accepts the spec of an attempt that may own a lease, or is in one of the first
/// `count` slots and so may get one. An attempt that was left behind may still run.
fn has_user(group: &GroupState, count: u32, lists: &impl Fn(&NodeSpec) -> bool) -> bool {
    let gone = (group.in_stage(StageName::Destroyed) > 0).then(|| group.records_from(count));
    if gone.into_iter().flatten().flat_map(|it| it.left_behind()).any(|old| lists(&old.spec)) {
        return true;
    }
    let Some(first) = group.records().next().filter(|_| count > 0 || group.owning() > 0) else {
        return false;
    };
    let mut revisions = BTreeMap::new();
    let first_lists = *revisions.entry(first.revision).or_insert_with(|| lists(&first.spec));
    let mut uses = |one: &NodeRecord| {
        (one.may_own() || one.slot.index < count)
            && *revisions.entry(one.revision).or_insert_with(|| lists(&one.spec))
    };
    if first_lists || group.seconds() > 0 {
        return group.records().flat_map(|record| record.attempts()).any(uses);
    }
    // This skips whole blocks of the first revision, which is usually the only one.
    group.others(first.revision).any(|record| uses(record))
}
