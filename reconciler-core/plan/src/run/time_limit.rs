//! Ends the jobs that run for longer than their `time_limit`.

use alloc::{format, string::String, vec::Vec};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord},
    time::{Millis, Timestamp},
};

/// The time in which a machine that runs again reports how its workload has ended.
const EXIT_NEWS: Millis = Millis::from_secs(120);

/// The time in which a new driver learns of a workload that has ended without one.
const TAKEOVER_NEWS: Millis = Millis::from_secs(10);

/// The running attempts that have a limit, each with that limit and its end. An attempt with an
/// open step is left out, because the result of that step causes another pass.
fn limited<'a>(
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
) -> impl Iterator<Item = (&'a NodeRecord, Millis, Timestamp)> {
    let groups = desired.settings.declared.iter();
    let groups =
        groups.filter_map(|(name, settings)| Some((settings.time_limit?, observed.group(name)?)));
    groups.flat_map(move |(limit, group)| {
        let attempts = group.records().flat_map(|record| record.attempts());
        let idle = attempts.filter(|one| !one.is_open() && one.blocking_hold().is_none());
        idle.filter_map(move |one| Some((one, limit, end(observed, one, limit)?)))
    })
}

/// A job may have succeeded in time while no driver ran. Only a listing shows that, or the start of a
/// machine that has stopped itself.
fn end(observed: &ClusterState, record: &NodeRecord, limit: Millis) -> Option<Timestamp> {
    let started = record.running_since()?;
    let resumed = observed.resumed_at();
    let mut end = started.after(limit);
    if started < resumed {
        let provider = observed.providers().get(&record.spec.provider);
        let is_listed = provider
            .is_some_and(|provider| provider.listed_at >= Some(resumed) || provider.partial);
        end = end.max(resumed.after(if is_listed { TAKEOVER_NEWS } else { EXIT_NEWS }));
    }
    match record.job().filter(|job| job.stop.is_some()) {
        Some(_) if record.is_machine_stopped() => None,
        Some(job) => Some(end.max(job.switched_at.after(EXIT_NEWS))),
        None => Some(end),
    }
}

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Vec<RunDecision> {
    let over = limited(observed, desired).filter(|(.., end)| *end <= now);
    over.map(|(one, limit, _)| RunDecision::TimeOutJob {
        slot: one.slot.clone(),
        attempt: one.attempt,
        limit,
    })
    .collect()
}

pub(super) fn next_due(observed: &ClusterState, desired: &ClusterShape) -> Option<Timestamp> {
    limited(observed, desired).map(|(.., end)| end).min()
}

pub(super) fn explain(desired: &ClusterShape, slot: &LogicalNodeId) -> Option<String> {
    let limit = desired.settings(&slot.group)?.time_limit?;
    Some(format!("an attempt fails once it has run for {limit}"))
}
