//! The jobs that run at a deploy, such as migrations.
//!
//! A service or a scheduled job waits for them. Until then, the latter runs its earlier revision.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use crate::{
    desired::{
        ClusterShape, GateCondition, GroupKind, RunNodeGroupSpec, settings::releases::Outcome,
    },
    id::{GroupId, ResourceId},
    observed::ClusterState,
};

/// The migrations that have not completed at their declared revision.
pub fn pending<'a>(observed: &ClusterState, live: &'a ClusterShape) -> BTreeSet<&'a GroupId> {
    matching(live, |job| {
        observed.group(&job.group).map_or(0, |seen| seen.completed_at(job.revision)) < job.count
    })
}

/// The migrations that `matches` accepts. The search does not go on behind any other.
pub fn matching(
    live: &ClusterShape,
    matches: impl Fn(&RunNodeGroupSpec) -> bool,
) -> BTreeSet<&GroupId> {
    let is_lasting = |group: &RunNodeGroupSpec| {
        group.policy.kind == GroupKind::Service || live.schedule(&group.group).is_some()
    };
    let waiting = live.groups().filter(|group| !group.policy.after.is_empty() && group.count > 0);
    let mut open: Vec<_> = waiting.filter(|group| is_lasting(group)).collect();
    let mut found = BTreeSet::new();
    while let Some(group) = open.pop() {
        for (name, condition) in &group.policy.after {
            let Some(job) = live.group(name) else { continue };
            if *condition == GateCondition::Completed
                && runs_at_deploy(live, name)
                && matches(job)
                && found.insert(name)
            {
                open.push(job);
            }
        }
    }
    found
}

/// The earlier revision that the scheduled `job` runs until the migration of its release has
/// completed. Its new code would meet the old schema.
pub fn stand_in(
    observed: &ClusterState,
    live: &ClusterShape,
    job: &GroupId,
) -> Option<RunNodeGroupSpec> {
    live.schedule(job)?;
    let releases = &live.origin().releases;
    let (release, step) = releases.last_of(job)?;
    let is_new =
        release.is_plain_deploy() && observed.result_of(release) != Some(Outcome::Deployed);
    let declared = live.group(job)?;
    if !is_new || step.to != declared.revision || pending(observed, live).is_empty() {
        return None;
    }
    let kept = last_restorable(observed, live, job)?;
    Some(RunNodeGroupSpec {
        spec: Arc::clone(&kept.spec),
        revision: kept.revision,
        policy: declared.policy.with_own(&kept.policy.probes, &kept.policy.hooks),
        ..RunNodeGroupSpec::clone(declared)
    })
}

/// The last revision of `group` that was rolled out whole, if it is another one and can still run.
pub fn last_restorable<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
    group: &GroupId,
) -> Option<&'a RunNodeGroupSpec> {
    let kept = live.origin().releases.last_served(group)?;
    let has_resources = kept
        .spec
        .resources()
        .iter()
        .all(|id| live.resources().contains_key(id) || is_kept_volume(observed, id));
    (has_resources && live.can_return_to(kept)).then_some(kept)
}

/// A volume that a release has undeclared still has the data that the earlier one served.
pub fn is_kept_volume(observed: &ClusterState, id: &ResourceId) -> bool {
    observed
        .resource(id)
        .is_some_and(|record| record.holds_data() && !record.is_gone() && record.deletion.is_none())
}

/// True for a job that runs whenever it gets another revision, such as a migration.
pub fn runs_at_deploy(live: &ClusterShape, name: &GroupId) -> bool {
    live.group(name).is_some_and(|group| group.policy.kind == GroupKind::Job && group.count > 0)
        && live.schedule(name).is_none()
}
