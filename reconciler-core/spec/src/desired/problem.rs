//! The problems that a person should know about. The journal has those that were reported.
#![allow(missing_docs, reason = "internal")]

use alloc::string::String;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    id::{GroupId, RevisionDigest},
    redact::Redacted,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    HostUnreachable,
    ServiceDown,
    GatewayDown,
    ForwardingRefused,
    DiskFull,
    JournalUnwritable,
    ScheduleStuck,
    BackupFailed,
    StandbyMissing,
    OutputsAtRisk,
    ReleaseFailing,
    NodeExposed,
    HostReturned,
    ServiceCrashing,
    EtcdMemberDown,
    TunnelDown,
    MachineIdle,
    ResourceIncomplete,
    VolumeReverted,
    /// A kind of a later version.
    #[serde(other)]
    Other,
}

impl ProblemKind {
    pub const ALL: [Self; 19] = [
        Self::HostUnreachable,
        Self::ServiceDown,
        Self::GatewayDown,
        Self::ForwardingRefused,
        Self::DiskFull,
        Self::JournalUnwritable,
        Self::ScheduleStuck,
        Self::BackupFailed,
        Self::StandbyMissing,
        Self::OutputsAtRisk,
        Self::ReleaseFailing,
        Self::NodeExposed,
        Self::HostReturned,
        Self::ServiceCrashing,
        Self::EtcdMemberDown,
        Self::TunnelDown,
        Self::MachineIdle,
        Self::ResourceIncomplete,
        Self::VolumeReverted,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::HostUnreachable => "host-unreachable",
            Self::ServiceDown => "service-down",
            Self::GatewayDown => "gateway-down",
            Self::ForwardingRefused => "forwarding-refused",
            Self::DiskFull => "disk-full",
            Self::JournalUnwritable => "journal-unwritable",
            Self::ScheduleStuck => "schedule-stuck",
            Self::BackupFailed => "backup-failed",
            Self::StandbyMissing => "standby-missing",
            Self::OutputsAtRisk => "outputs-at-risk",
            Self::ReleaseFailing => "release-failing",
            Self::NodeExposed => "node-exposed",
            Self::HostReturned => "host-returned",
            Self::ServiceCrashing => "service-crashing",
            Self::EtcdMemberDown => "etcd-member-down",
            Self::TunnelDown => "tunnel-down",
            Self::MachineIdle => "machine-idle",
            Self::ResourceIncomplete => "resource-incomplete",
            Self::VolumeReverted => "volume-reverted",
            Self::Other => "other",
        }
    }

    /// The words that follow the subject.
    pub const fn predicate(self) -> &'static str {
        match self {
            Self::HostUnreachable => "is unreachable",
            Self::ServiceDown => "has no ready node",
            Self::GatewayDown => "does not serve",
            Self::ForwardingRefused => "refuses SSH forwarding",
            Self::DiskFull => "has a disk that is nearly full",
            Self::JournalUnwritable => "cannot be written",
            Self::ScheduleStuck => "is not running on schedule",
            Self::BackupFailed => "has failed",
            Self::StandbyMissing => "lacks a standby",
            Self::OutputsAtRisk => "may lose its progress",
            Self::ReleaseFailing => "has been failing since its update",
            Self::NodeExposed => "can be reached around its TLS or login",
            Self::HostReturned => "is back",
            Self::ServiceCrashing => "keeps crashing",
            Self::EtcdMemberDown => "does not answer",
            Self::TunnelDown => "has a broken tunnel or relay",
            Self::MachineIdle => "pays for an idle machine",
            Self::ResourceIncomplete => "is incomplete",
            Self::VolumeReverted => "has gone back to an earlier state",
            Self::Other => "has a problem",
        }
    }
}

/// A condition that lasts until its cause ends. Its kind and its subject identify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    pub kind: ProblemKind,
    /// Only names and fixed words, such as `host web1`.
    pub subject: String,
    pub group: Option<GroupId>,
    /// The cause, and the remedy if there is one.
    pub message: Redacted,
    /// The revision that fails, while it is the group's. The problem outlasts it until a successor has served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_revision: Option<RevisionDigest>,
}

impl Problem {
    pub fn is_same(&self, other: &Self) -> bool {
        self.kind == other.kind && self.subject == other.subject
    }

    pub fn headline(&self) -> String {
        alloc::format!("{} {}", self.subject, self.kind.predicate())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.headline(), self.message)
    }
}
