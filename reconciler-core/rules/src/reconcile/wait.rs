//! The things outside a node that it can wait for.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    sync::Arc,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{
    explain::reason::Rule,
    node::{job::JobWait, traffic::TrafficWait},
};
use crate::{
    cost::gate::MoneyWait,
    desired::{Claim, Disruption, Disruptions, Location, PortSpec},
    id::{LogicalNodeId, ResourceId},
    maintenance::Schedule,
    observed::{AttemptSide, Unsettled},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// Something outside a node that keeps it from taking its next step.
///
/// [`decide`](super::decide) reports one for each attempt that waits. It displays as the words that
/// follow "waiting for". As a [`Rule`], every wait is `Rule::Retry { tries: 0, .. }`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Wait {
    /// The node's host is unreachable.
    Host(HostWait),
    /// No location can take the node.
    Place(PlaceWait),
    /// Another node has a fixed port that this one needs.
    Port {
        /// The port.
        port: PortSpec,
        /// The node that has it.
        holder: LogicalNodeId,
    },
    /// Another node has a single-writer volume or a fixed address that this one needs.
    Claim {
        /// The volume or address.
        claim: Claim,
        /// The node that has it.
        holder: LogicalNodeId,
    },
    /// A volume, network or service of the node is not ready.
    Resource {
        /// The resource.
        id: ResourceId,
        /// False if it is neither declared nor recorded, so that it will not become ready.
        is_known: bool,
    },
    /// The node waits for its peers, its outputs or its stopped machine.
    #[doc(hidden)]
    Job(JobWait),
    /// The node is not stopped, because visitors have no other.
    #[doc(hidden)]
    Traffic(TrafficWait),
    /// The node is not stopped, because the driver lacks the code of its successor.
    #[doc(hidden)]
    Code,
    /// The operation was resumed at a checkpoint that requires an inspection first.
    #[doc(hidden)]
    Inspection(Unsettled),
    /// The cost budget has no room for the node's lease.
    Money(MoneyWait),
    /// The run has used up its restart budget.
    RestartBudget {
        /// The most restarts within `window`.
        attempts: u32,
        /// How long a restart counts.
        window: Millis,
    },
    /// The image of the node has not passed the supply check yet.
    SupplyCheck,
    /// The change is deferred until a maintenance window opens.
    MaintenanceWindow {
        /// The kinds of change that the window must allow.
        kinds: Disruptions,
    },
}

/// A wait for an unreachable host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HostWait {
    /// The host's name at its provider.
    pub host: String,
    /// The start of the outage.
    pub since: Timestamp,
    /// The reason that the node is not replaced on another host.
    pub because: HostNeed,
}

/// The reason that a node stays with its unreachable host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HostNeed {
    /// The node may still run there, and nothing allows a second copy.
    MayRun,
    /// The host has the node's data.
    Data,
    /// The provider's `replace_after` is not over yet.
    ReplaceAfter,
    /// No other host can take the node.
    NoOtherHost,
    /// An earlier attempt on that host must be stopped first.
    OldCopy,
}

/// A wait for a location.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlaceWait {
    /// Every candidate is rejected. The text, for display only, names the first few and why.
    NoFit(Redacted),
    /// The node's location has room once the nodes that leave it are gone.
    Crowded(Location),
}

/// The kind of a [`Wait`], as it appears in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WaitCode {
    /// See [`Wait::Host`].
    Host,
    /// See [`Wait::Place`].
    Place,
    /// See [`Wait::Port`].
    Port,
    /// See [`Wait::Claim`].
    Claim,
    /// See [`Wait::Resource`].
    Resource,
    /// See [`Wait::Money`].
    Money,
    /// See [`Wait::RestartBudget`].
    RestartBudget,
    /// See [`Wait::SupplyCheck`].
    SupplyCheck,
    /// See [`Wait::MaintenanceWindow`].
    MaintenanceWindow,
    /// A wait for peers, for outputs or for a stopped machine.
    Job,
    /// A wait for a gateway, or for the group that takes over.
    Traffic,
    /// A wait for code that the driver lacks.
    Code,
    /// A wait for the inspection that a resumed operation begins with.
    Inspection,
    /// A code from a later version.
    #[serde(other)]
    Unknown,
}

impl Wait {
    /// The kind of this wait.
    pub const fn code(&self) -> WaitCode {
        match self {
            Self::Host(_) => WaitCode::Host,
            Self::Place(_) => WaitCode::Place,
            Self::Port { .. } => WaitCode::Port,
            Self::Claim { .. } => WaitCode::Claim,
            Self::Resource { .. } => WaitCode::Resource,
            Self::Money(_) => WaitCode::Money,
            Self::Job(_) => WaitCode::Job,
            Self::Traffic(_) => WaitCode::Traffic,
            Self::Code => WaitCode::Code,
            Self::Inspection(_) => WaitCode::Inspection,
            Self::RestartBudget { .. } => WaitCode::RestartBudget,
            Self::SupplyCheck => WaitCode::SupplyCheck,
            Self::MaintenanceWindow { .. } => WaitCode::MaintenanceWindow,
        }
    }

    /// True if the wait ends without an operator and without a step of another node.
    pub const fn ends_by_itself(&self) -> bool {
        match self {
            Self::Host(wait) => matches!(wait.because, HostNeed::ReplaceAfter),
            Self::Inspection(unsettled) => !unsettled.needs_person,
            Self::Job(wait) => wait.ends_by_itself(),
            Self::Traffic(wait) => matches!(wait, TrafficWait::Table(_)),
            Self::RestartBudget { .. } | Self::SupplyCheck | Self::MaintenanceWindow { .. } => true,
            Self::Place(_)
            | Self::Port { .. }
            | Self::Claim { .. }
            | Self::Resource { .. }
            | Self::Code
            | Self::Money(_) => false,
        }
    }

