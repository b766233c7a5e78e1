//! The kinds of drift, their severity, and whether the driver or an operator repairs them.

use serde::{Deserialize, Serialize};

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
