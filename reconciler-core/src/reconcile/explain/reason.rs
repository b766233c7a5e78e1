//! Why a slot is where it is: made of the same values that decided (P7).

use alloc::{string::String, sync::Arc};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::ProbeKind,
    effect::ActionKind,
    fold::Transition,
    hold::HoldCode,
    id::{AttemptOrdinal, GroupId, ProviderName},
    observed::{DeleteReason, Freeze, NodeRecord, ProbeVerdict},
    reconcile::dependencies::Lack,
    redact::Redacted,
    time::Timestamp,
};

/// The rung of the ladder that held, with the facts that it read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// It is as it should be.
    Steady,
    /// A command goes out, or a hook runs.
    Step(ActionKind),
    /// A record is made.
    Insert,
    /// The attempt is to go.
    BeginDelete(DeleteReason),
    /// Nothing of the attempt is left.
    MarkDestroyed,
    /// A fresh attempt begins.
    Restart,
    /// It ran for the settle time.
    Settle,
    /// It was ready for the stable interval.
    Rest,
    /// An effect ran out of time.
    Expire,
    /// A stage ran out of time.
    TimeOut,
    /// It is treated differently from now on.
    Retune,
    /// The record goes.
    Reap,
    /// An effect is on its way.
    EffectPending(ActionKind),
    /// An effect's outcome is unknown; it is being looked for.
    Ambiguous(ActionKind),
    /// The whole group is held.
    GroupHeld(HoldCode),
    /// The slot is held.
    Held(HoldCode, Redacted),
    /// It failed, and waits before the next attempt.
    Backoff {
        /// Consecutive failures.
        failures: u32,
        /// How many are allowed.
        attempts: u32,
    },
    /// An effect failed, and is tried again later.
    Retry {
        /// How often it failed.
        tries: u32,
        /// What was said.
        message: Redacted,
    },
    /// The provider asked for a pause.
    ProviderPaused,
    /// As many effects are on their way as are allowed.
    Parallelism,
    /// More would exist than are wanted.
    Overshoot {
        /// How many a provider may hold by record.
        owning: u32,
        /// How many it holds without a record.
        orphans: u32,
        /// How many are wanted.
        count: u32,
    },
    /// A provider holds this lease under the name of the slot, and no record accounts for it.
    Occupied(ProviderName, String),
    /// The gates of its group are closed: these groups have not come far enough.
    Gate(Arc<[Lack]>),
    /// It is to go or to rest, and nodes of these groups depend on it and end first.
    Dependents(Arc<[GroupId]>),
    /// It is switched off, and rests.
    Off,
    /// It is to begin anew once every other node of its group serves.
    Turn {
        /// How many serve.
        ready: u32,
        /// How many are to.
        want: u32,
    },
    /// The workload of its job runs, and has not ended yet.
    Working,
    /// The workload of its job ended well.
    Completed,
    /// Its endpoint is not known yet.
    AwaitEndpoint,
    /// Its workload runs, and has not run long enough to count as joined.
    Settling,
    /// Its agent has not joined, or has not said that the workload runs.
    AwaitAgent,
    /// It is ready, and has not been for long enough to count as stable.
    Stabilising,
    /// Its probe does not pass: what the answers amount to, and what the last failure said.
    AwaitProbe(ProbeKind, ProbeVerdict, Redacted),
    /// Its probe fails, and ends the attempt.
    GiveUp(ProbeKind),
    /// It is of another revision, and the budget of the update is used up.
    AwaitTurn {
        /// How many of the wanted nodes do not serve.
        unavailable: u32,
        /// How many may not.
        unavailable_max: u32,
        /// How many slots have a second attempt.
        surge: u32,
        /// How many may.
        surge_max: u32,
    },
    /// It is of another revision, and the update is paused.
    UpdatePaused,
    /// Nodes of another revision are still there, and all of them go before the first new one comes.
    AwaitOthersGone {
        /// How many.
        left: u32,
    },
    /// It is of another revision, and serves until the attempt of this ordinal can.
    AwaitCandidate(AttemptOrdinal),
    /// It is gone, and the attempt of this ordinal beside it is not yet.
    AwaitSecondGone(AttemptOrdinal),
    /// A candidate begins beside it.
    Candidate,
    /// It is ready, and has not been for the observation time of the update.
    Observing,
    /// It is ready, and a fresh look is awaited before it takes over.
    Verifying,
    /// It takes the place of the present attempt.
    Promote,
    /// What the attempt of this ordinal had is there again, and goes.
    CameBack(AttemptOrdinal),
}

