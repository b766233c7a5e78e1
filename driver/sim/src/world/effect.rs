//! The life of a simulated effect: it reaches a provider, is applied, and gets a response.

use executor_plugin::EffectContext;
use reconciler_core::{
    effect::{Certainty, CommandKind, EffectFailure, FailureClass, NodeRequest},
    observed::{LeaseFacts, ProviderMetadata},
};

use super::{
    provider::is_strict,
    resources::{Origin, Resources},
};
use crate::{
    Defect,
    invariants::{deploys::oracle::Content, history::Call, registry, truth},
    scenario::{
        event::Event,
        model::{CrashPoint, EffectFault},
        rng::Rng,
    },
    simulation::{SharedSim, Simulation},
};

/// The delay of a late effect. It exceeds every policy timeout, so the driver has moved on.
const LATE_MS: u64 = 310_000;

/// The object of an effect.
#[derive(Clone, Copy)]
pub(crate) enum Target<'a> {
    New(&'a NodeRequest),
    Lease(&'a LeaseFacts),
}

impl<'a> Target<'a> {
    pub(crate) fn host(self) -> Option<&'a str> {
        match self {
            Self::New(request) => request.spec.site(),
            Self::Lease(lease) => lease.handle.get(ProviderMetadata::SITE),
        }
    }
}

/// The fault and latencies of one call.
pub(crate) struct CallPlan {
    /// The index of the call in the history.
    pub(crate) call: usize,
    pub(crate) effect_fault: Option<EffectFault>,
    /// The latencies of the request and the response, in milliseconds.
    pub(crate) there: u64,
    pub(crate) back: u64,
}

/// The failure of a start on a host that lacks the program.
fn unfit_start(sim: &crate::simulation::Simulation, call: &Call) -> Option<EffectFault> {
    let unfit = sim.setup()?.unfit_host.as_deref()?;
    let host = sim.resources.of_attempt(call.attempt.uuid)?.host()?;
    let fails = call.kind == CommandKind::StartBootstrap && host == unfit;
    fails.then_some(EffectFault::Refused(reconciler_core::effect::FailureClass::Workload))
}

impl SharedSim {
    /// Records that an effect reaches a provider. Returns `None` if its driver dies first.
    pub(crate) fn enter(
        &self,
        process: usize,
        ctx: &EffectContext,
        kind: CommandKind,
        provider: &str,
        target: Target<'_>,
    ) -> Option<CallPlan> {
        self.with(|sim| {
            if sim.is_dead(process) || sim.dies_at(CrashPoint::BeforeEffect, process) {
                return None;
            }
            let now = sim.now();
            let left = ctx.deadline.saturating_duration_since(tokio::time::Instant::now().into());
            let left = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
            let lease = match target {
                Target::New(request) => {
                    sim.truth.requested(request, now);
                    None
                }
                Target::Lease(_) if sim.defect == Some(Defect::LeasesMixedUp) => {
                    sim.resources.leases.keys().next().cloned()
                }
                Target::Lease(lease) => Some(lease.id.to_string()),
            };
            let call = Call {
                process,
                at: now,
                deadline: now.saturating_add(left),
                kind,
                provider: provider.to_owned(),
                slot: ctx.slot.clone(),
                attempt: ctx.attempt,
                lease,
                key: ctx.key,
                fence: ctx.fence,
                step: ctx.step,
                operation: ctx.operation,
                answered: false,
            };
            let effect_fault = sim.resources.effect_fault(kind).or_else(|| unfit_start(sim, &call));
            let (slot, ordinal) = (&call.slot, call.attempt.ordinal);
            let how = effect_fault
                .map_or(String::new(), |effect_fault| format!(" with fault {effect_fault:?}"));
            sim.log(&format!("driver {process} sends {} of {slot} #{ordinal}{how}", kind.as_str()));
            registry::check(sim, &Event::Entered(&call));
            let nth = sim.history.calls.iter().filter(|c| c.attempt == call.attempt).count();
            let mut rng = Rng::new(sim.seed, (ctx.attempt.uuid.as_bytes(), kind, nth));
            sim.history.entered(&call);
            sim.history.calls.push(call);
            if effect_fault == Some(EffectFault::Late) {
                sim.history.doubt(ctx.attempt.uuid, now.saturating_add(left));
            }
            sim.dies_at(CrashPoint::DuringEffect, process);
            let there =
                if effect_fault == Some(EffectFault::Late) { LATE_MS } else { rng.between(1, 400) };
            Some(CallPlan {
                call: sim.history.calls.len() - 1,
                effect_fault,
                there,
                back: rng.between(1, 100),
            })
        })
    }

