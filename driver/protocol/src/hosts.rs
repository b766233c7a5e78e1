//! The state of a host, and the changes to it, in serializable form.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{LogicalNodeId, ProviderName},
    observed::Outage,
    reconcile::Rule,
};
use serde::{Deserialize, Serialize};

use crate::{NodeView, ProviderView};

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

/// Follows a host's name in a line of [`ProviderView::trouble`].
pub const UNREACHABLE_SINCE: &str = " is unreachable since ";
/// Ends the reason that a provider cannot be listed, if its nodes are on another driver's machine.
pub const ON_OTHER_MACHINE: &str = "; they are not supervised until the driver there leads again";

impl ProviderView {
    /// The lines of its `trouble` that are about an unreachable host: `host NAME is unreachable
    /// since TIME: ERROR`.
    pub fn unreachable_hosts(&self) -> impl Iterator<Item = &str> {
        let lines = self.trouble.iter().flat_map(|trouble| trouble.lines());
        lines.filter(|line| line.starts_with("host ") && line.contains(UNREACHABLE_SINCE))
    }
}

impl NodeView {
    /// True if the node waits for an unreachable host.
    pub fn is_unreachable(&self) -> bool {
        let awaited = self.reason.split_once("waiting for ");
        awaited.is_some_and(|(_, what)| what.starts_with(Rule::UNREACHABLE_HOST))
    }
}
