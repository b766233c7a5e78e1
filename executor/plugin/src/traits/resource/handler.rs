//! The trait that performs the steps of one kind of resource.

use std::time::Instant;

use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, GroupId, ResourceId, RunName, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    resource::{ResourceInspection, ResourceRecord},
};

use crate::traits::BoxFuture;

/// The arguments of a call to a [`ResourceHandler`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ResourceCall {
    /// The run's identity. Label the resource with it, to tell it from a foreign one.
    pub run: Uuid,
    /// The run's name.
    pub run_name: RunName,
    /// The resource: its id, its spec, and the metadata that the last `ensure` returned.
    pub record: ResourceRecord,
    /// The driver's epoch. A handler refuses an effect whose fence is lower than one it has seen.
    pub fence: Fence,
    /// The time at which the caller stops waiting.
    pub deadline: Instant,
}

impl ResourceCall {
    /// Creates the arguments of one call.
    pub fn new(
        (run, run_name): (Uuid, RunName),
        record: ResourceRecord,
        fence: Fence,
        deadline: Instant,
    ) -> Self {
        Self { run, run_name, record, fence, deadline }
    }
}

/// Creates, inspects and removes the resources of one kind.
///
/// The contract is that of [`ProviderPlugin`](crate::traits::ProviderPlugin): effects are journaled
/// first and are idempotent, a failure says whether the effect may have happened, absence needs
/// proof, and resources outlive the driver. Calls for one resource never overlap within a driver.
/// A failure of class `Invalid` or `Auth` tells the user that they have to act.
pub trait ResourceHandler: Send + Sync {
    /// Creates the resource, or changes it to match its spec. Refuses a foreign one of that name.
    ///
    /// The metadata must contain [`ResourceRecord::LOCATION`]. It is journaled, and passed to every
    /// later call.
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>>;

    /// Finds out whether the resource exists, also if no `ensure` has returned yet.
    ///
    /// A foreign resource of the same name counts as absent. A backend other than the one in the
    /// metadata proves nothing, so the result is then `Unknown`.
    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection>;

    /// Removes the resource, and succeeds only once it is gone. Leaves an external one alone.
    ///
    /// If the record's pending action is `BackUpAndRemove`, makes a verified backup first.
    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>>;

    /// Returns a future that resolves when the resource may be gone, so that it is inspected at
    /// once. `None` if only periodic inspections can detect that.
    fn watch(&self, _call: &ResourceCall) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// For a volume: true if a look at it has just found no data. False if that is unknown.
    #[doc(hidden)]
    fn is_empty<'a>(&'a self, _call: &'a ResourceCall) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(false))
    }

    /// For a provider's own services: each of the run's resources that exists but lacks something, with the
    /// reason. `None` if that is unknown.
    #[doc(hidden)]
    fn defects(&self) -> BoxFuture<'_, Option<Vec<Defect>>> {
        Box::pin(std::future::ready(Some(Vec::new())))
    }

    /// For a provider's own services: makes the objects that belong to no resource match the shape, such as
    /// the names and budgets of groups.
    #[doc(hidden)]
    fn repair(&self) -> BoxFuture<'_, Result<(), EffectFailure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// For a provider's own services: sends the traffic for `group` to the nodes of `serving` only.
    fn route<'a>(
        &'a self,
        _run: Uuid,
        _group: &'a GroupId,
        _serving: &'a [LeaseFacts],
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// For a provider's own services: the host and port at which this machine reaches `port` of a
    /// node whose endpoint is valid only inside the backend. Must return at once.
    fn node_address(&self, _lease: &LeaseFacts, _port: u16) -> Option<(String, u16)> {
        None
    }
}

/// A resource that exists, and does not work as declared.
#[doc(hidden)]
#[derive(Debug)]
pub struct Defect {
    pub id: ResourceId,
    pub why: Redacted,
}
