//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};

use crate::{
    checkpoint::CheckpointClass,
    desired::{DesiredRunState, ProbeKind, RunNodeGroupSpec},
    effect::{HookRun, Listing, NodeManagerCommand, OwnedLease, WorkloadState},
    fold::Transition,
    id::{AttemptId, LogicalNodeId, ProviderName, RevisionDigest, SessionId},
    observed::{
        ClusterState, EventKind, NodeRecord, Prior, ProbeStatus, ProviderMetadata,
        RollbackUnavailable, Rollout,
    },
    reconcile::{Reason, Rule},
    time::Timestamp,
};

pub(crate) mod desired {
    pub use crate::desired::{DesiredRunState as Power, GuardedAction as Deed};
}

pub(crate) mod effect {
    pub use crate::effect::{Inspection as Look, LeaseRevision as MadeOf};
}

pub(crate) mod fold {
    pub use crate::fold::{Event as Note, EventKind as NoteKind};
}

pub(crate) mod observed {
    pub use crate::observed::{
        AttemptSide as Side, DeadlinePause as Respite, Event as Note, EventKind as NoteKind,
        ProbeStatus as Trial, ProviderMetadata as Handle, RollbackUnavailable as NoWayBack,
        SurgeAttempt as Second,
    };
}

pub(crate) mod ownership {
    pub use crate::ownership::{OwnershipState as Tenure, ResourceStatus as Standing};
}

pub(crate) mod reconcile {
    pub use crate::reconcile::{ConvergenceStatus as Standing, Rule as Rung};
}

pub(crate) mod saga {
    pub use crate::saga::{
        EffectEvidence as Sight, ManualRecoveryReason as LeftToPerson,
        manual_recovery_reason as left_to_person,
    };
}

/// The decision for a slot in one pass. A [`Pass`](crate::reconcile::Pass) lists the decisions of
/// all slots by kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The slot needs nothing.
    Steady,
    /// The slot waits.
    Wait(Reason),
    /// A command is dispatched.
    Command(NodeManagerCommand),
    /// A hook runs.
    Hook(Box<HookRun>),
    /// The slot gets its first record.
    Start(Arc<RunNodeGroupSpec>),
    /// The slot's record changes.
    Move(Transition),
}

impl Rule {
    /// The words before the name of the host that a slot waits for.
    pub const UNREACHABLE_HOST: &str = "unreachable host ";

    /// True if the slot waits for the restart budget. A rule has only the text of its wait, so
    /// prefer [`Wait::RestartBudget`](crate::reconcile::Wait::RestartBudget).
    pub fn awaits_restart_budget(&self) -> bool {
        // tidy: reads a released type that has no other field for it
        let Self::Retry { tries: 0, message } = self else { return false };
        message.as_str().starts_with("the restart budget")
    }
}

impl CheckpointClass {
    #[doc(hidden)]
    pub const fn is_of_the_way_back(self) -> bool {
        self.is_rollback()
    }
}

impl ClusterState {
    #[doc(hidden)]
    pub fn unvouched(
        &self,
        provider: &ProviderName,
        listing: &Listing,
    ) -> Vec<(LogicalNodeId, AttemptId)> {
        self.unconfirmed_by_listing(provider, listing)
    }
}

impl DesiredRunState {
    #[doc(hidden)]
    #[must_use]
    pub fn anew(&self) -> Self {
        self.restarted()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn anew_slot(&self, index: u32) -> Self {
        self.restarted_slot(index)
    }
}

impl EventKind {
    /// Parses the message of an orphan event, as releases up to 0c5449bb wrote it. A journal now
    /// stores the fields of such an event.
    pub fn read_orphan(text: &str) -> Option<Self> {
        let forms = [
            [
                " lease ",
                " is an orphan that no node record tracks; leaving it alone",
                " is no longer an orphan",
            ],
            [" holds ", ", which no record accounts for; left alone", " as an orphan no more"],
        ];
        forms.into_iter().find_map(|[infix, found, gone]| {
            let read = |suffix| {
                let (provider, lease) = text.strip_suffix(suffix)?.split_once(infix)?;
                Some((provider.parse().ok()?, String::from(lease)))
            };
            let found = read(found).map(|(provider, lease)| Self::Orphan(provider, lease));
            found.or_else(|| read(gone).map(|(provider, lease)| Self::OrphanGone(provider, lease)))
        })
    }
}

impl NodeRecord {
    #[doc(hidden)]
    pub fn asks_look(&self, listed: &WorkloadState) -> bool {
        self.needs_inspection(listed)
    }

    #[doc(hidden)]
    pub fn end_told_in(&self, session: SessionId) -> Option<&ProviderMetadata> {
        self.exited_workload(session)
    }

    #[doc(hidden)]
    pub fn is_unquoted(&self) -> Option<(SessionId, Timestamp)> {
        self.awaits_log_tail()
    }

    #[doc(hidden)]
    pub fn trial(&self, kind: ProbeKind) -> Option<&ProbeStatus> {
        self.probe_status(kind)
    }
}

impl OwnedLease {
    #[doc(hidden)]
    pub fn told(&self) -> String {
        self.description()
    }
}

impl Rollout {
    #[doc(hidden)]
    pub fn way_back(&self, declared: RevisionDigest) -> Result<&Prior, RollbackUnavailable> {
        self.rollback_target(declared)
    }
}

pub(crate) mod orphan {
    use alloc::vec::Vec;

    use crate::{
        desired::ClusterShape,
        id::{Fence, ProviderName},
        observed::{ClusterState, LeaseId},
        run::{RunDecision, orphans},
    };

    /// The orphans that [`RunRule::OrphanCleanup`](crate::run::RunRule::OrphanCleanup) destroys. Each
    /// one that is considered starts its grace period again, so that a refusal is not repeated in every
    /// pass.
    pub fn overdue(
        observed: &mut ClusterState,
        shape: &ClusterShape,
        fence: Fence,
    ) -> Vec<(ProviderName, LeaseId)> {
        let mut due = Vec::new();
        for decision in orphans::decide(observed, shape, fence) {
            observed.fold_run(&decision, observed.latest);
            if let RunDecision::DestroyOrphans(orphans) = decision {
                due.extend(orphans.into_iter().map(|(provider, owned)| (provider, owned.lease.id)));
            }
        }
        due
    }
}
