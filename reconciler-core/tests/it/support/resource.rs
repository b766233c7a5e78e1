//! A resource of the simulated provider, and the hooks that run on it.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::HookPoint,
    effect::{
        ActionKind, CommandKind, EffectFailure, EffectOutcome, ExitStatus, FailureClass, HookRun,
        HookSight, HookState, WorkloadState, idempotency_key,
    },
    id::{IdempotencyKey, LogicalNodeId, SessionId, Uuid},
    observed::{LeaseFacts, NodeRecord},
    redact::Redacted,
};

use super::{
    builders::definite,
    world::{Flight, World},
};

/// The actual resource of one attempt.
#[derive(Clone, Debug)]
pub(crate) struct SimResource {
    pub(crate) slot: LogicalNodeId,
    pub(crate) lease: LeaseFacts,
    pub(crate) workload: WorkloadState,
    /// The hook state that an inspection reports.
    pub(crate) hook: HookSight,
    /// The exit status of each hook that was started.
    pub(crate) hooks: BTreeMap<IdempotencyKey, ExitStatus>,
}

impl SimResource {
    fn note_hook(&mut self, key: IdempotencyKey, status: ExitStatus) {
        self.hooks.insert(key, status.clone());
        let state = HookState::Ended { status, tail: Redacted::default() };
        self.hook = HookSight::Begun { key, state };
    }
}

impl World {
    /// Asserts that a start comes after its session's pre-start hook.
    pub(crate) fn check_hooked(&self, record: &NodeRecord, kind: ActionKind) {
        if kind == CommandKind::StartBootstrap && record.policy.hooks.pre_start.is_some() {
            let resource = self.resources.get(&record.attempt.uuid);
            let key = hook_key(record.attempt.uuid, HookPoint::PreStart, record.next_session);
            let begun = resource.is_none_or(|resource| resource.hooks.contains_key(&key));
            assert!(begun, "a start without its pre-start hook: {record:?}");
        }
    }

    /// Runs a hook to completion, unless one with the same key has already completed.
    pub(crate) fn run_hook(
        &mut self,
        flight: &Flight,
        run: &HookRun,
    ) -> Result<EffectOutcome, EffectFailure> {
        let key = flight.action.idempotency_key(flight.attempt.uuid);
        let resource = self.resources.get_mut(&flight.attempt.uuid);
        let resource = resource.ok_or_else(|| definite(FailureClass::NotFound))?;
        let known = resource.hooks.get(&key);
        assert!(
            known != Some(&ExitStatus::Unknown),
            "a hook with an unknown outcome was repeated: {run:?}"
        );
        resource.note_hook(key, ExitStatus::Code(0));
        Ok(EffectOutcome::Hooked(run.point))
    }

    /// Makes a hook's outcome unknown, as when the driver crashes while it runs.
    pub(crate) fn lose_hook(&mut self, flight: &Flight) {
        let key = flight.action.idempotency_key(flight.attempt.uuid);
        let resource = self.resources.get_mut(&flight.attempt.uuid);
        if let Some(resource) = resource.filter(|resource| !resource.hooks.contains_key(&key)) {
            resource.note_hook(key, ExitStatus::Unknown);
        }
    }
}

/// The idempotency key of a hook.
pub(crate) fn hook_key(attempt: Uuid, point: HookPoint, session: SessionId) -> IdempotencyKey {
    let first = session == SessionId::new(1);
    let detail = if first { String::new() } else { format!("session {session}") };
    idempotency_key(attempt, ActionKind::Hook(point), &detail)
}
