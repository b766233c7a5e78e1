//! The simulated providers. They apply each call to the resources unless the scenario injects a
//! fault.
//!
//! `strict` rejects stale fences and reports workload exits. `lax` does neither, and shows new
//! resources only after a delay.

use std::{sync::Arc, time::Duration};

use executor::plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Fencing, Leased, ProbeCall, Provider,
    SessionObservation, SessionSink, StartRequest,
};
use reconciler_core::{
    effect::{
        CommandKind, EffectFailure, ExitStatus, FailureClass, Inspection, LeaseRevision,
        Listing, NodeRequest,
    },
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProbeAnswer, ProviderMetadata, SessionStage},
    redact::Redacted,
};

use super::{
    effect::Doing,
    observation::{inspect_attempt, listing},
    probe_faults::answer,
    resources::{Land, Origin, Thing, doubt, endpoint, handle, lease_id, refusal, session_of},
};
use crate::sim::{
    scenario::{
        fleet::NAMES,
        model::{Fate, Sight},
    },
    simulation::{Scene, Stage},
};

/// A provider as used by one driver.
pub(crate) struct SimProvider {
    stage: Stage,
    life: usize,
    name: &'static str,
    capabilities: Capabilities,
}

impl SimProvider {
    pub(crate) fn new(stage: Stage, life: usize, name: &'static str) -> Self {
        let strict = name == "strict";
        let capabilities = Capabilities {
            kind: name,
            version: 1,
            fencing: if strict { Fencing::Enforced } else { Fencing::Advisory },
            visibility: if strict { Duration::ZERO } else { Duration::from_secs(5) },
            listing_period: Duration::from_secs(if strict { 30 } else { 15 }),
            rate: None,
            images: false,
            resources: false,
            hooks: false,
            probes: true,
            agents: false,
            secrets: false,
            mounts: Vec::new(),
        };
        Self { stage, life, name, capabilities }
    }

    /// Runs one effect, from request to response.
    async fn effect<T>(
        &self,
        ctx: &EffectContext,
        (kind, lease): (CommandKind, Option<&LeaseFacts>),
        claim: impl FnOnce() -> T + Send,
        act: impl FnOnce(&mut Land, &Doing<'_>) -> Result<T, EffectFailure> + Send,
    ) -> Result<T, EffectFailure> {
        let lease = lease.map(|lease| lease.id.as_str());
        let Some(turn) = self.stage.enter(self.life, ctx, kind, (self.name, lease)) else {
            return std::future::pending().await;
        };
        let act = |land: &mut Land, doing: &Doing<'_>| {
            fenced(land, doing)?;
            act(land, doing)
        };
        let at = turn.call;
        tokio::time::sleep(Duration::from_millis(turn.there)).await;
        let result = match turn.fate {
            None | Some(Fate::Late) => self.stage.apply(at, act),
            Some(Fate::Refused(class)) => Err(refusal(class)),
            Some(Fate::LostUndone) => Err(doubt()),
            Some(Fate::LostDone) => self.stage.apply(at, act).and(Err(doubt())),
            Some(Fate::DeniedDone) => {
                let done = self.stage.apply(at, act);
                self.stage.denies(at);
                done.and(Err(refusal(FailureClass::Unavailable)))
            }
            Some(Fate::ClaimedUndone) => {
                self.stage.denies(at);
                Ok(claim())
            }
            Some(Fate::Crashed(done)) => {
                if done {
                    drop(self.stage.apply(at, act));
                    // A panic counts as a definite failure. At worst it leaves an orphan.
                    self.stage.denies(at);
                }
                self.stage.answer::<T>(at, &Err(doubt()));
                std::panic::resume_unwind(Box::new("injected by the scenario"));
            }
        };
        tokio::time::sleep(Duration::from_millis(turn.back)).await;
        self.stage.answer(at, &result);
        result
    }
}

/// Rejects a fence lower than the highest one seen, if the provider enforces fences.
fn fenced(land: &mut Land, doing: &Doing<'_>) -> Result<(), EffectFailure> {
    let call = doing.call;
    if call.provider != "strict" {
        return Ok(());
    }
    let highest = land.highest.entry(call.provider.clone()).or_default();
    if call.fence < *highest {
        return Err(refusal(FailureClass::Fenced));
    }
    *highest = call.fence;
    Ok(())
}

fn create(land: &mut Land, doing: &Doing<'_>, revision: LeaseRevision) -> Leased {
    let call = doing.call;
    let id = lease_id(call.attempt.uuid);
    // A repeated request returns the existing resource.
    let thing = land.things.entry(id.clone()).or_insert_with(|| Thing {
        provider: call.provider.clone(),
        slot: call.slot.clone(),
        attempt: call.attempt.uuid,
        fence: call.fence,
        revision: Some(revision),
        session: None,
        exit: None,
        visible_at: doing.now + doing.hidden_ms,
        origin: if doing.known { Origin::Ours } else { Origin::Stray },
    });
    Leased { lease: thing.facts(&id), endpoint: None }
}

