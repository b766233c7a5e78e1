//! Describes a drift: its kind, its severity, and whether the driver or an operator repairs it.

use alloc::{format, string::String};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::detail::{self, Value};
use crate::{
    hold::Hold,
    id::{GroupId, LogicalNodeId, ProviderName},
};

/// The kind of a drift. Lists are sorted in this order, and the names are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DriftKind {
    /// A provider could not be listed, so the state of its nodes is unknown.
    Unobserved,
    /// A provider returned a partial listing.
    PartlyObserved,
    /// Too many nodes went missing from a listing at once to trust it.
    Implausible,
    /// Too many nodes of a group appear unhealthy at once to replace them safely.
    MassUnhealthy,
    /// A group has more or fewer nodes than declared.
    Replicas,
    /// A desired slot has no node.
    Missing,
    /// A known node is missing from a listing.
    ReportedMissing,
    /// A node exists that is no longer desired.
    Unwanted,
    /// A resource of this run has no record.
    Unmanaged,
    /// Two leases have the same attempt id.
    DuplicateIdentity,
    /// The record of a slot is inconsistent.
    UnknownState,
    /// A resource carries the fence of a newer driver.
    Fence,
    /// The outcome of an effect is unknown.
    OutcomeUnknown,
    /// A lease has no running workload.
    Created,
    /// A workload exited.
    Exited,
    /// An attempt failed in another way.
    Failed,
    /// A probe is failing, or an unconfirmed report says that the workload exited.
    Unhealthy,
    /// A declared probe has no verdict yet, or cannot be run.
    HealthUnknown,
    /// The image differs.
    Image,
    /// The ports differ.
    Ports,
    /// The mounts differ.
    Mounts,
    /// Another part of the spec differs.
    Revision,
    /// The policy or the run state differs.
    Policy,
}

/// The severity of a drift.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// For information only.
    Info,
    /// The state is not as declared.
    Warning,
    /// Something is broken.
    Error,
    /// The drift must be resolved before anything is planned.
    Blocker,
}

/// How a drift gets repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Repair {
    /// The driver repairs it automatically.
    Driver,
    /// An operator must repair it. The driver leaves it alone and continues with the rest.
    Person,
    /// An operator must repair it, and plans that affect its group are refused until then.
    Refused,
}

/// The object that has drifted. Providers sort first, then groups, then slots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DriftSubject {
    /// A provider.
    Provider(ProviderName),
    /// A whole group.
    Group(GroupId),
    /// One slot.
    Slot(LogicalNodeId),
}

/// One difference between the desired and the observed state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The object that has drifted.
    pub subject: DriftSubject,
    /// The kind of difference.
    pub kind: DriftKind,
    /// How serious it is.
    pub severity: Severity,
    /// How it gets repaired.
    pub repair: Repair,
    /// The desired value.
    pub expected: String,
    /// The observed value.
    pub found: String,
    /// An explanation for the user.
    pub reason: &'static str,
    /// Whether the drift comes from a hold, which can be released.
    is_held: bool,
    detail: String,
}

impl DriftKind {
    /// Every kind, in order.
    pub const ALL: [Self; 23] = [
        Self::Unobserved,
        Self::PartlyObserved,
        Self::Implausible,
        Self::MassUnhealthy,
        Self::Replicas,
        Self::Missing,
        Self::ReportedMissing,
        Self::Unwanted,
        Self::Unmanaged,
        Self::DuplicateIdentity,
        Self::UnknownState,
        Self::Fence,
        Self::OutcomeUnknown,
        Self::Created,
        Self::Exited,
        Self::Failed,
        Self::Unhealthy,
        Self::HealthUnknown,
        Self::Image,
        Self::Ports,
        Self::Mounts,
        Self::Revision,
        Self::Policy,
    ];

