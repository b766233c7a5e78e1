//! Deduplicates steps, so that a step that is dispatched twice is performed once.

use std::collections::{BTreeMap, VecDeque};

use reconciler_model::{
    effect::{ActionKind, EffectReport, Intent},
    id::{AttemptId, IdempotencyKey, LogicalNodeId, ProviderName, StepId},
};

/// Results kept for replay. This is far more than can be in flight at once.
const RESULTS_MAX: usize = 512;

/// The fields that must match for two dispatches of a step to be the same request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(super) step: StepId,
    pub(super) slot: LogicalNodeId,
    pub(super) provider: ProviderName,
    pub(super) attempt: AttemptId,
    pub(super) kind: ActionKind,
    pub(super) key: IdempotencyKey,
}

impl Identity {
    pub(super) fn of(intent: &Intent) -> Self {
        Self {
            step: intent.step,
            slot: intent.slot.clone(),
            provider: intent.provider.clone(),
            attempt: intent.attempt,
            kind: intent.action.kind(),
            key: intent.key,
        }
    }
}

/// The status of an incoming step.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The step is new and must be performed.
    Fresh,
    /// The step is in flight, and will be reported when it ends.
    InFlight,
    /// The step has finished with this result.
    Done(Box<EffectReport>),
    /// The step id belongs to a different request.
    Reused,
    /// The step is older than the remembered results, so it may have been performed.
    Forgotten,
}

/// The steps in flight and the most recent results.
#[derive(Default)]
pub(crate) struct Ledger {
    steps: BTreeMap<StepId, Box<(Identity, Option<EffectReport>)>>,
    done: VecDeque<StepId>,
    forgotten_to: Option<StepId>,
}

impl Ledger {
    /// Registers an incoming step and returns its status.
    pub(super) fn admit(&mut self, identity: &Identity) -> Admission {
        match self.steps.get(&identity.step).map(AsRef::as_ref) {
            Some((known, _)) if known != identity => Admission::Reused,
            Some((_, None)) => Admission::InFlight,
            Some((_, Some(report))) => Admission::Done(Box::new(report.clone())),
            None if self.forgotten_to.is_some_and(|last| identity.step <= last) => {
                Admission::Forgotten
            }
            None => {
                self.steps.insert(identity.step, Box::new((identity.clone(), None)));
                Admission::Fresh
            }
        }
    }

    /// Stores a step's result, and evicts the oldest if there are too many.
    ///
    /// The rejection of a different request with the same id is not stored.
    pub(super) fn settle(&mut self, identity: &Identity, report: &EffectReport) {
        let Some((known, result)) = self.steps.get_mut(&report.step).map(AsMut::as_mut) else {
            return;
        };
        if known != identity {
            return;
        }
        if result.replace(report.clone()).is_none() {
            self.done.push_back(report.step);
        }
        if self.done.len() > RESULTS_MAX
            && let Some(oldest) = self.done.pop_front()
        {
            self.steps.remove(&oldest);
            self.forgotten_to = self.forgotten_to.max(Some(oldest));
        }
    }
}

#[cfg(test)]
mod tests {
    use reconciler_model::{
        effect::{ActionKind, CommandKind, EffectOutcome, EffectReport, idempotency_key},
        id::{AttemptId, AttemptOrdinal, Generation, StepId, Uuid},
    };

    use super::{Admission, Identity, Ledger, RESULTS_MAX};

    fn identity(step: u64) -> Identity {
        let run = Uuid::from_bytes([1; 16]);
        let slot = "web-0".parse().unwrap();
        let attempt = AttemptId::derive(run, &slot, Generation::new(1), AttemptOrdinal::new(1));
        let kind = ActionKind::from(CommandKind::DestroyLease);
        let key = idempotency_key(attempt.uuid, kind, "");
        let provider = "process".parse().unwrap();
        Identity { step: StepId::new(step), slot, provider, attempt, kind, key }
    }

    fn report(step: u64) -> EffectReport {
        let Identity { step, slot, attempt, kind, .. } = identity(step);
        let result = Ok(EffectOutcome::Released);
        EffectReport { step, slot, attempt, command: kind, result, look: None }
    }

    /// A repeated step replays its result, and its id cannot be used for another request.
    #[test]
    fn a_step_is_fresh_once() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.admit(&identity(1)), Admission::Fresh);
        assert_eq!(ledger.admit(&identity(1)), Admission::InFlight);
        ledger.settle(&identity(1), &report(1));
        assert_eq!(ledger.admit(&identity(1)), Admission::Done(Box::new(report(1))));
        let other = Identity { kind: CommandKind::LookupEndpoint.into(), ..identity(1) };
        assert_eq!(ledger.admit(&other), Admission::Reused);
    }

    /// Memory is bounded, and an evicted step is never mistaken for a new one.
    #[test]
    fn a_forgotten_step_is_not_fresh_again() {
        let mut ledger = Ledger::default();
        let last = u64::try_from(RESULTS_MAX).unwrap() + 1;
        for step in 1..=last {
            assert_eq!(ledger.admit(&identity(step)), Admission::Fresh);
            ledger.settle(&identity(step), &report(step));
        }
        assert_eq!(ledger.steps.len(), RESULTS_MAX);
        assert_eq!(ledger.admit(&identity(1)), Admission::Forgotten);
        assert_eq!(ledger.admit(&identity(last)), Admission::Done(Box::new(report(last))));
    }
}
