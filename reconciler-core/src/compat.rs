//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use alloc::{string::String, vec::Vec};

use crate::{
    checkpoint::CheckpointClass,
    desired::{DesiredRunState, ProbeKind},
    effect::{Listing, OwnedLease, WorkloadState},
    id::{AttemptId, LogicalNodeId, ProviderName, RevisionDigest, SessionId},
    observed::{
        ClusterState, NodeRecord, Prior, ProbeStatus, ProviderMetadata, RollbackUnavailable,
        Rollout,
    },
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