impl Provider for SimProvider {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        let id = LeaseId::new(&lease_id(ctx.attempt.uuid));
        let lease = LeaseFacts { id, fence: ctx.fence, handle: ProviderMetadata::default() };
        let claim = move || Leased { lease, endpoint: None };
        let (kind, of) = (CommandKind::CreateLease, LeaseRevision::new(request.revision));
        Box::pin(
            self.effect(ctx, (kind, None), claim, move |land, doing| Ok(create(land, doing, of))),
        )
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let kind = CommandKind::LookupEndpoint;
        Box::pin(self.effect(
            ctx,
            (kind, Some(lease)),
            || None,
            |land, doing| {
                let thing = land.things.get(lease.id.as_str());
                match thing.filter(|thing| thing.visible_at <= doing.now) {
                    Some(_) => Ok(Some(endpoint())),
                    None if land.things.contains_key(lease.id.as_str()) => Ok(None),
                    None => Err(refusal(FailureClass::NotFound)),
                }
            },
        ))
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let sight = self.stage.with(|scene| scene.land.sight(self.name));
            if let Some(Sight::Slow(seconds)) = sight {
                let listing = self.stage.with(|scene| listing(scene, self.name, sight));
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                return listing;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
            self.stage.with(|scene| listing(scene, self.name, sight))
        })
    }

    fn inspect<'a>(
        &'a self,
        _run: Uuid,
        _slot: &'a LogicalNodeId,
        attempt: AttemptId,
        _lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(30)).await;
            self.stage.with(|scene| inspect_attempt(scene, attempt))
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::DestroyLease;
        Box::pin(self.effect(
            ctx,
            (kind, Some(lease)),
            || (),
            |land, _| {
                land.things.remove(lease.id.as_str());
                Ok(())
            },
        ))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let session = start.session.get();
        let kind = CommandKind::StartBootstrap;
        let work = self.effect(
            ctx,
            (kind, Some(&start.lease)),
            move || handle(session),
            move |land, _| {
                let thing = land.things.get_mut(start.lease.id.as_str());
                let thing = thing.ok_or_else(|| refusal(FailureClass::NotFound))?;
                // Do not restart a session that is running or has ended.
                if thing.session.is_none_or(|known| known < session) {
                    (thing.session, thing.exit) = (Some(session), None);
                }
                Ok(handle(thing.session.unwrap_or(session)))
            },
        );
        sink(SessionObservation { seq: 1, stage: SessionStage::Created, line: None });
        Box::pin(work)
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        _grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::CancelBootstrap;
        Box::pin(self.effect(
            ctx,
            (kind, Some(lease)),
            || (),
            |land, _| {
                let ended = session_of(workload);
                let thing = land.things.get_mut(lease.id.as_str());
                // Leave a newer session alone.
                if let Some(thing) =
                    thing.filter(|t| ended == 0 || t.session.is_some_and(|s| s <= ended))
                {
                    (thing.session, thing.exit) = (None, None);
                }
                Ok(())
            },
        ))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::BootstrapConvergenceObserved;
        Box::pin(self.effect(
            ctx,
            (kind, Some(lease)),
            || (),
            |land, _| {
                let there = land.things.contains_key(lease.id.as_str());
                if there { Ok(()) } else { Err(refusal(FailureClass::NotFound)) }
            },
        ))
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(10)).await;
            self.stage.with(|scene| answer(scene, call))
        })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        if self.name != "strict" {
            return None;
        }
        let (stage, life) = (self.stage.clone(), self.life);
        let (id, session) = (lease.id.to_string(), session_of(workload));
        Some(Box::pin(async move {
            let mut changes = stage.with(|scene| scene.land.changes.subscribe());
            loop {
                if let Some(status) = stage.with(|scene| ended(scene, &id, session)) {
                    return Exit { status, tail: Redacted::default() };
                }
                if changes.changed().await.is_err() || stage.is_dead(life) {
                    return std::future::pending().await;
                }
            }
        }))
    }
}

/// Returns the exit status of a session's workload, if it has exited.
fn ended(scene: &Scene, id: &str, session: u64) -> Option<ExitStatus> {
    let thing = scene.land.things.get(id)?;
    thing.exit.clone().filter(|_| thing.session == Some(session))
}

pub(crate) fn grounds(
    stage: &Stage,
    life: usize,
) -> std::collections::BTreeMap<reconciler_core::id::ProviderName, Arc<dyn Provider>> {
    let ground = |name: &'static str| {
        let provider: Arc<dyn Provider> = Arc::new(SimProvider::new(stage.clone(), life, name));
        (name.parse().expect("a valid provider name"), provider)
    };
    NAMES.into_iter().map(ground).collect()
}
