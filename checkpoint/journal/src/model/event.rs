//! The history that users see: events and passes.
//!
//! An event that repeats the latest one of its subject increments that row's count instead of
//! adding a row.

use std::{borrow::Cow, collections::BTreeMap, fmt, str::FromStr};

use reconciler_model::{
    desired::ProbeKind,
    hold::HoldCode,
    id::{GroupId, IdError, LogicalNodeId, PassNumber, ProviderName},
    observed::{ProbeVerdict, StageName},
    redact::Redacted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The object that an event is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    /// The run as a whole; written `run`.
    Run,
    /// A node group; written `group/<name>`.
    Group(GroupId),
    /// A slot; written as the slot.
    Slot(LogicalNodeId),
    /// A provider; written `provider/<name>`.
    Provider(ProviderName),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Run => f.write_str("run"),
            Self::Group(group) => write!(f, "group/{group}"),
            Self::Slot(slot) => slot.fmt(f),
            Self::Provider(provider) => write!(f, "provider/{provider}"),
        }
    }
}

impl FromStr for Subject {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        match text.split_once('/') {
            Some(("group", name)) => name.parse().map(Self::Group),
            Some(("provider", name)) => name.parse().map(Self::Provider),
            None if text == "run" => Ok(Self::Run),
            Some(_) | None => text.parse().map(Self::Slot),
        }
    }
}

/// An event to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventWrite {
    /// The object that it is about.
    pub subject: Subject,
    /// The kind of event, as a stable word.
    pub kind: Cow<'static, str>,
    /// The message.
    pub text: Redacted,
    /// When it happened.
    pub at: Timestamp,
    /// The pass in which it happened.
    pub pass: PassNumber,
}

/// A stored event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventRow {
    /// The sequence number, which increases with each new row.
    pub seq: u64,
    /// When it first happened.
    pub first_at: Timestamp,
    /// When it last happened.
    pub at: Timestamp,
    /// The pass in which it last happened.
    pub pass: PassNumber,
    /// The object that it is about, formatted as a [`Subject`].
    pub subject: String,
    /// The kind of event.
    pub kind: String,
    /// The message.
    pub text: Redacted,
    /// How many times it happened in a row.
    pub count: u64,
}

/// The fields of an event that changes the state of a slot or group. The event's text says the same
/// for people, and may be reworded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum EventData {
    /// A record was created or changed its stage.
    Stage {
        /// The previous stage, or `None` for a new record.
        from: Option<StageName>,
        /// The new stage.
        to: StageName,
    },
    /// The workload of a job exited successfully.
    Completed,
    /// The record was removed.
    Removed,
    /// The slot's second attempt replaced its current one.
    Promoted,
    /// A hold began.
    Held(HoldCode),
    /// A hold ended.
    Released,
    /// The verdict of a probe changed.
    Probe {
        /// The probe.
        kind: ProbeKind,
        /// The new verdict.
        verdict: ProbeVerdict,
    },
    /// A lease without a record was found.
    Orphan {
        /// The provider that has it.
        provider: ProviderName,
        /// The provider's ID for it.
        lease: String,
        /// Where to find it at the provider, if the ID is not enough.
        place: Option<String>,
    },
    /// A lease without a record is gone or has been adopted.
    OrphanGone {
        /// The provider that had it.
        provider: ProviderName,
        /// The provider's ID for it.
        lease: String,
    },
    /// The event concerns the slot's second attempt.
    Second(Box<EventData>),
}

/// The stored [`EventData`] of a journal's events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventDetails(
    /// By sequence number and time. An earlier release may delete the newest event without its
    /// data, and use its number again.
    #[doc(hidden)]
    pub BTreeMap<(u64, Timestamp), EventData>,
);

impl EventDetails {
    /// The data of `event`. It has none if it changes no state, or if an earlier release wrote it.
    pub fn of(&self, event: &EventRow) -> Option<&EventData> {
        self.0.get(&(event.seq, event.first_at))
    }
}

/// Statistics of one pass, for the console's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PassRow {
    /// The pass number.
    pub pass: PassNumber,
    /// When it started.
    pub at: Timestamp,
    /// The reason it ran.
    pub trigger: Redacted,
    /// The number of observations applied before it.
    pub facts: u32,
    /// The number of transitions it made.
    pub transitions: u32,
    /// The number of effects it dispatched.
    pub effects: u32,
    /// The number of failures among the observations.
    pub failures: u32,
    /// Its duration in microseconds.
    pub micros: u64,
}
