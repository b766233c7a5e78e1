//! Things that only one node can have at a time: fixed ports and addresses, and volumes with a
//! single writer.

use alloc::{format, string::String, vec::Vec};
use core::net::IpAddr;

use super::volume::{VolumeAccess, VolumeSpec};
use crate::{
    desired::{ClusterShape, NodeSpec, PortSpec},
    id::ResourceName,
};

/// Something that a node needs for itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Claim {
    /// A fixed port of the node's host.
    Port(PortSpec),
    /// Writing to a volume that has one writer in the whole run.
    Volume(ResourceName),
    /// Writing to the slot's own copy of a volume.
    SlotVolume(ResourceName),
    /// A fixed address on a network.
    Address(ResourceName, IpAddr),
}

impl Claim {
    /// True if two nodes cannot have both. `same_slot` is true for two attempts of one slot.
    pub fn clashes_with(&self, other: &Self, same_slot: bool) -> bool {
        match self {
            Self::Port(ours) => matches!(other, Self::Port(theirs) if ours.clashes_with(theirs)),
            Self::Volume(_) | Self::Address(..) => self == other,
            Self::SlotVolume(_) => same_slot && self == other,
        }
    }

    /// Names it in a message: `port 8080` or `volume data`.
    pub fn describe(&self) -> String {
        match self {
            Self::Port(port) => port.describe(),
            Self::Volume(name) | Self::SlotVolume(name) => format!("volume {name}"),
            Self::Address(network, address) => format!("address {address} on network {network}"),
        }
    }
}

impl NodeSpec {
    /// What a node needs for itself. A group with any claim cannot surge. `access` gives the mode
    /// of a volume.
    pub fn claims(&self, access: impl Fn(&ResourceName) -> VolumeAccess) -> Vec<Claim> {
        if self.shape.labels.is_empty() {
            return Vec::new();
        }
        let written = self.volume_mounts().into_iter().filter(|mount| !mount.read_only);
        let volumes = written.filter_map(|mount| match access(&mount.name) {
            VolumeAccess::Single => Some(Claim::Volume(mount.name)),
            VolumeAccess::PerSlot => Some(Claim::SlotVolume(mount.name)),
            VolumeAccess::Shared => None,
        });
        let networks = self.network_attachments().into_iter();
        let addresses = networks.filter_map(|one| Some(Claim::Address(one.name, one.address?)));
        self.fixed_ports().into_iter().map(Claim::Port).chain(volumes).chain(addresses).collect()
    }
}

impl ClusterShape {
    /// What a node with `spec` needs for itself. An undeclared volume counts as single-writer.
    /// The ports of a rented machine are no claims, since no other node runs there.
    pub fn claims_of(&self, spec: &NodeSpec) -> Vec<Claim> {
        self.claims_with(spec, |name| self.volume(name))
    }

    #[doc(hidden)]
    pub fn claims_with<'a>(
        &self,
        spec: &NodeSpec,
        volume: impl Fn(&ResourceName) -> Option<&'a VolumeSpec>,
    ) -> Vec<Claim> {
        let mut claims = spec.claims(|name| volume(name).map(|it| it.access).unwrap_or_default());
        if self.run_settings().rented.contains(&spec.provider) {
            claims.retain(|claim| !matches!(claim, Claim::Port(_)));
        }
        claims
    }
}
