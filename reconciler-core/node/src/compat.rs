//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use crate::{
    desired::ProbeKind,
    effect::WorkloadState,
    id::SessionId,
    record::{EventKind, NodeRecord, ProbeStatus, ProviderMetadata},
    time::Timestamp,
};
use alloc::string::String;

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
