//! Commits the migrations that have finished.

use alloc::{format, string::String, vec::Vec};

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    fold::{Fact, RolloutChange},
    id::LogicalNodeId,
    observed::ClusterState,
    reconcile::{is_migrated, is_unproven, next_update_change},
    time::Timestamp,
};

pub(super) fn decide(observed: &ClusterState, desired: &ClusterShape) -> Vec<RunDecision> {
    let finished = desired.open_migrations().filter(|(group, _)| {
        (is_migrated(observed, group) && !is_unproven(observed, desired, &group.group))
            || observed.is_between_runs(desired, &group.group)
    });
    finished
        .map(|(group, generation)| RunDecision::CommitMigration {
            group: group.group.clone(),
            provider: group.spec.provider.clone(),
            generation,
        })
        .collect()
}

/// The commits that follow a dry run. That stops at convergence, so the observation time of the
/// last nodes has yet to pass in `after`.
pub(super) fn predict(mut after: ClusterState, desired: &ClusterShape) -> Vec<RunDecision> {
    for (group, _) in desired.open_migrations() {
        let group = group.group.clone();
        if let Some(change @ RolloutChange::End) =
            next_update_change(&after, desired, &group, Timestamp::MAX)
        {
            let _ended = after.fold(Fact::Rollout { group, change }, Timestamp::MAX);
        }
    }
    decide(&after, desired)
}

pub(super) fn explain(desired: &ClusterShape, slot: &LogicalNodeId) -> Option<String> {
    let (group, _) = desired.open_migrations().find(|(group, _)| group.group == slot.group)?;
    Some(format!(
        "it is committed once the nodes on {} are verified and the old ones are gone",
        group.spec.provider
    ))
}
