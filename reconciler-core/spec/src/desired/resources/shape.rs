//! Reads and sets the resources of a shape.

use alloc::{collections::BTreeMap, sync::Arc};

use super::{service::ServiceSpec, spec::ResourceSpec, volume::VolumeSpec};
use crate::{
    desired::ClusterShape,
    id::{GroupId, ResourceId, ResourceName},
};

/// The declared resources of a run.
pub type Resources = BTreeMap<ResourceId, Arc<ResourceSpec>>;

impl ClusterShape {
    /// The declared volumes, networks and services.
    pub const fn resources(&self) -> &Resources {
        &self.resources
    }

    /// The same generation with one more resource, or with another spec for it.
    #[must_use]
    pub fn with_resource(mut self, name: ResourceName, spec: ResourceSpec) -> Self {
        self.resources.insert(ResourceId { kind: spec.kind(), name }, Arc::new(spec));
        self
    }

    /// The declared volume with this name.
    pub fn volume(&self, name: &ResourceName) -> Option<&VolumeSpec> {
        self.resources.get(&ResourceId::volume(name.clone()))?.as_volume()
    }

    /// The declared services, by name.
    pub fn services(&self) -> impl Iterator<Item = (&ResourceName, &ServiceSpec)> {
        self.resources.iter().filter_map(|(id, spec)| Some((&id.name, spec.as_service()?)))
    }

    /// True if a service sends traffic to `group`.
    pub fn is_behind_service(&self, group: &GroupId) -> bool {
        self.services().any(|(_, service)| service.group == *group)
    }
}
