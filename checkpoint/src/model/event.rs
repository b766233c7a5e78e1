//! The history that users see: events and passes.
//!
//! An event that repeats the latest one of its subject increments that row's count instead of
//! adding a row.

use std::{borrow::Cow, fmt, str::FromStr};

use reconciler_core::{
    id::{GroupId, IdError, LogicalNodeId, PassNumber, ProviderName},
    redact::Redacted,
    time::Timestamp,
};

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
