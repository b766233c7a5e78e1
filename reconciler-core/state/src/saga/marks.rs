//! Chooses the checkpoint of a step that stops a rollback.

use super::is_retry_safe;
use crate::{
    checkpoint::StepMark,
    desired::OnFailure,
    effect::{Certainty, FailureClass},
    hold::HoldCode,
    observed::{NodeRecord, Settlement, StepEnd},
};

/// The checkpoint of a rollback step whose failure left its slot held. `None` if the step ended in
/// any other way.
pub fn failed_inverse(settlement: &Settlement, slot: &NodeRecord) -> Option<StepMark> {
    let held =
        |code| slot.attempts().any(|one| one.hold.as_ref().is_some_and(|hold| hold.code == code));
    let definite = settlement.failure.filter(|kind| kind.certainty == Certainty::Definite);
    let class = definite.map(|kind| kind.class);
    if settlement.end != StepEnd::NoEffect
        || matches!(class, Some(FailureClass::RateLimited { .. }))
    {
        None
    } else if class.is_some_and(|class| !is_retry_safe(class)) {
        (held(HoldCode::Refused) || held(HoldCode::CleanupRefused))
            .then_some(StepMark::CompensationFailed)
    } else {
        (held(HoldCode::CrashLoop) || held(HoldCode::CleanupRefused))
            .then_some(StepMark::CompensationExhausted)
    }
}

/// The checkpoint that a group's hold puts on the step behind it. `on_failure` is the group's
/// update policy.
pub fn hold_mark(code: HoldCode, on_failure: Option<OnFailure>) -> Option<StepMark> {
    match code {
        HoldCode::IrreversibleHook => Some(StepMark::IrreversibleEffect),
        HoldCode::RestoredHealthFailed => Some(StepMark::RestoredHealthHold),
        HoldCode::PlanningIncomplete => Some(StepMark::CompensationMismatch),
        // The policy asks for a rollback, and there is no revision to roll back to.
        HoldCode::UpdateStalled if on_failure == Some(OnFailure::Rollback) => {
            Some(StepMark::CompensationUnavailable)
        }
        HoldCode::UpdateStalled
        | HoldCode::CrashLoop
        | HoldCode::Refused
        | HoldCode::Implausible
        | HoldCode::Unrecognised
        | HoldCode::NewerFence
        | HoldCode::DuplicateIdentity
        | HoldCode::MassUnhealthy
        | HoldCode::CleanupRefused
        | HoldCode::ExitUnknown
        | HoldCode::HookUnknown
        | HoldCode::HandedOver => None,
    }
}

/// The hold of a group whose operation has stopped at `mark`, if no inspection can settle that.
pub fn hold_of(mark: StepMark) -> Option<HoldCode> {
    [
        (StepMark::IrreversibleEffect, HoldCode::IrreversibleHook),
        (StepMark::CompensationMismatch, HoldCode::PlanningIncomplete),
        (StepMark::CompensationUnavailable, HoldCode::UpdateStalled),
    ]
    .into_iter()
    .find_map(|(known, code)| (known == mark).then_some(code))
}