    /// Applies an effect to the resources.
    pub(crate) fn apply<T>(
        &self,
        at: usize,
        act: impl FnOnce(&mut Resources, &ApplyContext<'_>) -> Result<T, EffectFailure>,
    ) -> Result<T, EffectFailure> {
        self.with(|sim| {
            let Some(call) = sim.history.calls.get(at).cloned() else {
                return Err(super::resources::refusal(FailureClass::Invalid));
            };
            let context = ApplyContext::new(sim, &call);
            let before = sim.resources.leases.len();
            let done = act(&mut sim.resources, &context);
            let new = sim.resources.leases.len() > before;
            sim.record_activity();
            let what = if done.is_ok() { "done" } else { "not done" };
            sim.log(&format!("{what}: {} of {}", call.kind.as_str(), call.slot));
            if done.is_ok() {
                truth::applied(sim, &call, new);
                registry::check(sim, &Event::Applied { call: &call, new });
                sim.history.applied(&call);
                crash_if_bad(sim, &call);
            }
            sim.dies_at(CrashPoint::AfterEffect, call.process);
            done
        })
    }

    /// Records the response to a call.
    pub(crate) fn answer<T>(&self, at: usize, result: &Result<T, EffectFailure>) {
        self.with(|sim| {
            let now = sim.now();
            let Some(call) = sim.history.calls.get_mut(at) else { return };
            call.answered = true;
            // A successor learns nothing from the answer to an earlier driver.
            let is_current = call.process + 1 == sim.processes.len();
            let (attempt, slot, kind) = (call.attempt.uuid, call.slot.clone(), call.kind);
            let Err(failure) = result else { return };
            sim.history.causes.insert(attempt);
            if failure.certainty == Certainty::Ambiguous && is_current {
                sim.history.doubt(attempt, now);
            }
            let (class, certainty) = (failure.class, failure.certainty);
            sim.log(&format!("answered {certainty:?} {class:?}: {} of {slot}", kind.as_str()));
        });
    }

    /// Records that the provider's response to a call is false.
    pub(crate) fn misreported(&self, at: usize) {
        self.with(|sim| {
            let Some(call) = sim.history.calls.get(at) else { return };
            let (attempt, made) = (call.attempt.uuid, call.kind == CommandKind::CreateLease);
            sim.history.causes.insert(attempt);
            for resource in
                sim.resources.leases.values_mut().filter(|t| made && t.attempt == attempt)
            {
                resource.origin = Origin::Stray;
            }
            sim.truth.update(attempt, |life| life.was_misreported = true);
            truth::count_spend(sim);
        });
    }
}

/// Ends a workload that was just started with code or a variable that does not work.
fn crash_if_bad(sim: &mut Simulation, call: &Call) {
    if call.kind != CommandKind::StartBootstrap || sim.defect == Some(Defect::CrashUnreported) {
        return;
    }
    let life = sim.truth.lives.get(&call.attempt.uuid);
    if let Some(lease) = &call.lease
        && life.is_some_and(|life| Content::of(&life.spec).crashes(sim))
    {
        sim.exit(lease, 1);
    }
}

/// The context in which an effect is applied.
pub(crate) struct ApplyContext<'a> {
    pub(crate) call: &'a Call,
    pub(crate) now: u64,
    /// How long a resource that is created now stays invisible.
    pub(crate) hidden_ms: u64,
    /// True if the driver can learn the outcome: it is alive, owns the run and is still waiting.
    pub(crate) known: bool,
}

impl<'a> ApplyContext<'a> {
    fn new(sim: &Simulation, call: &'a Call) -> Self {
        let now = sim.now();
        let lags = !is_strict(&call.provider);
        let mut rng = Rng::new(sim.seed, ("lag", call.attempt.uuid.as_bytes()));
        Self {
            call,
            now,
            hidden_ms: if lags { rng.below(4_000) } else { 0 },
            known: now <= call.deadline
                && !sim.is_dead(call.process)
                && call.process + 1 == sim.processes.len(),
        }
    }
}
