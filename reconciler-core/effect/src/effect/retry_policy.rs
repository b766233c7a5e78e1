//! Describes the response to a failure: whether the effect is retried, and how its operation
//! proceeds.
//!
//! Both are derived from the class and certainty that the journal stores with a step, so what is
//! shown cannot disagree with what is done.

use crate::effect::{Certainty, FailureClass, FailureKind};

/// Whether a failed effect is retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Never, because it would fail again.
    Never,
    /// Once an inspection has shown that it had no effect.
    SafeAfterObservation,
    /// By the next driver, because it was cancelled before it began.
    ResumeFromCheckpoint,
}

/// How the operation of a failed step proceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Only the retry is needed.
    None,
    /// Inspect the attempt, because the effect may have happened.
    Reobserve,
    /// Resume from the checkpoint.
    Resume,
    /// Roll back the earlier steps.
    Compensate,
}

impl Retry {
    /// The stable name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Never => "never",
            Self::SafeAfterObservation => "safe-after-observation",
            Self::ResumeFromCheckpoint => "resume-from-checkpoint",
        }
    }
}

impl Remedy {
    /// The stable name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Reobserve => "reobserve",
            Self::Resume => "resume",
            Self::Compensate => "compensate",
        }
    }
}

impl FailureKind {
    /// Whether the effect is retried.
    pub const fn retry(self) -> Retry {
        if matches!(self.class, FailureClass::Withdrawn) {
            Retry::ResumeFromCheckpoint
        } else if is_retry_safe(self.class) {
            Retry::SafeAfterObservation
        } else {
            Retry::Never
        }
    }

    /// How the operation proceeds. An ambiguous failure is always inspected first, whatever its
    /// class.
    pub const fn remedy(self) -> Remedy {
        match (self.certainty, self.retry()) {
            (Certainty::Ambiguous, _) => Remedy::Reobserve,
            (Certainty::Definite, Retry::ResumeFromCheckpoint) => Remedy::Resume,
            (Certainty::Definite, Retry::SafeAfterObservation) => Remedy::None,
            (Certainty::Definite, Retry::Never) => Remedy::Compensate,
        }
    }
}

/// Whether a failure of `class` may go away on a retry, either of the effect or with a new attempt.
pub const fn is_retry_safe(class: FailureClass) -> bool {
    match class {
        FailureClass::Quota
        | FailureClass::Capacity
        | FailureClass::RateLimited { .. }
        | FailureClass::NotFound
        | FailureClass::Unavailable
        | FailureClass::TimedOut
        | FailureClass::Crashed
        | FailureClass::Workload
        | FailureClass::Withdrawn => true,
        FailureClass::Auth | FailureClass::Invalid | FailureClass::Fenced => false,
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    /// Only the delay of a rate limit is lost.
    #[test]
    fn a_failure_kind_round_trips_through_text() {
        for class in FailureClass::ALL {
            for certainty in [Certainty::Definite, Certainty::Ambiguous] {
                let kind = FailureKind { class, certainty };
                assert_eq!(kind.to_string().parse(), Ok(kind));
            }
        }
        for text in ["", "/", "auth", "auth/", "auth/perhaps", "Auth/definite", "auth/definite/"] {
            assert!(text.parse::<FailureKind>().is_err(), "{text}");
        }
    }
}
