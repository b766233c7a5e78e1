//! Tells which migrations the data has had. A lost host does not change that, and a restore does.

use alloc::{collections::BTreeSet, string::String, vec::Vec};

use super::deploy_jobs;
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId, ResourceName},
    observed::{ClusterState, NodeRecord, NodeStage},
    placement::has_slot_data,
    run_record::Restored,
};

/// The slots of the jobs that have completed on one of `hosts`, and need nothing from there.
pub fn jobs_done_on(
    observed: &ClusterState,
    live: &ClusterShape,
    hosts: &[String],
) -> Vec<LogicalNodeId> {
    let done = observed.groups().flat_map(|(_, group)| group.records()).filter(|node| {
        hosts.iter().any(|host| node.spec.site() == Some(host))
            && node.policy.kind == crate::desired::GroupKind::Job
            && node.is_completed()
            && !(node.is_open() || node.has_unfetched_outputs() || has_slot_data(live, node))
    });
    done.map(|node| node.slot.clone()).collect()
}

/// The last release whose migrations the data has had. An archive records it.
pub fn migrated_release(observed: &ClusterState, live: &ClusterShape) -> u64 {
    let lacking =
        deploy_jobs::pending(observed, live).into_iter().chain(undone_migrations(observed, live));
    let before = lacking.map(|job| release_of(live, job).saturating_sub(1)).min();
    before.unwrap_or_else(|| live.origin().releases.list.last().map_or(0, |last| last.number))
}

/// The migrations that a restore has undone, and that have not run since.
pub fn undone_migrations<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
) -> BTreeSet<&'a GroupId> {
    let restores = observed.run_record().restored.iter();
    restores.flat_map(|(volume, restore)| undone_by(observed, live, volume, *restore)).collect()
}

/// The migrations that one restore of `volume` undoes.
pub fn undone_by<'a>(
    observed: &ClusterState,
    live: &'a ClusterShape,
    volume: &ResourceName,
    restore: Restored,
) -> Vec<&'a GroupId> {
    let mut undone = Vec::new();
    for job in deploy_jobs::matching(live, |_| true).into_iter().filter_map(|name| live.group(name))
    {
        let mut nodes = observed.group(&job.group).into_iter().flat_map(|seen| seen.records());
        let volumes = volumes_behind(live, job);
        // A job that names no database may reach any.
        if (volumes.is_empty() || volumes.contains(volume))
            && release_of(live, &job.group) > restore.release
            && nodes.any(|node| has_run_before(node, job, restore))
        {
            undone.push(&job.group);
        }
    }
    undone
}

fn has_run_before(node: &NodeRecord, job: &RunNodeGroupSpec, restore: Restored) -> bool {
    matches!(node.stage, NodeStage::Dormant { completed: Some(at), .. } if at <= restore.at)
        && node.revision == job.revision
        && node.round == job.power.round(node.slot.index)
}

fn release_of(live: &ClusterShape, job: &GroupId) -> u64 {
    live.origin().releases.last_of(job).map_or(1, |(release, _)| release.number)
}

/// The volumes of `job`, and of the groups that it waits for or calls.
fn volumes_behind(live: &ClusterShape, job: &RunNodeGroupSpec) -> BTreeSet<ResourceName> {
    let mut volumes = BTreeSet::new();
    let mut seen = BTreeSet::new();
    let mut open = Vec::from([&job.group]);
    while let Some(name) = open.pop() {
        if seen.insert(name)
            && let Some(group) = live.group(name)
        {
            volumes.extend(group.spec.volume_mounts().into_iter().map(|mount| mount.name));
            let used = group.spec.services_used();
            let called = live.services().filter(|(name, _)| used.contains(name));
            open.extend(called.map(|(_, service)| &service.group).chain(group.policy.after.keys()));
        }
    }
    volumes
}

/// The shape of a `file`, in which the undone migrations run again. A changed one does so anyway.
pub fn with_migrations_repeated(
    observed: &ClusterState,
    live: &ClusterShape,
    file: &ClusterShape,
) -> ClusterShape {
    let jobs = undone_migrations(observed, live).into_iter().filter_map(|name| file.group(name));
    let same =
        jobs.filter(|job| live.group(&job.group).is_some_and(|old| old.revision == job.revision));
    let powers = same.map(|job| (job.group.clone(), job.power.restarted())).collect();
    file.with_power(powers).at_generation(file.generation)
}
