//! The state of a host, and the changes to it, in serializable form.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{LogicalNodeId, ProviderName},
    observed::Outage,
};
use serde::{Deserialize, Serialize};

/// A change to a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostAction {
    /// Places no new nodes on it.
    Cordon,
    /// Places nodes on it again, and ends a drain.
    Uncordon,
    /// Cordons it, and moves its nodes to other hosts.
    Drain,
    /// Drops every record of an unreachable host's nodes, and replaces them.
    Forget,
}

/// Whether nodes are placed on a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HostPlacement {
    /// It takes new nodes.
    Open,
    /// It keeps its nodes, and takes no new ones.
    Cordoned,
    /// Its nodes are being moved.
    Draining,
    /// Its nodes have been moved.
    Drained,
}

impl HostPlacement {
    /// The name, as in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Cordoned => "cordoned",
            Self::Draining => "draining",
            Self::Drained => "drained",
        }
    }
}

/// The state of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostView {
    /// The host's name.
    pub name: String,
    /// The provider that declares it.
    pub provider: ProviderName,
    /// Since when and why it cannot be reached, if it cannot.
    pub unreachable: Option<Outage>,
    /// Whether nodes are placed on it.
    pub placement: HostPlacement,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The slots that have a node on it.
    pub nodes: Vec<LogicalNodeId>,
    /// The slots that have an old copy on it, which is stopped when the host returns.
    pub old_copies: Vec<LogicalNodeId>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}
