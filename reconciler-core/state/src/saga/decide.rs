//! The saga's decision table: maps a provider's response and the following inspection to a
//! decision.

use crate::{
    effect::{FailureClass, retry_policy::is_retry_safe},
    limits,
};

/// A provider's response to an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The provider reported success.
    Accepted,
    /// The provider reported a failure, or did not respond.
    Failed {
        /// Whether the effect may be retried after an inspection.
        retry_safe: bool,
    },
    /// The effect was cancelled because its controller is stopping.
    Cancelled,
}

impl Answer {
    /// Every answer.
    pub const ALL: [Self; 4] = [
        Self::Accepted,
        Self::Failed { retry_safe: true },
        Self::Failed { retry_safe: false },
        Self::Cancelled,
    ];

    /// The answer for a failure of `class`.
    pub const fn failed(class: FailureClass) -> Self {
        if matches!(class, FailureClass::Withdrawn) {
            return Self::Cancelled;
        }
        Self::Failed { retry_safe: is_retry_safe(class) }
    }
}

/// What an inspection showed of an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EffectEvidence {
    /// The postcondition holds.
    Satisfied,
    /// The effect did not happen.
    NoEffect,
    /// The effect happened, but the postcondition does not hold.
    Unmet,
    /// The inspection was inconclusive.
    Ambiguous,
}

impl EffectEvidence {
    /// Every variant.
    pub const ALL: [Self; 4] = [Self::Satisfied, Self::NoEffect, Self::Unmet, Self::Ambiguous];
}

/// The reason for a hold in the decision table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HoldMark {
    /// The provider reported success, but the effect did not happen.
    AcceptedWithoutEffect,
    /// The outcome of the effect is unknown.
    AmbiguousEffect,
}

/// The consequence for the operation. Decisions are ordered by priority within a wave, lowest
/// first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Decision {
    /// The step succeeded.
    Verified,
    /// Retry the step.
    Retry,
    /// Interrupt the operation, to be resumed later.
    Interrupt,
    /// Roll back the earlier steps. This step had no effect.
    CompensateEarlier,
    /// Roll back this step and the earlier ones.
    CompensateThis,
    /// Do nothing until the uncertainty is resolved.
    Hold(HoldMark),
}

impl Decision {
    /// Whether the operation is rolled back.
    pub const fn turns_back(self) -> bool {
        match self {
            Self::CompensateEarlier | Self::CompensateThis => true,
            Self::Verified | Self::Retry | Self::Interrupt | Self::Hold(_) => false,
        }
    }
}

/// Decides the `nth` try of a step, counted from 1.
pub const fn decide(answer: Answer, evidence: EffectEvidence, nth: u32) -> Decision {
    match (evidence, answer) {
        (EffectEvidence::Satisfied, _) => Decision::Verified,
        (EffectEvidence::Unmet, _) => Decision::CompensateThis,
        (EffectEvidence::Ambiguous, _) => Decision::Hold(HoldMark::AmbiguousEffect),
        (EffectEvidence::NoEffect, Answer::Accepted) => {
            Decision::Hold(HoldMark::AcceptedWithoutEffect)
        }
        (EffectEvidence::NoEffect, Answer::Cancelled) => Decision::Interrupt,
        (EffectEvidence::NoEffect, Answer::Failed { retry_safe: true })
            if nth < limits::EFFECT_TRIES_MAX =>
        {
            Decision::Retry
        }
        (EffectEvidence::NoEffect, Answer::Failed { .. }) => Decision::CompensateEarlier,
    }
}

/// The decision with the highest priority among the steps of a wave, or `None` for an empty wave.
///
/// From the highest: a hold, an unmet postcondition, a definite failure, a cancellation, a retry.
pub fn of_wave(decisions: impl IntoIterator<Item = Decision>) -> Option<Decision> {
    decisions.into_iter().max()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        effect::{Certainty, FailureKind},
        saga::{Remedy, Retry},
    };

    /// A retry is shown only where the table retries, and an ambiguous failure is always inspected.
    #[test]
    fn the_remedy_matches_the_decision_table() {
        for class in FailureClass::ALL {
            let kind = FailureKind { class, certainty: Certainty::Definite };
            let decided = decide(Answer::failed(class), EffectEvidence::NoEffect, 1);
            assert_eq!(kind.remedy() == Remedy::None, decided == Decision::Retry, "{class:?}");
            assert_eq!(kind.retry() == Retry::Never, kind.remedy() == Remedy::Compensate);
            let kind = FailureKind { class, certainty: Certainty::Ambiguous };
            assert_eq!(kind.remedy(), Remedy::Reobserve, "{class:?}");
        }
    }
}
