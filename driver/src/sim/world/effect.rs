//! The life of a simulated effect: it reaches a provider, is applied, and gets a response.

use executor::plugin::EffectContext;
use reconciler_core::effect::{Certainty, CommandKind, EffectFailure, FailureClass};

use super::resources::{Land, Origin};
use crate::sim::{
    invariants::{history::Call, registry},
    scenario::{
        event::Event,
        model::{Fate, Moment},
        rng::Dice,
    },
    simulation::{Scene, Stage},
};

/// The delay of a late effect. It exceeds every policy timeout, so the driver has moved on.
const LATE_MS: u64 = 310_000;

/// The fault and latencies of one call.
pub(crate) struct Turn {
    /// The index of the call in the history.
    pub(crate) call: usize,
    pub(crate) fate: Option<Fate>,
    /// The latencies of the request and the response, in milliseconds.
    pub(crate) there: u64,
    pub(crate) back: u64,
}

impl Stage {
    /// Records that an effect reaches a provider. Returns `None` if its driver dies first.
    pub(crate) fn enter(
        &self,
        life: usize,
        ctx: &EffectContext,
        kind: CommandKind,
        (provider, lease): (&str, Option<&str>),
    ) -> Option<Turn> {
        self.with(|scene| {
            if scene.is_dead(life) || scene.dies_at(Moment::BeforeEffect, life) {
                return None;
            }
            let now = scene.now();
            let left = ctx.deadline.saturating_duration_since(tokio::time::Instant::now().into());
            let left = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
            let call = Call {
                life,
                at: now,
                deadline: now.saturating_add(left),
                kind,
                provider: provider.to_owned(),
                slot: ctx.slot.clone(),
                attempt: ctx.attempt,
                lease: lease.map(str::to_owned),
                key: ctx.key,
                fence: ctx.fence,
                step: ctx.step,
                operation: ctx.operation,
                answered: false,
            };
            let fate = scene.land.fate(kind);
            let (slot, ordinal) = (&call.slot, call.attempt.ordinal);
            let how = fate.map_or(String::new(), |fate| format!(" with fault {fate:?}"));
            scene.tell(&format!("driver {life} sends {} of {slot} #{ordinal}{how}", kind.as_str()));
            registry::check(scene, &Event::Entered(&call));
            let nth = scene.book.calls.iter().filter(|c| c.attempt == call.attempt).count();
            let mut dice = Dice::new(scene.seed, (ctx.attempt.uuid.as_bytes(), kind, nth));
            scene.book.entered(&call);
            scene.book.calls.push(call);
            if fate == Some(Fate::Late) {
                scene.book.doubt(ctx.attempt.uuid, now.saturating_add(left));
            }
            scene.dies_at(Moment::DuringEffect, life);
            let there = if fate == Some(Fate::Late) { LATE_MS } else { dice.between(1, 400) };
            Some(Turn { call: scene.book.calls.len() - 1, fate, there, back: dice.between(1, 100) })
        })
    }

    /// Applies an effect to the resources.
    pub(crate) fn apply<T>(
        &self,
        at: usize,
        act: impl FnOnce(&mut Land, &Doing<'_>) -> Result<T, EffectFailure>,
    ) -> Result<T, EffectFailure> {
        self.with(|scene| {
            let Some(call) = scene.book.calls.get(at).cloned() else {
                return Err(super::resources::refusal(FailureClass::Invalid));
            };
            let doing = Doing::new(scene, &call);
            let before = scene.land.things.len();
            let done = act(&mut scene.land, &doing);
            let new = scene.land.things.len() > before;
            scene.stir();
            let what = if done.is_ok() { "done" } else { "not done" };
            scene.tell(&format!("{what}: {} of {}", call.kind.as_str(), call.slot));
            if done.is_ok() {
                registry::check(scene, &Event::Applied { call: &call, new });
                scene.book.applied(&call);
            }
            scene.dies_at(Moment::AfterEffect, call.life);
            done
        })
    }

    /// Records the response to a call.
    pub(crate) fn answer<T>(&self, at: usize, result: &Result<T, EffectFailure>) {
        self.with(|scene| {
            let now = scene.now();
            let Some(call) = scene.book.calls.get_mut(at) else { return };
            call.answered = true;
            let (attempt, slot, kind) = (call.attempt.uuid, call.slot.clone(), call.kind);
            let Err(failure) = result else { return };
            scene.book.causes.insert(attempt);
            if failure.certainty == Certainty::Ambiguous {
                scene.book.doubt(attempt, now);
            }
            let (class, certainty) = (failure.class, failure.certainty);
            scene.tell(&format!("answered {certainty:?} {class:?}: {} of {slot}", kind.as_str()));
        });
    }

    /// Records that the provider's response to a call is false.
    pub(crate) fn denies(&self, at: usize) {
        self.with(|scene| {
            let Some(call) = scene.book.calls.get(at) else { return };
            let (attempt, made) = (call.attempt.uuid, call.kind == CommandKind::CreateLease);
            scene.book.causes.insert(attempt);
            for thing in scene.land.things.values_mut().filter(|t| made && t.attempt == attempt) {
                thing.origin = Origin::Stray;
            }
        });
    }
}

/// The context in which an effect is applied.
pub(crate) struct Doing<'a> {
    pub(crate) call: &'a Call,
    pub(crate) now: u64,
    /// How long a resource that is created now stays invisible.
    pub(crate) hidden_ms: u64,
    /// True if the driver can learn the outcome: it is alive, owns the run and is still waiting.
    pub(crate) known: bool,
}

impl<'a> Doing<'a> {
    fn new(scene: &Scene, call: &'a Call) -> Self {
        let now = scene.now();
        let lags = call.provider == "lax";
        let mut dice = Dice::new(scene.seed, ("lag", call.attempt.uuid.as_bytes()));
        Self {
            call,
            now,
            hidden_ms: if lags { dice.below(4_000) } else { 0 },
            known: now <= call.deadline
                && !scene.is_dead(call.life)
                && call.life + 1 == scene.lives.len(),
        }
    }
}