    /// The stable name of the kind.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unobserved => "unobserved",
            Self::PartlyObserved => "partly-observed",
            Self::Implausible => "implausible",
            Self::MassUnhealthy => "mass-unhealthy",
            Self::Replicas => "replicas",
            Self::Missing => "missing",
            Self::ReportedMissing => "reported-missing",
            Self::Unwanted => "unwanted",
            Self::Unmanaged => "unmanaged",
            Self::DuplicateIdentity => "duplicate-identity",
            Self::UnknownState => "unknown-state",
            Self::Fence => "fence",
            Self::OutcomeUnknown => "outcome-unknown",
            Self::Created => "created",
            Self::Exited => "exited",
            Self::Failed => "failed",
            Self::Unhealthy => "unhealthy",
            Self::HealthUnknown => "health-unknown",
            Self::Image => "image",
            Self::Ports => "ports",
            Self::Mounts => "mounts",
            Self::Revision => "revision",
            Self::Policy => "policy",
        }
    }

    /// The default severity of this kind.
    pub const fn severity(self) -> Severity {
        match self {
            Self::Replicas | Self::Unwanted | Self::HealthUnknown | Self::Policy => Severity::Info,
            Self::Unobserved
            | Self::PartlyObserved
            | Self::Missing
            | Self::ReportedMissing
            | Self::Unmanaged
            | Self::UnknownState
            | Self::OutcomeUnknown
            | Self::Created
            | Self::Exited
            | Self::Unhealthy
            | Self::Image
            | Self::Ports
            | Self::Mounts
            | Self::Revision => Severity::Warning,
            Self::Implausible | Self::MassUnhealthy | Self::Failed => Severity::Error,
            Self::DuplicateIdentity | Self::Fence => Severity::Blocker,
        }
    }

    /// How this kind gets repaired, unless a hold requires an operator.
    pub const fn repair(self) -> Repair {
        match self {
            Self::DuplicateIdentity | Self::UnknownState | Self::Fence => Repair::Refused,
            Self::Unobserved
            | Self::PartlyObserved
            | Self::Implausible
            | Self::MassUnhealthy
            | Self::Mounts
            | Self::Unmanaged => Repair::Person,
            Self::Replicas
            | Self::Missing
            | Self::ReportedMissing
            | Self::Unwanted
            | Self::OutcomeUnknown
            | Self::Created
            | Self::Exited
            | Self::Failed
            | Self::Unhealthy
            | Self::HealthUnknown
            | Self::Image
            | Self::Ports
            | Self::Revision
            | Self::Policy => Repair::Driver,
        }
    }
}

impl Severity {
    /// The stable name of the severity.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
            Self::Blocker => "blocker",
        }
    }
}

impl Drift {
    pub(super) fn new(
        subject: DriftSubject,
        kind: DriftKind,
        (expected, found): (impl Into<Value>, impl Into<Value>),
        reason: &'static str,
    ) -> Self {
        let (severity, repair) = (kind.severity(), kind.repair());
        let (expected, found) = (expected.into(), found.into());
        let detail = detail::format(&expected, &found);
        let (expected, found) = (expected.text, found.text);
        Self { subject, kind, severity, repair, expected, found, reason, is_held: false, detail }
    }

    /// Marks the drift as coming from a hold.
    pub(super) fn of_hold(mut self) -> Self {
        self.is_held = true;
        self
    }

    /// Marks the drift as blocked by a hold, so that an operator must repair it.
    pub(super) fn held(mut self) -> Self {
        self.severity = self.severity.max(Severity::Error);
        self.repair = self.repair.max(Repair::Person);
        self.of_hold()
    }

    /// The desired and observed values in the stable form `desired=…;observed=…`.
    pub fn detail(&self) -> String {
        self.detail.clone()
    }

    /// The command that an operator should run next, if the driver cannot repair the drift.
    pub fn way_out(&self) -> Option<String> {
        let subject = &self.subject;
        match (self.repair, &self.subject) {
            (Repair::Driver, _) | (_, DriftSubject::Provider(_)) => None,
            (_, DriftSubject::Slot(_)) if self.kind == DriftKind::Unmanaged => {
                Some(String::from("levelhead orphans list"))
            }
            // An operator must choose, at the provider, which of the two leases to keep.
            (_, DriftSubject::Slot(_)) if self.kind == DriftKind::DuplicateIdentity => {
                Some(format!("levelhead explain {subject}"))
            }
            (_, DriftSubject::Group(_) | DriftSubject::Slot(_)) if self.is_held => {
                Some(Hold::way_out(&format!("{subject}")))
            }
            (_, DriftSubject::Group(_) | DriftSubject::Slot(_)) => {
                Some(String::from("levelhead status"))
            }
        }
    }
}

impl fmt::Display for DriftSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Provider(name) => name.fmt(f),
            Self::Group(group) => group.fmt(f),
            Self::Slot(slot) => slot.fmt(f),
        }
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { subject, kind, expected, found, reason, .. } = self;
        write!(f, "{subject}: {}: {reason} (expected {expected}; found {found})", kind.as_str())
    }
}
