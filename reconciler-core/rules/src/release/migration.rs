//! Migrations: the jobs that run at a deploy, and that a service or a scheduled job waits for.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::runs_at_deploy;
use crate::{
    desired::{ClusterShape, GateCondition, GroupKind, RunNodeGroupSpec},
    id::GroupId,
    observed::ClusterState,
};

/// The migrations that have not completed at their declared revision.
pub(super) fn pending<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
) -> BTreeSet<&'a GroupId> {
    matching(live, |job| {
        observed.group(&job.group).map_or(0, |seen| seen.completed_at(job.revision)) < job.count
    })
}

/// The migrations that `matches` accepts. The search does not go on behind any other.
pub(super) fn matching(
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
        release.is_plain_deploy() && observed.result_of(release) != Some(super::Outcome::Deployed);
    let declared = live.group(job)?;
    if !is_new || step.to != declared.revision || pending(observed, live).is_empty() {
        return None;
    }
    let kept = super::restore::last_restorable(observed, live, job)?;
    Some(RunNodeGroupSpec {
        spec: Arc::clone(&kept.spec),
        revision: kept.revision,
        policy: declared.policy.with_own(&kept.probes, &kept.hooks),
        ..RunNodeGroupSpec::clone(declared)
    })
}
