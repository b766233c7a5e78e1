//! Implements the provider plugin and its backend, which is the account.

use std::time::{Duration, Instant};

use executor_plugin::{
    Abilities, Backend, BoxFuture, Capabilities, EffectContext, Leased, Offers, ProviderPlugin,
    offer::Offer,
};
use reconciler_model::{
    desired::NodeSpec,
    effect::{
        EffectFailure, ExitStatus, HookSight, Inspection, Listing, NodeRequest, OwnedLease, Site,
        WorkloadState,
    },
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    redact::Redacted,
    tree::CollectTree as _,
};

use super::{
    api::{ApiError, Kind},
    instance::{self, Instance, MACHINE},
    machines::Machines,
    market,
    wanted::Wanted,
};

/// The age of a listing that is good enough to watch a boot.
const BOOT_POLL: Duration = Duration::from_secs(1);

pub(super) fn id_of(lease: &LeaseFacts) -> Option<u64> {
    lease.id.as_str().parse().ok()
}

impl Machines {
    fn lease_of(&self, instance: &Instance) -> LeaseFacts {
        let lease = instance.lease(None);
        let idle = self.options.stop_after.as_millis().to_string();
        let facts = lease.handle.iter().chain([(ProviderMetadata::STOP_AFTER, idle.as_str())]);
        let facts = facts.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
        LeaseFacts { handle: ProviderMetadata::new(facts), ..lease }
    }

    /// Describes an instance. It has an endpoint only once it accepts the run's key.
    async fn describe(&self, instance: &Instance) -> (LeaseFacts, Option<Endpoint>, WorkloadState) {
        if let Err(error) = self.check_credit(instance).await {
            tracing::debug!(%error, "cannot tell why {} does not run", instance.name());
            return (self.lease_of(instance), None, WorkloadState::Unknown);
        }
        if let Some(why) = self.lost(instance) {
            let (status, tail) = (ExitStatus::Unknown, Redacted::default());
            return (instance.lease(Some(&why)), None, WorkloadState::Exited { status, tail });
        }
        if self.is_kept_stopped(instance) {
            return (instance.stopped_lease(), None, WorkloadState::Unknown);
        }
        let is_attached = self.login.renew(&self.api, instance.id).await;
        (
            self.lease_of(instance),
            if is_attached { self.endpoint_of(instance).await } else { None },
            WorkloadState::Unknown,
        )
    }

    async fn lookup(&self, lease: &LeaseFacts) -> Result<Option<Endpoint>, ApiError> {
        let id = id_of(lease).ok_or_else(|| ApiError::new(Kind::Gone, "no such instance"))?;
        // An ambiguous failure makes the driver inspect the instance, and so learn that it is lost.
        let check = || {
            let failure = self.note(id, |notes| notes.failure.clone());
            failure.map_or(Ok(()), |why| Err(ApiError::new(Kind::Unclear, why)))
        };
        check()?;
        let snapshot = self.inventory.recent(&self.api, BOOT_POLL).await?;
        let Some(instance) = snapshot.instances.get(&id) else { return Ok(None) };
        if instance.state == instance::State::NoImage {
            let text = format!(
                "the image cannot be pulled{}; check its name and `registries`",
                instance.detail
            );
            return Err(ApiError::new(Kind::Invalid, self.cleaned(&text)));
        }
        self.watch_boot(instance).await?;
        check()?;
        self.login.attach(&self.api, id).await?;
        Ok(self.endpoint_of(instance).await)
    }
}

impl ProviderPlugin for Machines {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            images: Some(&self.images),
            offers: Some(self),
            machines: Some(self),
            networks: Some(self),
            ..Abilities::default()
        }
    }

    fn capabilities(&self) -> Capabilities {
        self.options.capabilities()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        Some(self)
    }

    fn set_resources(&self, resources: executor_plugin::ResourceDirectory) {
        self.resources.get_or_init(|| resources);
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        lease.handle.get(MACHINE).is_some()
    }

    fn check_fence(&self, fence: Fence) -> Result<(), EffectFailure> {
        Ok(self.admit(fence)?)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(async move {
            let image = self
                .images
                .name(
                    request.spec.image_revision(request.revision),
                    &Wanted::of(&request.spec)?.image,
                )
                .await?;
            Ok(Leased {
                lease: self.lease_of(&self.rent(ctx, request, image).await?),
                endpoint: None,
            })
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async move { Ok(self.lookup(lease).await?) })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let snapshot = match self.inventory.fresh(&self.api).await {
                Ok(snapshot) => snapshot,
                Err(error) => return Listing::Unknown(error.message),
            };
            let mut owned = Vec::new();
            for instance in snapshot.instances.values() {
                let Some((slot, attempt)) = instance.owner(run) else { continue };
                let (lease, endpoint, workload) = self.describe(instance).await;
                let lease = instance.listed(lease);
                let site = Site { place: Redacted::new(&instance.name()), ..Site::default() };
                let (fence, revision) = (instance.fence, instance.revision);
                owned.push(OwnedLease {
                    slot,
                    attempt,
                    fence,
                    revision,
                    lease,
                    endpoint,
                    workload,
                    site,
                });
            }
            if snapshot.is_short() {
                let why = Redacted::new("Vast.ai listed fewer instances than it counted");
                return Listing::Partial(owned, why);
            }
            Listing::Complete(owned)
        })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let label = instance::label(run, slot, attempt.uuid);
            match self.find(lease.and_then(id_of), &label).await {
                Ok(Some(instance)) => {
                    let (lease, endpoint, workload) = self.describe(&instance).await;
                    Inspection::Present { lease, endpoint, workload, hook: HookSight::default() }
                }
                Ok(None) => Inspection::Absent,
                Err(error) => Inspection::Unknown { why: error.message },
            }
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let Some(id) = id_of(lease) else { return Ok(()) };
            Ok(self.destroy(ctx, id).await?)
        })
    }
}

impl Offers for Machines {
    fn search<'a>(&'a self, spec: &'a NodeSpec) -> BoxFuture<'a, Result<Vec<Offer>, Redacted>> {
        Box::pin(async move {
            let wanted = Wanted::of(spec).map_err(|error| error.message)?;
            let found = market::search(&self.api, &wanted).await.map_err(|error| error.message)?;
            let avoided = self.avoided.read().await;
            let offer = |candidate: market::Candidate| Offer {
                avoided: avoided.get(&candidate.machine).cloned(),
                ..candidate.offer
            };
            Ok(found.into_iter().map(offer).collect())
        })
    }
}

impl Backend for Machines {
    fn address(&self) -> String {
        self.api.url().to_owned()
    }

    fn description(&self) -> String {
        format!("a Vast.ai account at {}", self.api.url())
    }

    fn always_has_id(&self) -> bool {
        true
    }

    fn id(&self, _run: Uuid) -> BoxFuture<'_, Result<Option<String>, EffectFailure>> {
        Box::pin(async move { Ok(Some(self.api.account().await?)) })
    }

    fn reported_ids(&self, since: Instant) -> Vec<String> {
        self.api.accounts_since(since)
    }
}
