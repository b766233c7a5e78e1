//! The output of a fold besides changed records: step results, and events for the user.

use crate::{
    checkpoint::StepMark,
    desired::{HookPoint, ProbeKind},
    effect::{ActionKind, FailureKind},
    hold::HoldCode,
    id::{AttemptOrdinal, GroupId, LogicalNodeId, ProviderName, StepId},
    record::{agent::AgentNews, health::ProbeVerdict, stage::StageName},
    redact::Redacted,
};
use alloc::{boxed::Box, string::String};
use core::fmt;

/// How a step ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepEnd {
    /// Its effect was observed.
    Verified,
    /// It definitely had no effect.
    NoEffect,
    /// It was cancelled before it began.
    NotBegun,
    /// The provider reported success, but an inspection showed otherwise.
    NotDone,
    /// A newer driver has taken over the run.
    ContextStale,
    /// The outcome is unknown until an inspection resolves it.
    Ambiguous,
    /// The outcome is unknown because the driver restarted, until an inspection resolves it.
    AmbiguousAfterResume,
}

impl StepEnd {
    /// Every variant.
    pub const ALL: [Self; 7] = [
        Self::Verified,
        Self::NoEffect,
        Self::NotBegun,
        Self::NotDone,
        Self::ContextStale,
        Self::Ambiguous,
        Self::AmbiguousAfterResume,
    ];

    /// The checkpoint mark of a forward step that ended this way.
    pub const fn mark(self) -> StepMark {
        match self {
            Self::Verified => StepMark::Verified,
            Self::NoEffect => StepMark::CancelledNoEffect,
            Self::NotBegun => StepMark::CancelledBeforeEffect,
            Self::NotDone => StepMark::AcceptedWithoutEffect,
            Self::ContextStale => StepMark::ContextStale,
            Self::Ambiguous => StepMark::AmbiguousEffect,
            Self::AmbiguousAfterResume => StepMark::AmbiguousAfterResume,
        }
    }

    /// Whether the outcome is still unknown.
    pub const fn is_open(self) -> bool {
        match self {
            Self::Ambiguous | Self::AmbiguousAfterResume => true,
            Self::Verified
            | Self::NoEffect
            | Self::NotBegun
            | Self::NotDone
            | Self::ContextStale => false,
        }
    }
}

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The step.
    pub step: StepId,
    /// How it ended.
    pub end: StepEnd,
    /// The kind of failure, if a call failed.
    pub failure: Option<FailureKind>,
    /// The redacted message. It is empty on success.
    pub message: Redacted,
}

/// The subject of an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum About {
    /// A slot.
    Slot(LogicalNodeId),
    /// A whole group.
    Group(GroupId),
    /// A provider.
    Provider(ProviderName),
}

impl From<&LogicalNodeId> for About {
    fn from(slot: &LogicalNodeId) -> Self {
        Self::Slot(slot.clone())
    }
}

impl From<&GroupId> for About {
    fn from(group: &GroupId) -> Self {
        Self::Group(group.clone())
    }
}

impl From<&ProviderName> for About {
    fn from(provider: &ProviderName) -> Self {
        Self::Provider(provider.clone())
    }
}

/// Something that happened and is reported to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The subject of the event.
    pub about: About,
    /// What happened.
    pub what: EventKind,
}

/// What happened. The `Display` text is the message in the event log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A record was created or changed its stage.
    Stage {
        /// The previous stage, or `None` for a new record.
        from: Option<StageName>,
        /// The new stage.
        to: StageName,
    },
    /// An attempt or an effect failed.
    Failure {
        /// The command or hook that failed, if any.
        command: Option<ActionKind>,
        /// The error message.
        message: Redacted,
    },
    /// An effect's outcome is unknown.
    Ambiguous(ActionKind),
    /// An inspection found that an effect of unknown outcome had succeeded.
    Adopted(ActionKind),
    /// A hook completed or was skipped.
    Hook {
        /// The hook.
        point: HookPoint,
        /// `true` if it completed, `false` if the stop continues without it.
        completed: bool,
    },
    /// The workload's agent joined, was lost, or reconnected.
    Agent(AgentNews),
    /// The verdict of a probe changed.
    Probe {
        /// The probe.
        kind: ProbeKind,
        /// The new verdict.
        verdict: ProbeVerdict,
        /// The message of the last failure. It is empty if the probe passes.
        said: Redacted,
    },
    /// A hold began.
    Held(HoldCode, Redacted),
    /// A hold ended.
    Released(HoldCode),
    /// A resource without a record was found. The string describes its lease and location.
    Orphan(ProviderName, String),
    /// A resource without a record is gone or has been adopted.
    OrphanGone(ProviderName, String),
    /// A provider could not be listed.
    Blind(ProviderName, Redacted),
    /// A provider is rate limiting requests.
    Paused(ProviderName),
    /// The workload of a job exited successfully.
    Completed,
    /// The record was removed.
    Reaped,
    /// An update began, failed or ended.
    Update(Redacted),
    /// The event concerns the slot's second attempt, which has this ordinal.
    Beside(AttemptOrdinal, Box<EventKind>),
    /// The lease of an attempt that was believed gone has reappeared.
    CameBack(String),
    /// An attempt replaced another.
    Promoted {
        /// The attempt that was replaced.
        from: AttemptOrdinal,
        /// The attempt that now fills the slot.
        to: AttemptOrdinal,
    },
}

