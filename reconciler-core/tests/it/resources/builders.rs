//! Builds the specs, records and facts of resources.

use std::sync::Arc;

use reconciler_core::{
    desired::{NetworkSpec, Reclaim, ResourceSpec, ServiceSpec, VolumeSpec},
    id::{ResourceId, ResourceName},
    observed::ProviderMetadata,
    resource::{ResourceAction, ResourceFact, ResourceRecord},
};

use crate::support::builders::{FENCE, T0, group, provider};

pub(super) fn id(text: &str) -> ResourceId {
    text.parse().expect("a resource id")
}

/// The name of every resource in these tests.
pub(super) fn name() -> ResourceName {
    id("network.a").name
}

/// A network. Changing `internal` replaces it.
pub(super) fn network(internal: bool) -> Arc<ResourceSpec> {
    let mut spec = NetworkSpec::new(provider());
    spec.internal = internal;
    Arc::new(ResourceSpec::Network(spec))
}

/// A volume. Changing `name` would move its data, and changing `reclaim` does not.
pub(super) fn volume(name: &str, reclaim: Reclaim) -> Arc<ResourceSpec> {
    let mut spec = VolumeSpec::new(provider());
    (spec.name, spec.reclaim) = (Some(name.to_owned()), reclaim);
    Arc::new(ResourceSpec::Volume(spec))
}

/// A service for the group `web`.
pub(super) fn service(port: &str) -> Arc<ResourceSpec> {
    Arc::new(ResourceSpec::Service(ServiceSpec::new(group("web"), port.to_owned())))
}

pub(super) fn began(action: ResourceAction, spec: &Arc<ResourceSpec>) -> ResourceFact {
    ResourceFact::Began(action, Arc::clone(spec), FENCE)
}

pub(super) fn succeeded() -> ResourceFact {
    ResourceFact::Finished(Ok(ProviderMetadata::default()))
}

/// The record of a resource named `a` whose creation began, after more `facts` at `T0`.
pub(super) fn after(spec: &Arc<ResourceSpec>, facts: &[ResourceFact]) -> ResourceRecord {
    let id = ResourceId { kind: spec.kind(), name: name() };
    let mut record = ResourceRecord::new(id, Arc::clone(spec));
    for fact in [began(ResourceAction::Ensure, spec)].iter().chain(facts) {
        record.apply(fact.clone(), T0);
    }
    record
}

pub(super) fn ready(spec: &Arc<ResourceSpec>) -> ResourceRecord {
    after(spec, &[succeeded()])
}
