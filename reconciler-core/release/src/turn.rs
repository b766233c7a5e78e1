//! One deploy at a time, and in the order of their commits.

use super::{Kind, Release, deploy_jobs, runs_at_deploy};
use crate::{
    desired::ClusterShape,
    hazard::Hazard,
    id::GroupId,
    observed::{ClusterState, NodeRecord},
};

/// The release that the next deploy must wait for.
#[derive(Clone, Copy, Debug)]
pub struct Busy<'a> {
    pub release: &'a Release,
    /// The job that runs. `None` while the release is preparing.
    pub migration: Option<&'a GroupId>,
    /// The host of that job, if it is unreachable.
    pub unreachable_host: Option<&'a str>,
}

/// The release that is preparing or running a migration, if any.
pub fn busy<'a>(observed: &'a ClusterState, live: &'a ClusterShape) -> Option<Busy<'a>> {
    let releases = &live.origin().releases;
    if let Some(release) = &releases.preparing {
        return Some(Busy { release, migration: None, unreachable_host: None });
    }
    let jobs =
        deploy_jobs::pending(observed, live).into_iter().filter_map(|job| observed.group(job));
    let mut nodes = jobs.flat_map(|job| job.records()).flat_map(|record| record.attempts());
    let node = nodes.find(|node| must_finish(live, node))?;
    Some(Busy {
        release: releases.list.iter().rfind(|release| release.kind == Kind::Deploy)?,
        migration: Some(&node.slot.group),
        unreachable_host: node.outage().and(node.spec.site()),
    })
}

/// A migration that has failed, or that waits for anything, may need the next deploy.
fn must_finish(live: &ClusterShape, node: &NodeRecord) -> bool {
    if node.hold.is_some() || node.is_machine_stopped() {
        return false;
    }
    let is_running = node.may_run() && !node.is_completed() && node.deletion.is_none();
    if node.is_cut_off() {
        // A deploy would end it when its host returns. Only a person who stops it may decide that.
        let job = live.group(&node.slot.group);
        return is_running && job.is_some_and(|job| !job.power.is_off(node.slot.index));
    }
    is_running || (node.pending.is_some() && node.backoff.failures == 0)
}

/// The live release, if it has a newer commit than `file` and must stay. A commit of the same second
/// counts as newer if its release was made while that deploy was on its way.
///
/// A shallow clone knows no ancestors, so the time of the commits decides where those do not.
pub fn newer_release<'a>(live: &'a ClusterShape, file: &ClusterShape) -> Option<&'a Release> {
    // A developer switches branches all day.
    if file.origin().started_by_dev.is_some() {
        return None;
    }

    let note = &file.origin().options.release;
    let mut deploys =
        live.origin().releases.list.iter().filter(|release| release.is_plain_deploy());
    let last = deploys.rfind(|release| release.commit.is_some() && !is_undone(live, release))?;
    let commit = last.commit.as_ref()?.as_str();
    if note.allowed.contains(Hazard::NewerRelease)
        || note.ancestors.iter().any(|known| commit.starts_with(known.as_str()))
    {
        return None;
    }
    let order = note.committed_at?.cmp(&last.committed_at?);
    let is_older = order.is_lt()
        || last.parent_commit.as_ref().is_some_and(|parent| note.ancestors.first() == Some(parent));
    let is_unseen = note.known_release.is_some_and(|known| last.number > known);
    (is_older || (is_unseen && order.is_eq())).then_some(last)
}

fn is_undone(live: &ClusterShape, release: &Release) -> bool {
    let (_, later) = live.origin().releases.split_after(release.number);
    later.iter().any(|later| later.kind != Kind::Deploy) && !is_in_effect(live, release)
}

/// True if the run has code of the deploy `release`. Jobs that a rollback has left behind do not count.
pub fn is_in_effect(live: &ClusterShape, release: &Release) -> bool {
    let releases = &live.origin().releases;
    let has_it = |name: &GroupId| releases.code_of(name) == release.number;
    let names = || release.groups.keys().filter(|name| live.group(name).is_some());

    names().any(|name| has_it(name) && !runs_at_deploy(live, name))
        || (names().all(has_it) && !releases.is_undone_whole(release))
}
