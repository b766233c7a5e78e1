//! The id of a volume, network or service.

use alloc::string::String;
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de, ser};

use super::newtypes::{IdError, ResourceName, fails, text_serde};

/// A kind of resource other than a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceKind {
    /// A container network.
    Network,
    /// Storage that outlives nodes.
    Volume,
    /// A stable address for the ready nodes of a group.
    Service,
    /// A DNS server for the ready nodes.
    Dns,
}

impl ResourceKind {
    /// Every kind.
    pub const ALL: &[Self] = &[Self::Network, Self::Volume, Self::Service, Self::Dns];

    /// The name of the kind's table in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::Volume => "volume",
            Self::Service => "service",
            Self::Dns => "dns",
        }
    }
}

/// Identifies a resource within a run. Displays as `volume.pgdata`, like its table in the file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ResourceId {
    /// The kind.
    pub kind: ResourceKind,
    /// The name, which is unique within the kind.
    pub name: ResourceName,
}

impl ResourceId {
    /// The id of a volume.
    pub const fn volume(name: ResourceName) -> Self {
        Self { kind: ResourceKind::Volume, name }
    }

    /// The id of a network.
    pub const fn network(name: ResourceName) -> Self {
        Self { kind: ResourceKind::Network, name }
    }

    /// The id of a service.
    pub const fn service(name: ResourceName) -> Self {
        Self { kind: ResourceKind::Service, name }
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.kind.as_str(), self.name)
    }
}

impl FromStr for ResourceId {
    type Err = IdError;
    fn from_str(text: &str) -> Result<Self, IdError> {
        let invalid = || fails("resource", text, "it must look like `volume.NAME`");
        let (kind, name) = text.split_once('.').ok_or_else(invalid)?;
        let kind = ResourceKind::ALL.iter().find(|known| known.as_str() == kind);
        Ok(Self { kind: *kind.ok_or_else(invalid)?, name: name.parse()? })
    }
}

text_serde!(ResourceId);
