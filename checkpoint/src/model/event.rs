//! Events and passes: what happened, for people.
//!
//! An event that repeats the newest one of its subject raises that one's count instead of adding a row (C18).

use std::{borrow::Cow, fmt, str::FromStr};

use reconciler_core::{
    id::{GroupId, IdError, LogicalNodeId, PassNumber, ProviderName},
    redact::Redacted,
    time::Timestamp,
};

/// What an event is about.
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

/// An event to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventWrite {
    /// What it is about.
    pub subject: Subject,
    /// Which kind, a stable word.
    pub kind: Cow<'static, str>,
    /// What happened.
    pub text: Redacted,
    /// When.
    pub at: Timestamp,
    /// In which pass.
    pub pass: PassNumber,
}

/// An event as it stands in the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventRow {
    /// Its number; rises with every new row.
    pub seq: u64,
    /// When it first happened.
    pub first_at: Timestamp,
    /// When it last happened.
    pub at: Timestamp,
    /// In which pass it last happened.
    pub pass: PassNumber,
    /// What it is about, see [`Subject`].
    pub subject: String,
    /// Which kind.
    pub kind: String,
    /// What happened.
    pub text: Redacted,
    /// How often in a row.
    pub count: u64,
}

/// One pass, for the history that the console shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PassRow {
    /// Its number.
    pub pass: PassNumber,
    /// When it began.
    pub at: Timestamp,
    /// What woke it.
    pub trigger: Redacted,
    /// How many facts were folded before it.
    pub facts: u32,
    /// How many transitions it made.
    pub transitions: u32,
    /// How many effects it sent.
    pub effects: u32,
    /// How many failures were among the facts.
    pub failures: u32,
    /// How long it took, in microseconds.
    pub micros: u64,
}
