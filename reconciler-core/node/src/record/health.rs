//! Turns probe results into verdicts, independently of how the probes are run.
//!
//! A result that changes nothing is not stored, so a healthy fleet causes no journal writes.

use crate::{
    desired::{Probe, ProbeKind},
    id::SessionId,
    redact::Redacted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The conclusion from a probe's results so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeVerdict {
    /// There are too few results.
    #[default]
    Unproven,
    /// The success threshold was reached more recently than the failure threshold.
    Passing,
    /// The failure threshold was reached more recently than the success threshold.
    Failing,
}

impl ProbeVerdict {
    /// Every verdict.
    pub const ALL: [Self; 3] = [Self::Unproven, Self::Passing, Self::Failing];

    /// The name in messages and fixtures.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unproven => "unproven",
            Self::Passing => "passing",
            Self::Failing => "failing",
        }
    }
}

/// The result of running a probe once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProbeAnswer {
    /// It passed.
    Passed,
    /// It failed or timed out.
    Failed(Redacted),
    /// It could not be run, which says nothing about the workload.
    Unknown(Redacted),
}

/// The state of one probe in one session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProbeStatus {
    /// The current verdict.
    pub verdict: ProbeVerdict,
    /// When the verdict was reached.
    pub since: Timestamp,
    /// Consecutive successes while the verdict is not `Passing`.
    pub passes: u32,
    /// Consecutive failures while the verdict is not `Failing`.
    pub failures: u32,
    /// The message of the last failure, redacted.
    pub said: Redacted,
    /// Why the probe could not be run, if the last try was inconclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Redacted>,
}

impl ProbeStatus {
    /// Counts `answer`, and returns whether anything changed.
    pub(crate) fn count(&mut self, answer: ProbeAnswer, probe: &Probe, now: Timestamp) -> bool {
        let mut new_reason = false;
        let passed = match answer {
            ProbeAnswer::Unknown(why) => return self.trouble.replace(why.clone()) != Some(why),
            ProbeAnswer::Passed => true,
            ProbeAnswer::Failed(why) => {
                new_reason = self.said != why;
                self.said = why;
                false
            }
        };
        let recovered = self.trouble.take().is_some();
        let (counts, opposite, verdict, threshold) = if passed {
            (&mut self.passes, &mut self.failures, ProbeVerdict::Passing, probe.successes)
        } else {
            (&mut self.failures, &mut self.passes, ProbeVerdict::Failing, probe.failures)
        };
        let streak_ended = core::mem::take(opposite) > 0;
        if self.verdict == verdict {
            return streak_ended || recovered || new_reason;
        }
        *counts = counts.saturating_add(1);
        if *counts >= threshold {
            *self = Self { verdict, since: now, said: self.said.clone(), ..Self::default() };
        }
        true
    }

    /// Whether `answer` would change no counter.
    pub const fn knows(&self, answer: &ProbeAnswer) -> bool {
        match answer {
            ProbeAnswer::Unknown(_) => self.trouble.is_some(),
            ProbeAnswer::Passed => {
                matches!(self.verdict, ProbeVerdict::Passing)
                    && self.failures == 0
                    && self.trouble.is_none()
            }
            ProbeAnswer::Failed(_) => {
                matches!(self.verdict, ProbeVerdict::Failing)
                    && self.passes == 0
                    && self.trouble.is_none()
            }
        }
    }

    /// Whether `answer` would change neither the counters nor the displayed reason.
    pub fn is_unchanged_by(&self, answer: &ProbeAnswer) -> bool {
        self.knows(answer)
            && match answer {
                ProbeAnswer::Passed => true,
                ProbeAnswer::Failed(why) => self.said == *why,
                ProbeAnswer::Unknown(why) => self.trouble.as_ref() == Some(why),
            }
    }

    /// A passing status for a probe that was changed, which holds until the new probe fails.
    pub(crate) fn assumed_passing(since: Timestamp) -> Self {
        Self { verdict: ProbeVerdict::Passing, since, ..Self::default() }
    }
}

/// The state of all probes in one session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Health {
    /// The session.
    pub session: SessionId,
    /// The state of the startup probe.
    pub startup: ProbeStatus,
    /// The state of the liveness probe.
    pub liveness: ProbeStatus,
    /// The state of the readiness probe.
    pub readiness: ProbeStatus,
    /// Whether an operator has confirmed that the failing liveness probe should be acted on.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub believed: bool,
    /// Whether the liveness probe is failing and has never passed.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub never_passed: bool,
}

impl Health {
    /// The state of the probe of `kind`.
    pub const fn of(&self, kind: ProbeKind) -> &ProbeStatus {
        match kind {
            ProbeKind::Startup => &self.startup,
            ProbeKind::Liveness => &self.liveness,
            ProbeKind::Readiness => &self.readiness,
        }
    }

    #[doc(hidden)]
    pub const fn of_mut(&mut self, kind: ProbeKind) -> &mut ProbeStatus {
        match kind {
            ProbeKind::Startup => &mut self.startup,
            ProbeKind::Liveness => &mut self.liveness,
            ProbeKind::Readiness => &mut self.readiness,
        }
    }
}
