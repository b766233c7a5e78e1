//! One deploy at a time, and in the order of their commits.

use super::{Kind, Release, ReleaseNote, migration};
use crate::{
    desired::ClusterShape,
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
    let jobs = migration::pending(observed, live).into_iter().filter_map(|job| observed.group(job));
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

/// A release with a newer commit than that of `note`, which was made while that deploy was on its way.
///
/// A shallow clone knows no ancestors, so the time of the commits decides where those do not.
pub fn newer_release<'a>(live: &'a ClusterShape, note: &ReleaseNote) -> Option<&'a Release> {
    let is_in_effect = |release: &Release| {
        release.kind == Kind::Deploy && release.groups.values().any(|step| step.end.is_none())
    };
    let last = live.origin().releases.list.iter().rfind(|release| is_in_effect(release))?;
    let commit = last.commit.as_ref()?.as_str();
    let is_contained = note.ancestors.iter().any(|known| commit.starts_with(known.as_str()));
    let is_newer = !is_contained && last.committed_at? >= note.committed_at?;
    (is_newer && last.number > note.known_release?).then_some(last)
}