impl EventKind {
    /// Whether the event reports a failure.
    pub fn is_failure(&self) -> bool {
        match self {
            Self::Failure { .. } => true,
            Self::Beside(_, what) => what.is_failure(),
            Self::Stage { .. }
            | Self::Ambiguous(_)
            | Self::Adopted(_)
            | Self::Hook { .. }
            | Self::Agent(_)
            | Self::Probe { .. }
            | Self::Held(..)
            | Self::Released(_)
            | Self::Orphan(..)
            | Self::OrphanGone(..)
            | Self::Blind(..)
            | Self::Paused(_)
            | Self::Completed
            | Self::Reaped
            | Self::Update(_)
            | Self::CameBack(_)
            | Self::Promoted { .. } => false,
        }
    }

    /// The [kind](Self::word) of events about resources without a record.
    pub const ORPHAN: &str = "orphan";

    /// The stable name of the event's kind.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Stage { .. } | Self::Completed | Self::Reaped | Self::Promoted { .. } => "stage",
            Self::CameBack(_) => "came-back",
            Self::Beside(_, what) => what.word(),
            Self::Update(_) => "update",
            Self::Failure { .. } => "failure",
            Self::Ambiguous(_) | Self::Adopted(_) => "effect",
            Self::Hook { .. } => "hook",
            Self::Agent(_) => "agent",
            Self::Probe { .. } => "probe",
            Self::Held(..) | Self::Released(_) => "hold",
            Self::Orphan(..) | Self::OrphanGone(..) => Self::ORPHAN,
            Self::Blind(..) | Self::Paused(_) => "provider",
        }
    }
}

const IS_ORPHAN: &str = "is an orphan that no node record tracks; leaving it alone";

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stage { from: None, to } => write!(f, "created in stage {}", to.as_str()),
            Self::Stage { from: Some(from), to } => {
                write!(f, "{} -> {}", from.as_str(), to.as_str())
            }
            Self::Failure { command: Some(command), message } => {
                write!(f, "{} failed: {message}", command.describe())
            }
            Self::Failure { command: None, message } => write!(f, "failed: {message}"),
            Self::Ambiguous(command) => {
                write!(f, "the outcome of {} is unknown; inspecting the node", command.describe())
            }
            Self::Adopted(command) => {
                write!(f, "an inspection confirmed that {} succeeded", command.describe())
            }
            Self::Hook { point, completed: true } => {
                write!(f, "the {} hook completed", point.as_str())
            }
            Self::Hook { point, completed: false } => {
                write!(f, "continuing without the {} hook", point.as_str())
            }
            Self::Agent(AgentNews::Joined(_)) => f.write_str("the agent joined"),
            Self::Agent(AgentNews::Lost) => {
                f.write_str("lost contact with the agent; the state of the workload is unknown")
            }
            Self::Agent(AgentNews::Back) => f.write_str("the agent reconnected"),
            Self::Probe { kind, verdict: ProbeVerdict::Failing, said } => {
                write!(f, "the {} probe is failing: {said}", kind.as_str())
            }
            Self::Probe { kind, verdict: ProbeVerdict::Passing, .. } => {
                write!(f, "the {} probe is passing", kind.as_str())
            }
            Self::Probe { kind, verdict: ProbeVerdict::Unproven, .. } => {
                write!(f, "the {} probe was reset; waiting for new results", kind.as_str())
            }
            Self::Held(code, text) => write!(f, "on hold ({}): {text}", code.as_str()),
            Self::Released(code) => write!(f, "no longer on hold ({})", code.as_str()),
            Self::Orphan(provider, lease) => write!(f, "{provider} lease {lease} {IS_ORPHAN}"),
            Self::OrphanGone(provider, lease) => {
                write!(f, "{provider} lease {lease} is no longer an orphan")
            }
            Self::Blind(provider, why) => {
                write!(f, "provider {provider} could not be listed: {why}")
            }
            Self::Paused(provider) => {
                write!(f, "provider {provider} is rate limiting; requests are paused")
            }
            Self::Completed => f.write_str("completed"),
            Self::Reaped => f.write_str("removed"),
            Self::Update(text) => text.fmt(f),
            Self::Beside(ordinal, what) => write!(f, "attempt {ordinal}: {what}"),
            Self::CameBack(lease) => {
                let lease = crate::redact::identifier(lease);
                write!(f, "lease {lease} reappeared after it was replaced; destroying it")
            }
            Self::Promoted { from, to } => write!(f, "attempt {to} replaced attempt {from}"),
        }
    }
}
