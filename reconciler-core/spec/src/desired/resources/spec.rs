//! The declaration of one resource, whatever its kind.

use serde::{Deserialize, Serialize};

use super::{dns::DnsSpec, network::NetworkSpec, service::ServiceSpec, volume::VolumeSpec};
use crate::id::{ProviderName, ResourceKind};

/// The desired state of a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceSpec {
    /// A `[network.NAME]` table, or the run's default network.
    Network(NetworkSpec),
    /// A `[volume.NAME]` table.
    Volume(VolumeSpec),
    /// A `[service.NAME]` table.
    Service(ServiceSpec),
    /// The `[dns]` table.
    Dns(DnsSpec),
}

impl ResourceSpec {
    /// The resource's kind.
    pub const fn kind(&self) -> ResourceKind {
        match self {
            Self::Network(_) => ResourceKind::Network,
            Self::Volume(_) => ResourceKind::Volume,
            Self::Service(_) => ResourceKind::Service,
            Self::Dns(_) => ResourceKind::Dns,
        }
    }

    /// The provider that holds the resource. `None` if it lives on the driver's machine.
    pub const fn provider(&self) -> Option<&ProviderName> {
        match self {
            Self::Network(network) => Some(&network.provider),
            Self::Volume(volume) => Some(&volume.provider),
            Self::Service(_) | Self::Dns(_) => None,
        }
    }

    /// The spec of a network.
    pub const fn as_network(&self) -> Option<&NetworkSpec> {
        if let Self::Network(network) = self { Some(network) } else { None }
    }

    /// The spec of a volume.
    pub const fn as_volume(&self) -> Option<&VolumeSpec> {
        if let Self::Volume(volume) = self { Some(volume) } else { None }
    }

    /// The spec of a DNS server.
    pub const fn as_dns(&self) -> Option<&DnsSpec> {
        if let Self::Dns(dns) = self { Some(dns) } else { None }
    }

    /// The spec of a service.
    pub const fn as_service(&self) -> Option<&ServiceSpec> {
        if let Self::Service(service) = self { Some(service) } else { None }
    }
}
