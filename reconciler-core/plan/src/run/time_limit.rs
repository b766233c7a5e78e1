//! Ends the jobs that run for longer than their `time_limit`.

use alloc::{format, string::String, vec::Vec};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord},
    time::{Millis, Timestamp},
};

/// The running attempts that have a limit, each with that limit and its end. An attempt with an
/// open step is left out, because the result of that step causes another pass.
fn limited<'a>(
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
) -> impl Iterator<Item = (&'a NodeRecord, Millis, Timestamp)> {
    let groups = desired.settings.declared.iter();
    let groups = groups.filter_map(|(name, it)| Some((it.time_limit?, observed.group(name)?)));
    groups.flat_map(|(limit, group)| {
        let attempts = group.records().flat_map(|record| record.attempts());
        let idle = attempts.filter(|one| !one.is_open() && one.blocking_hold().is_none());
        idle.filter_map(move |one| Some((one, limit, one.running_since()?.after(limit))))
    })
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
