//! Resource amounts, and the evidence in an intent that its lease fits the provider's capacity.
//!
//! These types are public through `ownership`, which keeps the ledger.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use crate::{desired::DesiredNodeShape, id::IdempotencyKey, time::Timestamp};

/// A kind of thing that a provider has so much of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// Nodes, whatever they take.
    Nodes,
    /// Processors, in thousandths.
    Cpus,
    /// Memory, in mebibytes.
    Memory,
    /// Graphics processors.
    Gpus,
}

impl Resource {
    /// Every kind.
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Cpus, Self::Memory, Self::Gpus];

    /// The name under which it is declared.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Cpus => "cpus",
            Self::Memory => "memory",
            Self::Gpus => "gpus",
        }
    }

    /// So much of it, as people write it.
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

/// What one node takes, or several together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demand {
    /// Nodes.
    pub nodes: u64,
    /// Thousandths of a processor.
    pub cpu_millis: u64,
    /// Mebibytes.
    pub memory_mib: u64,
    /// Graphics processors.
    pub gpus: u64,
}

impl Demand {
    /// What one node of `shape` takes; what it does not ask for counts as nothing.
    pub fn of(shape: &DesiredNodeShape) -> Self {
        Self {
            nodes: 1,
            cpu_millis: shape.cpu_millis.unwrap_or(0).into(),
            memory_mib: shape.memory_mib.unwrap_or(0).into(),
            gpus: shape.gpus.unwrap_or(0).into(),
        }
    }

    /// How much of `resource`.
    pub const fn get(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Nodes => self.nodes,
            Resource::Cpus => self.cpu_millis,
            Resource::Memory => self.memory_mib,
            Resource::Gpus => self.gpus,
        }
    }

    /// Both together.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self {
            nodes: self.nodes.saturating_add(other.nodes),
            cpu_millis: self.cpu_millis.saturating_add(other.cpu_millis),
            memory_mib: self.memory_mib.saturating_add(other.memory_mib),
            gpus: self.gpus.saturating_add(other.gpus),
        }
    }

    /// What is left without `other`.
    #[must_use]
    pub const fn less(self, other: Self) -> Self {
        Self {
            nodes: self.nodes.saturating_sub(other.nodes),
            cpu_millis: self.cpu_millis.saturating_sub(other.cpu_millis),
            memory_mib: self.memory_mib.saturating_sub(other.memory_mib),
            gpus: self.gpus.saturating_sub(other.gpus),
        }
    }

    /// So many of them.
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

/// What a provider is declared to have; what is not declared is not there, but for nodes, which then are unbounded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Nodes at most.
    pub nodes: Option<u64>,
    /// Thousandths of a processor.
    pub cpu_millis: Option<u64>,
    /// Mebibytes.
    pub memory_mib: Option<u64>,
    /// Graphics processors.
    pub gpus: Option<u64>,
}

impl Capacity {
    /// How much of `resource` there is.
    pub fn get(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Nodes => self.nodes.unwrap_or(u64::MAX),
            Resource::Cpus => self.cpu_millis.unwrap_or(0),
            Resource::Memory => self.memory_mib.unwrap_or(0),
            Resource::Gpus => self.gpus.unwrap_or(0),
        }
    }

    /// The first resource of which `used` and `asked` together are more than there is.
    pub fn lacks(&self, used: &Demand, asked: &Demand) -> Option<Resource> {
        Resource::ALL.into_iter().find(|resource| {
            let wanted = asked.get(*resource);
            wanted > 0 && used.get(*resource).saturating_add(wanted) > self.get(*resource)
        })
    }
}

/// The evidence on which a lease was admitted; bound into its intent (R97).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// What the provider was declared to have.
    pub capacity: Capacity,
    /// What was taken, this one included.
    pub used: Demand,
    /// The digest of both, with provider and demand.
    pub digest: IdempotencyKey,
    /// Until when it counts.
    pub until: Timestamp,
}
