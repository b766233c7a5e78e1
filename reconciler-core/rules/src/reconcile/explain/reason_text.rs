//! The one-line text of each rule, as shown by `status`, `explain` and plans.

use core::fmt;

use super::reason::{Reason, Rule};
use crate::{desired::ProbeKind, observed::ProbeVerdict, redact::Redacted};

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rung.fmt(f)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steady => f.write_str("steady"),
            Self::Step(action) => write!(f, "next step: {}", action.describe()),
            Self::Insert => f.write_str("not created yet"),
            Self::BeginDelete(reason) => write!(f, "terminating: {}", reason.as_str()),
            Self::MarkDestroyed => f.write_str("all its resources are released"),
            Self::Restart => f.write_str("starting a new attempt"),
            Self::Settle => f.write_str("joined after running for its settle time"),
            Self::Rest => f.write_str("stable: ready for the whole stable interval"),
            Self::Expire => f.write_str("the provider did not respond in time"),
            Self::TimeOut => f.write_str("timed out in this stage"),
            Self::Retune => f.write_str("applying the changed policy"),
            Self::Reap => f.write_str("destroyed; removing its record"),
            Self::EffectPending(action) => f.write_str(action.describe()),
            Self::Ambiguous(action) => unknown_outcome(f, action.describe()),
            Self::GroupHeld(code) => write!(f, "its group is held: {}", code.as_str()),
            Self::Held(code, text) => write!(f, "held, {}: {text}", code.as_str()),
            Self::Backoff { failures, attempts } => {
                write!(f, "backing off after failure {failures} of {attempts}")
            }
            Self::Retry { tries: 0, message } => write!(f, "waiting for {message}"),
            Self::Retry { tries, message } => write!(f, "retrying after try {tries}: {message}"),
            Self::ProviderPaused => f.write_str("waiting: its provider is rate limited"),
            Self::Parallelism => f.write_str("queued: the parallelism limit is reached"),
            Self::Overshoot { owning, orphans, count } => no_room(f, *owning, *orphans, *count),
            Self::Occupied(provider, orphan) => {
                write!(f, "its name is taken by orphan {orphan} at provider {provider}")
            }
            Self::Gate(lacks) => list(f, "waiting for ", lacks),
            Self::Dependents(groups) => list(f, "waiting for its dependents to stop: ", groups),
            Self::Off => f.write_str("stopped on request"),
            Self::Turn { ready, want } => {
                write!(f, "waiting for its turn to restart: {ready} of {want} are ready")
            }
            Self::Working => f.write_str("its job is still running"),
            Self::Completed => f.write_str("completed successfully"),
            Self::AwaitEndpoint => f.write_str("waiting for its endpoint"),
            Self::Settling => f.write_str("running; waiting for the settle time"),
            Self::AwaitAgent => f.write_str("waiting for its agent to report a running workload"),
            Self::Stabilising => f.write_str("ready; waiting for the stable interval"),
            Self::AwaitProbe(kind, verdict, message) => probe(f, *kind, *verdict, message),
            Self::GiveUp(kind) => write!(f, "terminating: its {} probe failed", kind.as_str()),
            Self::AwaitTurn { unavailable, unavailable_max, surge, surge_max } => {
                update_budget(f, [*unavailable, *unavailable_max, *surge, *surge_max])
            }
            Self::UpdatePaused => f.write_str("outdated; the update is paused"),
            Self::AwaitOthersGone { left } => write!(f, "waiting for {left} old node(s) to stop"),
            Self::AwaitCandidate(n) => write!(f, "outdated; serving until attempt {n} takes over"),
            Self::AwaitSecondGone(n) => write!(f, "waiting until attempt {n} is gone"),
            Self::Candidate => f.write_str("outdated; starting its replacement first"),
            Self::Observing => f.write_str("ready; waiting for the update's observation time"),
            Self::Verifying => f.write_str("ready; final inspection before it takes over"),
            Self::Promote => f.write_str("passed all checks; taking over"),
            Self::CameBack(n) => write!(f, "removing the reappeared lease of attempt {n}"),
        }
    }
}

fn unknown_outcome(f: &mut fmt::Formatter<'_>, action: &str) -> fmt::Result {
    write!(f, "the outcome of {action} is unknown; inspecting the node before continuing")
}

fn no_room(f: &mut fmt::Formatter<'_>, managed: u32, orphans: u32, limit: u32) -> fmt::Result {
    write!(f, "no room in its group: {managed} managed and {orphans} orphaned, limit {limit}")
}

fn update_budget(f: &mut fmt::Formatter<'_>, counts: [u32; 4]) -> fmt::Result {
    let [unavailable, unavailable_max, surge, surge_max] = counts;
    write!(
        f,
        "outdated; waiting for its turn: {unavailable} unavailable (max {unavailable_max}), \
         {surge} surge (max {surge_max})"
    )
}

fn list(f: &mut fmt::Formatter<'_>, prefix: &str, items: &[impl fmt::Display]) -> fmt::Result {
    f.write_str(prefix)?;
    for (n, item) in items.iter().enumerate() {
        write!(f, "{}{item}", if n > 0 { ", " } else { "" })?;
    }
    Ok(())
}

fn probe(
    f: &mut fmt::Formatter<'_>,
    kind: ProbeKind,
    verdict: ProbeVerdict,
    message: &Redacted,
) -> fmt::Result {
    let kind = kind.as_str();
    match verdict {
        ProbeVerdict::Failing => write!(f, "its {kind} probe fails")?,
        ProbeVerdict::Unproven | ProbeVerdict::Passing => {
            write!(f, "waiting for its {kind} probe to pass")?;
        }
    }
    if message.as_str().is_empty() { Ok(()) } else { write!(f, ": {message}") }
}
