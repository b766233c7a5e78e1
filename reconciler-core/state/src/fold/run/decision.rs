//! The decisions about a whole run, and their effect on the observed state.

use alloc::{boxed::Box, vec::Vec};

use super::{Expiration, ScheduleChange, Spared};
use crate::{
    effect::OwnedLease,
    fold::{Fact, RolloutChange},
    id::{AttemptId, GroupId, LogicalNodeId, ProviderName, RevisionDigest},
    observed::{ClusterState, image_checks::ImageCheck},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A decision about a whole run. Each variant says what remains to be done after
/// [`ClusterState::fold_run`], if anything.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunDecision {
    /// Groups have reached a limit. Make the expiration's target the live shape.
    Expire(Box<Expiration>),
    /// A group gets another count. Make the result of `ClusterShape::scaled` the live shape.
    #[doc(hidden)]
    Scale(Box<crate::desired::Scaling>),
    /// The provider refused to destroy this slot of an expired group, and is asked again.
    RetryCleanup(LogicalNodeId),
    /// This attempt of a job has run for too long, and fails.
    TimeOutJob {
        /// Its slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The group's `time_limit`.
        limit: Millis,
    },
    /// Other machines reach this new attempt without the login of its service, so it fails.
    StopExposed {
        /// Its slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// Its open port.
        port: u16,
    },
    /// A schedule has advanced. Make the result of
    /// [`ClusterShape::with_firings`](crate::desired::ClusterShape::with_firings) the live shape,
    /// and decide the slots of a job again. Make a backup once its beginning is durable.
    Schedule(Box<ScheduleChange>),
    /// The run that failed in this slot has ended, so its hold is released.
    ForgetFailure(LogicalNodeId),
    /// The slots that the check protects wait from now on. Check the images of its group, and pass
    /// the verdicts to [`ClusterState::fold_verdicts`].
    CheckImages(ImageCheck),
    /// The update or restart of the check is over or interrupted. It is checked again if it continues.
    ForgetCheck(ImageCheck),
    /// An image of an update or a rollback was refused. The group is held, and keeps its nodes.
    HoldUpdate {
        /// The group.
        group: GroupId,
        /// The revision that was refused.
        revision: RevisionDigest,
        /// The start of the update, if it has not begun. Without an update, the hold would also
        /// block removals.
        begin: Option<RolloutChange>,
        /// The text of the hold.
        why: Redacted,
    },
    /// The new nodes of a migration are verified, and the old ones are gone. Make the result of
    /// [`ClusterShape::with_migration_committed`](crate::desired::ClusterShape::with_migration_committed)
    /// the live shape.
    CommitMigration {
        /// The group.
        group: GroupId,
        /// Its new provider.
        provider: ProviderName,
        /// Its new provider generation.
        generation: u64,
    },
    /// These orphans are overdue. Destroy each through a `orphan::Claim`. Their
    /// grace period starts again, so that a refusal is not repeated in every pass.
    DestroyOrphans(Vec<(ProviderName, OwnedLease)>),
    /// This orphan is overdue but stays, and its grace period starts again.
    SpareOrphan {
        /// The provider that has it.
        provider: ProviderName,
        /// The orphan.
        orphan: Box<OwnedLease>,
        /// The reason that it stays.
        why: Spared,
    },
}

impl ClusterState {
    /// Applies the effect of `decision` on the observed state.
    pub fn fold_run(&mut self, decision: &RunDecision, now: Timestamp) {
        match decision {
            RunDecision::Expire(_)
            | RunDecision::Scale(_)
            | RunDecision::Schedule(_)
            | RunDecision::CommitMigration { .. } => {}
            RunDecision::TimeOutJob { slot, attempt, limit } => {
                let _applied = self.fold_time_limit(slot, *attempt, *limit, now);
            }
            RunDecision::StopExposed { slot, attempt, port } => {
                let _applied = self.fold_exposure(slot, *attempt, *port, now);
            }
            RunDecision::RetryCleanup(slot) | RunDecision::ForgetFailure(slot) => {
                let _unchanged_at_times = self.fold(Fact::ReleasedSlot(slot.clone()), now);
            }
            RunDecision::CheckImages(check) => self.begin_check(check),
            RunDecision::ForgetCheck(check) => self.forget_check(check),
            RunDecision::HoldUpdate { group, revision, begin, why } => {
                self.hold_update(group, *revision, begin.as_ref(), why, now);
            }
            RunDecision::DestroyOrphans(orphans) => {
                for (provider, orphan) in orphans {
                    self.restart_grace(provider, orphan);
                }
            }
            RunDecision::SpareOrphan { provider, orphan, .. } => {
                self.restart_grace(provider, orphan);
            }
        }
    }
}
