//! Decides what happens between a provider's response and the fold.

use super::{
    ActionKind, Certainty, CommandKind, EffectFailure, EffectOutcome, EffectResult, FailureClass,
};

/// Stopping or destroying something that does not exist counts as success.
///
/// # Errors
///
/// Returns every other failure unchanged.
pub fn normalised(kind: ActionKind, result: EffectResult) -> EffectResult {
    let ActionKind::Command(command) = kind else { return result };
    let Err(EffectFailure { class: FailureClass::NotFound, .. }) = result else { return result };

    match command {
        CommandKind::DestroyLease => Ok(EffectOutcome::Released),
        CommandKind::CancelBootstrap => Ok(EffectOutcome::Cancelled),
        CommandKind::BootstrapConvergenceObserved => Ok(EffectOutcome::Closed),
        CommandKind::CreateLease | CommandKind::LookupEndpoint | CommandKind::StartBootstrap => {
            result
        }
    }
}

/// True if an inspection follows the effect: to verify a success, or to find out what a failure
/// left behind.
pub fn needs_inspection(kind: ActionKind, result: &EffectResult) -> bool {
    match result {
        // An endpoint lookup is itself an observation, and a hook's exit status is its only
        // evidence.
        Ok(outcome) => !matches!(outcome, EffectOutcome::Endpoint(_) | EffectOutcome::Hooked(_)),
        // A definite failure changed nothing. But only an inspection shows whether a lease is gone,
        // and a provider that crashed may have got part of the way.
        Err(failure) => {
            kind == CommandKind::DestroyLease
                || failure.certainty == Certainty::Ambiguous
                || failure.class == FailureClass::Crashed
        }
    }
}