/// A rung, and when its answer changes by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    /// Which rung.
    pub rung: Rule,
    /// Until when it waits, if it waits for a time.
    pub until: Option<Timestamp>,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rung.fmt(f)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steady => f.write_str("steady"),
            Self::Step(command) => write!(f, "takes the step {}", command.as_str()),
            Self::Insert => f.write_str("wanted and not there: gets a record"),
            Self::BeginDelete(reason) => write!(f, "is to go: {}", reason.as_str()),
            Self::MarkDestroyed => f.write_str("nothing of it is left"),
            Self::Restart => f.write_str("begins a fresh attempt"),
            Self::Settle => f.write_str("ran for its settle time: joined"),
            Self::Rest => f.write_str("was ready for its stable interval"),
            Self::Expire => f.write_str("no answer came in time"),
            Self::TimeOut => f.write_str("ran out of time in this stage"),
            Self::Retune => f.write_str("takes over a changed policy"),
            Self::Reap => f.write_str("no longer wanted and gone: its record goes"),
            Self::EffectPending(command) => write!(f, "waits for {}", command.as_str()),
            Self::Ambiguous(command) => unknown(f, *command),
            Self::GroupHeld(code) => write!(f, "its group is held: {}", code.as_str()),
            Self::Held(code, text) => write!(f, "held, {}: {text}", code.as_str()),
            Self::Backoff { failures, attempts } => {
                write!(f, "backs off after failure {failures} of {attempts}")
            }
            Self::Retry { tries, message } => write!(f, "tries again after {tries}: {message}"),
            Self::ProviderPaused => f.write_str("its provider asked for a pause"),
            Self::Parallelism => f.write_str("waits for a free place among the effects in flight"),
            Self::Overshoot { owning, orphans, count } => too_many(f, *owning, *orphans, *count),
            Self::Occupied(provider, held) => taken(f, provider, held),
            Self::Gate(lacks) => listed(f, "waits for ", lacks),
            Self::Dependents(groups) => listed(f, "ends after what depends on it: ", groups),
            Self::Off => f.write_str("switched off: rests without a workload"),
            Self::Turn { ready, want } => {
                write!(f, "begins anew in its turn: {ready} of {want} are ready")
            }
            Self::Working => f.write_str("its job runs, and is not completed yet"),
            Self::Completed => f.write_str("completed: its workload ended well"),
            Self::AwaitEndpoint => f.write_str("waits for its endpoint"),
            Self::Settling => f.write_str("its workload runs; waits for the settle time"),
            Self::AwaitAgent => f.write_str("waits for its agent to say that its workload runs"),
            Self::Stabilising => f.write_str("ready; waits for the stable interval"),
            Self::AwaitProbe(kind, verdict, said) => await_probe(f, *kind, *verdict, said),
            Self::GiveUp(kind) => gives_up(f, *kind),
            Self::AwaitTurn { unavailable, unavailable_max, surge, surge_max } => {
                in_turn(f, (*unavailable, *unavailable_max), (*surge, *surge_max))
            }
            Self::UpdatePaused => f.write_str("of another revision; the update is paused"),
            Self::AwaitOthersGone { left } => {
                write!(f, "waits until {left} nodes of another revision are gone")
            }
            Self::AwaitCandidate(ordinal) => {
                write!(f, "of another revision; serves until attempt {ordinal} takes over")
            }
            Self::AwaitSecondGone(ordinal) => {
                write!(f, "gone; waits until attempt {ordinal} beside it is gone too")
            }
            Self::Candidate => f.write_str("of another revision: a candidate begins beside it"),
            Self::Observing => f.write_str("ready; waits for the observation time of the update"),
            Self::Verifying => f.write_str("ready; looked at once more before it takes over"),
            Self::Promote => f.write_str("passed every gate: takes over"),
            Self::CameBack(ordinal) => came_back(f, *ordinal),
        }
    }
}

fn too_many(f: &mut fmt::Formatter<'_>, owning: u32, orphans: u32, count: u32) -> fmt::Result {
    f.write_str("would be one too many: ")?;
    write!(f, "{owning} with a record and {orphans} without one exist, {count} are wanted")
}

fn taken(f: &mut fmt::Formatter<'_>, provider: &ProviderName, held: &str) -> fmt::Result {
    write!(f, "its name is taken: {provider} holds {held}, which no record accounts for")
}

fn listed(f: &mut fmt::Formatter<'_>, before: &str, items: &[impl fmt::Display]) -> fmt::Result {
    f.write_str(before)?;
    for (n, item) in items.iter().enumerate() {
        write!(f, "{}{item}", if n > 0 { ", " } else { "" })?;
    }
    Ok(())
}

fn await_probe(
    f: &mut fmt::Formatter<'_>,
    kind: ProbeKind,
    verdict: ProbeVerdict,
    said: &Redacted,
) -> fmt::Result {
    let kind = kind.as_str();
    match verdict {
        ProbeVerdict::Failing => write!(f, "its {kind} probe fails")?,
        ProbeVerdict::Unproven | ProbeVerdict::Passing => {
            write!(f, "waits for its {kind} probe to pass")?;
        }
    }
    if said.as_str().is_empty() { Ok(()) } else { write!(f, ": {said}") }
}

fn gives_up(f: &mut fmt::Formatter<'_>, kind: ProbeKind) -> fmt::Result {
    write!(f, "its {} probe fails: the attempt is over", kind.as_str())
}

