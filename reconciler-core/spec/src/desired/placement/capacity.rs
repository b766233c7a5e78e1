//! Resource amounts: what nodes use, and what a provider or a host has.
//!
//! These types are public through `ownership`, which keeps the ledger.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use crate::desired::DesiredNodeShape;

/// A resource of which a provider has a limited amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// The number of nodes, whatever their size.
    Nodes,
    /// CPUs, in thousandths.
    Cpus,
    /// Memory, in mebibytes.
    Memory,
    /// The number of GPUs.
    Gpus,
}

impl Resource {
    /// Every resource.
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Cpus, Self::Memory, Self::Gpus];

    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Cpus => "cpus",
            Self::Memory => "memory",
            Self::Gpus => "gpus",
        }
    }

    /// Formats an amount of this resource for display.
    pub fn text(self, amount: u64) -> String {
        match self {
            Self::Nodes | Self::Gpus => format!("{amount}"),
            Self::Cpus => {
                let (whole, part) = (amount.checked_div(1_000), amount.checked_rem(1_000));
                let text = format!("{}.{:03}", whole.unwrap_or(0), part.unwrap_or(0));
                String::from(text.trim_end_matches('0').trim_end_matches('.'))
            }
            Self::Memory => format!("{amount} MiB"),
        }
    }
}

/// The resources that one or more nodes use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demand {
    /// The number of nodes.
    pub nodes: u64,
    /// CPUs, in thousandths.
    pub cpu_millis: u64,
    /// Memory in mebibytes.
    pub memory_mib: u64,
    /// The number of GPUs.
    pub gpus: u64,
}

impl Demand {
    /// The demand of one node of `shape`. Resources that it does not request count as zero.
    pub fn of(shape: &DesiredNodeShape) -> Self {
        Self {
            nodes: 1,
            cpu_millis: shape.cpu_millis.unwrap_or(0).into(),
            memory_mib: shape.memory_mib.unwrap_or(0).into(),
            gpus: shape.gpus.unwrap_or(0).into(),
        }
    }

    /// The amount of `resource`.
    pub const fn get(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Nodes => self.nodes,
            Resource::Cpus => self.cpu_millis,
            Resource::Memory => self.memory_mib,
            Resource::Gpus => self.gpus,
        }
    }

    /// The sum of both demands.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self {
            nodes: self.nodes.saturating_add(other.nodes),
            cpu_millis: self.cpu_millis.saturating_add(other.cpu_millis),
            memory_mib: self.memory_mib.saturating_add(other.memory_mib),
            gpus: self.gpus.saturating_add(other.gpus),
        }
    }

    /// This demand minus `other`, saturating at zero.
    #[must_use]
    pub const fn less(self, other: Self) -> Self {
        Self {
            nodes: self.nodes.saturating_sub(other.nodes),
            cpu_millis: self.cpu_millis.saturating_sub(other.cpu_millis),
            memory_mib: self.memory_mib.saturating_sub(other.memory_mib),
            gpus: self.gpus.saturating_sub(other.gpus),
        }
    }

    /// This demand multiplied by `n`.
    #[must_use]
    pub const fn times(self, n: u64) -> Self {
        Self {
            nodes: self.nodes.saturating_mul(n),
            cpu_millis: self.cpu_millis.saturating_mul(n),
            memory_mib: self.memory_mib.saturating_mul(n),
            gpus: self.gpus.saturating_mul(n),
        }
    }
}

/// The declared capacity of a provider.
///
/// An undeclared resource counts as zero, except that the number of nodes is then unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// The maximum number of nodes.
    pub nodes: Option<u64>,
    /// CPUs, in thousandths.
    pub cpu_millis: Option<u64>,
    /// Memory in mebibytes.
    pub memory_mib: Option<u64>,
    /// The number of GPUs.
    pub gpus: Option<u64>,
}

impl Capacity {
    /// The total amount of `resource`.
    pub fn get(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Nodes => self.nodes.unwrap_or(u64::MAX),
            Resource::Cpus => self.cpu_millis.unwrap_or(0),
            Resource::Memory => self.memory_mib.unwrap_or(0),
            Resource::Gpus => self.gpus.unwrap_or(0),
        }
    }

    /// The first resource for which `used` plus `asked` exceeds the capacity.
    pub fn lacks(&self, used: &Demand, asked: &Demand) -> Option<Resource> {
        Resource::ALL.into_iter().find(|resource| {
            let wanted = asked.get(*resource);
            wanted > 0 && used.get(*resource).saturating_add(wanted) > self.get(*resource)
        })
    }
}
