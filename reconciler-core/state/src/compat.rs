//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use crate::{
    effect::Listing,
    id::{AttemptId, LogicalNodeId, ProviderName, RevisionDigest},
    observed::{ClusterState, Prior, RollbackUnavailable, Rollout},
};
use alloc::vec::Vec;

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

pub(crate) mod saga {
    pub use crate::saga::{
        EffectEvidence as Sight, ManualRecoveryReason as LeftToPerson,
        manual_recovery_reason as left_to_person,
    };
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

impl Rollout {
    #[doc(hidden)]
    pub fn way_back(&self, declared: RevisionDigest) -> Result<&Prior, RollbackUnavailable> {
        self.rollback_target(declared)
    }
}
