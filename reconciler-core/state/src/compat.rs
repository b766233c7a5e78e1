//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use alloc::{string::String, vec::Vec};

use crate::{
    desired::ProbeKind,
    effect::{Listing, WorkloadState},
    id::{AttemptId, LogicalNodeId, ProviderName, RevisionDigest, SessionId},
    observed::{
        ClusterState, EventKind, NodeRecord, Prior, ProbeStatus, ProviderMetadata,
        RollbackUnavailable, Rollout,
    },
    time::Timestamp,
};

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

impl Rollout {
    #[doc(hidden)]
    pub fn way_back(&self, declared: RevisionDigest) -> Result<&Prior, RollbackUnavailable> {
        self.rollback_target(declared)
    }
}
