//! Ties volumes and networks to the backend on which they were made, as is done for leases.

use std::time::Instant;

use executor_plugin::{BoxFuture, Defect, ResourceCall, ResourceHandler};
use reconciler_core::{
    effect::{Certainty, EffectFailure, FailureClass},
    id::{GroupId, ResourceKind, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    resource::ResourceInspection,
};

use super::{
    checks::{Guarded, unknown_outcome},
    record::without_stamp,
};

impl Guarded {
    /// The provider's own handler, and the call as that handler knows it.
    fn inner(&self, call: &ResourceCall) -> Result<(&dyn ResourceHandler, ResourceCall), Redacted> {
        let handler = self.0.provider.resource_handler(call.record.id.kind);
        let handler = handler.ok_or_else(|| Redacted::new("the provider has no such resources"))?;
        let mut own = call.clone();
        own.record.handle = without_stamp(&call.record.handle);
        Ok((handler, own))
    }

    /// Refuses an effect on another backend.
    async fn admit_resource(
        &self,
        call: &ResourceCall,
    ) -> Result<(&dyn ResourceHandler, ResourceCall), EffectFailure> {
        self.0.refresh(Instant::now()).await;
        self.0.check_handle(Some(&call.record.handle)).map_err(refused)?;
        self.inner(call).map_err(refused)
    }

    /// Checks that the response to a call that began at `began` came from the resource's backend.
    async fn vouch_for(&self, call: &ResourceCall, began: Instant) -> Result<(), Redacted> {
        self.0.vouch(began).await?;
        self.0.check_handle(Some(&call.record.handle))
    }
}

const fn refused(message: Redacted) -> EffectFailure {
    EffectFailure { certainty: Certainty::Definite, class: FailureClass::Unavailable, message }
}

#[deny(clippy::missing_trait_methods)]
impl ResourceHandler for Guarded {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            if self.0.is_gone().await {
                return Err(refused(self.0.gone_reason()));
            }
            let (handler, own) = self.admit_resource(call).await?;
            let unwritten = |error| refused(format!("cannot record the backend: {error}").into());
            let before = self.0.bind_async().await.map_err(unwritten)?;
            let began = Instant::now();
            let handle = handler.ensure(&own).await?;
            self.vouch_for(call, began).await.map_err(unknown_outcome)?;
            // The response may have brought the first id.
            Ok(self.0.bind_async().await.unwrap_or(before).stamped(&handle))
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        let inspect = async move {
            if self.0.is_gone().await {
                return Ok(ResourceInspection::Absent);
            }
            let ((handler, own), began) = (self.inner(call)?, Instant::now());
            let inspection = handler.inspect(&own).await;
            if !matches!(inspection, ResourceInspection::Unknown(_)) {
                self.vouch_for(call, began).await?;
            }
            Ok(inspection)
        };
        Box::pin(async move { inspect.await.unwrap_or_else(ResourceInspection::Unknown) })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            if self.0.is_gone().await {
                return Ok(());
            }
            let (handler, own) = self.admit_resource(call).await?;
            let began = Instant::now();
            handler.remove(&own).await?;
            self.vouch_for(call, began).await.map_err(unknown_outcome)
        })
    }

    fn watch(&self, call: &ResourceCall) -> Option<BoxFuture<'static, ()>> {
        let (handler, own) = self.inner(call).ok()?;
        handler.watch(&own)
    }

    fn is_empty<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Ok((handler, own)) = self.inner(call) else { return false };
            let began = Instant::now();
            handler.is_empty(&own).await && self.vouch_for(call, began).await.is_ok()
        })
    }

    fn route<'a>(
        &'a self,
        run: Uuid,
        group: &'a GroupId,
        serving: &'a [LeaseFacts],
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        match self.0.provider.resource_handler(ResourceKind::Service).filter(|_| !self.0.was_gone())
        {
            Some(handler) => handler.route(run, group, serving),
            None => Box::pin(std::future::ready(Ok(()))),
        }
    }

    fn defects(&self) -> BoxFuture<'_, Option<Vec<Defect>>> {
        Box::pin(
            async move { self.0.provider.resource_handler(ResourceKind::Service)?.defects().await },
        )
    }

    fn repair(&self) -> BoxFuture<'_, Result<(), EffectFailure>> {
        match self.0.provider.resource_handler(ResourceKind::Service) {
            Some(handler) if !self.0.was_gone() => handler.repair(),
            Some(_) | None => Box::pin(std::future::ready(Ok(()))),
        }
    }

    fn node_address(&self, lease: &LeaseFacts, port: u16) -> Option<(String, u16)> {
        self.0.provider.resource_handler(ResourceKind::Service)?.node_address(lease, port)
    }
}