fn came_back(f: &mut fmt::Formatter<'_>, ordinal: AttemptOrdinal) -> fmt::Result {
    write!(f, "serves; what attempt {ordinal} had is there again, and goes")
}

fn unknown(f: &mut fmt::Formatter<'_>, command: ActionKind) -> fmt::Result {
    write!(f, "the outcome of {} is unknown: looking before anything else", command.as_str())
}

fn in_turn(f: &mut fmt::Formatter<'_>, missing: (u32, u32), extra: (u32, u32)) -> fmt::Result {
    let ((missing, missing_max), (extra, extra_max)) = (missing, extra);
    write!(
        f,
        "of another revision; waits for its turn: {missing} missing and {missing_max} may be, \
         {extra} beyond the count and {extra_max} may be"
    )
}

impl Rule {
    /// Why nothing moves to the revision of an update.
    pub(crate) const fn of_freeze(freeze: Freeze) -> Self {
        match freeze {
            Freeze::Paused => Self::UpdatePaused,
            Freeze::Stalled(code) => Self::GroupHeld(code),
        }
    }

    /// Where a record stands that needs nothing.
    pub fn at_rest(record: &NodeRecord) -> Self {
        if record.is_completed() {
            Self::Completed
        } else if record.is_working() {
            Self::Working
        } else {
            Self::Steady
        }
    }

    /// True where a hold stops the slot: whatever else it waits for is no hold.
    pub const fn is_hold(&self) -> bool {
        matches!(self, Self::Held(..) | Self::GroupHeld(_))
    }

    /// The stable name of the rung.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Steady => "steady",
            Self::Step(_) => "step",
            Self::Insert => "insert",
            Self::BeginDelete(_) => "begin-delete",
            Self::MarkDestroyed => "mark-destroyed",
            Self::Restart => "restart",
            Self::Settle => "settle",
            Self::Rest => "rest",
            Self::Expire => "expire",
            Self::TimeOut => "time-out",
            Self::Retune => "retune",
            Self::Reap => "reap",
            Self::EffectPending(_) => "effect-pending",
            Self::Ambiguous(_) => "ambiguous",
            Self::GroupHeld(_) => "group-held",
            Self::Held(..) => "held",
            Self::Backoff { .. } => "backoff",
            Self::Retry { .. } => "retry",
            Self::ProviderPaused => "provider-paused",
            Self::Parallelism => "parallelism",
            Self::Overshoot { .. } => "overshoot",
            Self::Occupied(..) => "occupied",
            Self::Gate(_) => "gate",
            Self::Dependents(_) => "dependents",
            Self::Off => "off",
            Self::Turn { .. } => "turn",
            Self::Working => "working",
            Self::Completed => "completed",
            Self::AwaitEndpoint => "await-endpoint",
            Self::Settling => "settling",
            Self::AwaitAgent => "await-agent",
            Self::Stabilising => "stabilising",
            Self::AwaitProbe(..) => "await-probe",
            Self::GiveUp(_) => "give-up",
            Self::AwaitTurn { .. } => "await-turn",
            Self::UpdatePaused => "update-paused",
            Self::AwaitOthersGone { .. } => "await-others-gone",
            Self::AwaitCandidate(_) => "await-candidate",
            Self::AwaitSecondGone(_) => "await-second-gone",
            Self::Candidate => "candidate",
            Self::Observing => "observing",
            Self::Verifying => "verifying",
            Self::Promote => "promote",
            Self::CameBack(_) => "came-back",
        }
    }
}

/// The rung that a change of a record stands on.
pub(crate) fn rung_of(transition: &Transition) -> Rule {
    match transition {
        Transition::Insert(_) => Rule::Insert,
        Transition::BeginDelete(reason) => Rule::BeginDelete(*reason),
        Transition::MarkDestroyed => Rule::MarkDestroyed,
        Transition::Restart(_) => Rule::Restart,
        Transition::Settle => Rule::Settle,
        Transition::Rest => Rule::Rest,
        Transition::Expire => Rule::Expire,
        Transition::TimeOut => Rule::TimeOut,
        Transition::GiveUp(kind) => Rule::GiveUp(*kind),
        Transition::Retune(_) => Rule::Retune,
        Transition::Hold(hold) => Rule::Held(hold.code, hold.text.clone()),
        Transition::Reap => Rule::Reap,
        Transition::Candidate(_) => Rule::Candidate,
        Transition::Promote => Rule::Promote,
        Transition::ComeBack(returned) => Rule::CameBack(returned.spec.attempt.ordinal),
        Transition::Beside(transition) => rung_of(transition),
    }
}

impl DeleteReason {
    /// The reason in words.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Undesired => "no longer wanted",
            Self::Replaced => "another revision is wanted",
            Self::Failed => "it failed",
            Self::Rerun => "it is to run again",
            Self::Superseded => "another attempt has its place",
        }
    }
}
