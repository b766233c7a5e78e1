//! The simulated volumes and networks, and their handler.
//!
//! Until the liveness phase, some calls fail. Those faults are drawn from the seed instead of being
//! inputs, because [`Input`](crate::Input) is released and cannot gain variants.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use checkpoint::store::ResourceWrite;
use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_core::{
    durable::Durable,
    effect::{EffectFailure, FailureClass},
    id::{Fence, ResourceId},
    observed::ProviderMetadata,
    redact::Redacted,
    resource::{ResourceInspection, ResourceRecord},
};

use super::{
    resources::{doubt, refusal},
    volume_moves::{WholeCopies, host_of_copy},
};
use crate::{
    Defect,
    invariants::registry,
    scenario::{event::Event, model::CrashPoint, rng::Rng},
    simulation::{SharedSim, Simulation},
};

/// The true state of the volumes and networks.
#[derive(Default)]
pub(crate) struct Attachments {
    pub(crate) existing: BTreeSet<ResourceId>,
    /// Those that disappeared, and were not created or restored since.
    pub(crate) vanished: BTreeSet<ResourceId>,
    /// The last call of each driver for each resource. It is running while it can be upgraded.
    pub(crate) calls: BTreeMap<(usize, ResourceId), Weak<()>>,
    /// The writes that belong to the commit being written, and the intents that became durable.
    pub(crate) writes: Vec<ResourceWrite>,
    pub(crate) durable: Vec<Durable<Arc<ResourceRecord>>>,
    pub(crate) whole: WholeCopies,
    pub(crate) data: super::data_tasks::Data,
    highest: Fence,
    drawn: u64,
}

impl Attachments {
    /// Makes the resource named `subject` disappear, if there is one.
    pub(crate) fn vanish(&mut self, subject: &str) {
        self.vanished.extend(subject.parse().ok().and_then(|id| self.existing.take(&id)));
    }
}

/// The outcome that a call is to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Succeed,
    Refused(FailureClass),
    /// The response is lost. True if the effect is applied.
    Lost(bool),
    /// The effect is applied, and no response arrives.
    Hang,
}

/// The handler of one driver.
pub(crate) struct SimHandler {
    pub(crate) shared: SharedSim,
    pub(crate) process: usize,
}

impl SimHandler {
    /// Records that a call arrives, and waits for its latency. The call runs while the token lives.
    async fn enter(&self, call: &ResourceCall, is_effect: bool) -> (Fate, Arc<()>) {
        let (process, token) = (self.process, Arc::new(()));
        let drawn = self.shared.with(|sim| {
            if sim.is_dead(process) || (is_effect && sim.dies_at(CrashPoint::BeforeEffect, process))
            {
                return None;
            }
            registry::check(sim, &Event::ResourceCalled { process, call, is_effect });
            let known = &mut sim.attachments;
            known.calls.insert((process, call.record.id.clone()), Arc::downgrade(&token));
            known.highest = known.highest.max(call.fence);
            Some(draw(sim))
        });
        let Some((fate, latency)) = drawn else { return std::future::pending().await };
        tokio::time::sleep(Duration::from_millis(latency)).await;
        (fate, token)
    }

    /// Creates or removes a resource.
    async fn effect(&self, call: &ResourceCall, exists: bool) -> Result<(), EffectFailure> {
        let (fate, _running) = self.enter(call, true).await;
        match self.shared.with(|sim| sim.defect) {
            Some(Defect::ResourceCallDoubled) => drop(self.enter(call, false).await),
            Some(Defect::EnsureFaked) if exists => return Ok(()),
            Some(Defect::RemovalFaked) if !exists => return Ok(()),
            _ => {}
        }
        let result = self.shared.with(|sim| {
            let (id, verb) = (&call.record.id, if exists { "ensures" } else { "removes" });
            sim.log(&format!("driver {} {verb} {id}: {fate:?}", self.process));
            let known = &mut sim.attachments;
            match fate {
                _ if call.fence < known.highest => return Err(refusal(FailureClass::Fenced)),
                Fate::Refused(class) => return Err(refusal(class)),
                Fate::Lost(false) => return Err(doubt()),
                Fate::Succeed | Fate::Lost(true) | Fate::Hang => {}
            }
            known.vanished.remove(id);
            if let Some(host) = host_of_copy(&call.record) {
                known.whole.0.remove(host);
            } else if exists {
                known.existing.insert(id.clone());
            } else {
                known.existing.remove(id);
            }
            sim.record_activity();
            sim.dies_at(CrashPoint::AfterEffect, self.process);
            if fate == Fate::Succeed { Ok(()) } else { Err(doubt()) }
        });
        // The deadline for deleting data is longer than a scenario.
        if fate == Fate::Hang && (exists || !call.record.holds_data()) {
            return std::future::pending().await;
        }
        result
    }
}

/// The fate of the next call, and its latency in milliseconds.
fn draw(sim: &mut Simulation) -> (Fate, u64) {
    sim.attachments.drawn += 1;
    let mut rng = Rng::new(sim.seed, ("attachment", sim.attachments.drawn));
    let fault = *rng.pick(&[
        Fate::Refused(FailureClass::Unavailable),
        Fate::Refused(FailureClass::Invalid),
        Fate::Lost(false),
        Fate::Lost(true),
        Fate::Hang,
    ]);
    let fate = if !sim.settles && rng.one_in(4) { fault } else { Fate::Succeed };
    (fate, rng.between(1, 400))
}

impl ResourceHandler for SimHandler {
    /// The Ingress of a site that has moved to the cluster never gets an address.
    fn defects(&self) -> BoxFuture<'_, Option<Vec<executor_plugin::Defect>>> {
        let site = self.shared.with(|sim| {
            let is_reported = sim.defect != Some(Defect::IngressTroubleUnreported);
            let site = sim.setup()?.site.as_ref()?.parse().ok()?;
            is_reported.then(|| executor_plugin::Defect {
                id: ResourceId::service(site),
                why: Redacted::new("it has no address"),
            })
        });
        Box::pin(std::future::ready(Some(Vec::from_iter(site))))
    }

    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let is_service = call.record.spec.as_service().is_some();
        let place = if is_service { "127.0.0.1:8000" } else { call.record.id.name.as_str() };
        let location = [(ResourceRecord::LOCATION.to_owned(), place.to_owned())];
        let handle = ProviderMetadata::new(location.into());
        Box::pin(async move { self.effect(call, true).await.map(|()| handle) })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            // The answer is from the start of the call, so that it can be outdated on arrival.
            let exists = self.shared.with(|sim| match host_of_copy(&call.record) {
                Some(host) => sim.attachments.whole.0.contains_key(host),
                None => sim.attachments.existing.contains(&call.record.id),
            });
            match self.enter(call, false).await {
                (Fate::Succeed, _) if exists => ResourceInspection::Present,
                (Fate::Succeed, _) => ResourceInspection::Absent,
                _ => ResourceInspection::Unknown(Redacted::new("injected by the scenario")),
            }
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.effect(call, false))
    }
}