    /// The wait for `claim`, which `holder` has.
    pub(crate) fn for_claim(claim: Claim, holder: LogicalNodeId) -> Self {
        if let Claim::Port(port) = claim {
            Self::Port { port, holder }
        } else {
            Self::Claim { claim, holder }
        }
    }
}

impl From<&Wait> for Rule {
    fn from(wait: &Wait) -> Self {
        // Many nodes share one such text, and it is redacted already.
        let message = if let Wait::Place(PlaceWait::NoFit(what)) = wait {
            what.clone()
        } else {
            Redacted::new(&wait.to_string())
        };
        Self::Retry { tries: 0, message }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(wait) => write!(f, "unreachable host {}{}", wait.host, wait.because),
            Self::Place(PlaceWait::NoFit(what)) => what.fmt(f),
            Self::Place(PlaceWait::Crowded(here)) => write!(f, "other nodes to leave {here}"),
            Self::Port { port, holder } => write!(f, "{}, which {holder} has", port.describe()),
            Self::Claim { claim, holder } => write!(f, "{}, which {holder} has", claim.describe()),
            Self::Resource { id, is_known: true } => id.fmt(f),
            Self::Resource { id, is_known: false } => write!(f, "{id}, which is not declared"),
            Self::Money(wait) => wait.fmt(f),
            Self::Job(wait) => wait.fmt(f),
            Self::Traffic(wait) => wait.fmt(f),
            Self::Code => f.write_str(
                "the code of its successor, which the driver lacks; `levelhead up` sends it",
            ),
            Self::RestartBudget { attempts, window } => {
                write!(f, "the restart budget of {attempts} per {window}")
            }
            Self::Inspection(Unsettled { slot, needs_person: false, .. }) => {
                write!(f, "an inspection of {slot}, before its operation is resumed")
            }
            Self::Inspection(Unsettled { slot, operation, needs_person: true }) => write!(
                f,
                "an inspection of {slot}, which keeps failing; \
                 `levelhead recovery resume {operation}` goes on without it"
            ),
            Self::SupplyCheck => f.write_str("the supply check of its image"),
            Self::MaintenanceWindow { kinds } => {
                write!(f, "a maintenance window that allows {}", Disruption::list(kinds))
            }
        }
    }
}

/// Displays as the remark that follows the name of the host.
impl fmt::Display for HostNeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MayRun => "",
            Self::Data => ", which has its data",
            Self::ReplaceAfter => ", until replace_after is over",
            Self::NoOtherHost => "; no other host can take the node",
            Self::OldCopy => ", to stop its old copy there",
        })
    }
}

impl WaitCode {
    /// The code as it appears in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Host => "host",
            Self::Place => "place",
            Self::Port => "port",
            Self::Claim => "claim",
            Self::Resource => "resource",
            Self::Money => "money",
            Self::Job => "job",
            Self::Traffic => "traffic",
            Self::Code => "code",
            Self::Inspection => "inspection",
            Self::RestartBudget => "restart-budget",
            Self::SupplyCheck => "supply-check",
            Self::MaintenanceWindow => "maintenance-window",
            Self::Unknown => "unknown",
        }
    }
}

/// The rule that blocks a step, and the wait that it was made from, if any. It is cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    pub(crate) rule: Rule,
    pub(crate) wait: Option<Arc<Wait>>,
}

impl From<Rule> for Obstacle {
    fn from(rule: Rule) -> Self {
        Self { rule, wait: None }
    }
}

impl From<Wait> for Obstacle {
    fn from(wait: Wait) -> Self {
        Self { rule: Rule::from(&wait), wait: Some(Arc::new(wait)) }
    }
}

/// The waits of one pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waits(BTreeMap<(LogicalNodeId, AttemptSide), Obstacle>);

impl Waits {
    /// The wait of the attempt on `side` of `slot`, if it has one.
    pub fn of(&self, slot: &LogicalNodeId, side: AttemptSide) -> Option<&Wait> {
        self.get(slot, side)?.wait.as_deref()
    }

    /// The wait that `rule` was made from, for a rule that is reported for either attempt of `slot`.
    pub fn behind(&self, slot: &LogicalNodeId, rule: &Rule) -> Option<&Wait> {
        let sides = [AttemptSide::Present, AttemptSide::Second].into_iter();
        let mut obstacles = sides.filter_map(|side| self.get(slot, side));
        obstacles.find(|obstacle| obstacle.rule == *rule)?.wait.as_deref()
    }

    /// Every waiting attempt, in slot order.
    pub fn iter(&self) -> impl Iterator<Item = (&LogicalNodeId, AttemptSide, &Wait)> {
        let all = self.0.iter();
        all.filter_map(|((slot, side), obstacle)| Some((slot, *side, obstacle.wait.as_deref()?)))
    }

    pub(crate) fn insert(&mut self, slot: LogicalNodeId, side: AttemptSide, obstacle: Obstacle) {
        self.0.insert((slot, side), obstacle);
    }

    fn get(&self, slot: &LogicalNodeId, side: AttemptSide) -> Option<&Obstacle> {
        if self.0.is_empty() { None } else { self.0.get(&(slot.clone(), side)) }
    }
}

impl Schedule<'_> {
    /// The wait of a change of `kinds`, unless the windows allow it now.
    pub fn wait_of(&self, kinds: &Disruptions) -> Option<Wait> {
        (!self.allows_now(kinds)).then(|| Wait::MaintenanceWindow { kinds: kinds.clone() })
    }
}
