//! Holds: a hold stops a slot or group until an operator or an observation resolves its cause.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use crate::{redact::Redacted, time::Timestamp};

/// The reason for a hold. The names are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum HoldCode {
    /// A slot reached its limit of consecutive failures.
    #[serde(rename = "restart.crash-loop")]
    CrashLoop,
    /// A provider refused a request, and a retry cannot help (bad argument, bad credentials).
    #[serde(rename = "effect.refused")]
    Refused,
    /// On a group: too many nodes went missing from a listing at once to trust it.
    ///
    /// On a slot: three inspections did not resolve an ambiguous effect.
    #[serde(rename = "observation.implausible")]
    Implausible,
    /// A stored record is inconsistent, or this version cannot read it.
    #[serde(rename = "record.unrecognised")]
    Unrecognised,
    /// A resource of this run carries the fence of a newer driver.
    #[serde(rename = "fence.newer")]
    NewerFence,
    /// Two leases have the id of the slot's attempt.
    #[serde(rename = "identity.duplicate")]
    DuplicateIdentity,
    /// Too many nodes of a group appear unhealthy at once, without proof, to replace them safely.
    #[serde(rename = "health.mass")]
    MassUnhealthy,
    /// A provider refuses to stop or destroy an attempt, or has failed to three times in a row.
    #[serde(rename = "cleanup.refused")]
    CleanupRefused,
    /// The workload of a job is gone, and its exit status is unknown.
    #[serde(rename = "job.exit-unknown")]
    ExitUnknown,
    /// An update failed and is not being rolled back.
    #[serde(rename = "update.stalled")]
    UpdateStalled,
    /// A hook was started, and its outcome is unknown.
    #[serde(rename = "hook.unknown")]
    HookUnknown,
    /// An update failed after a hook had completed, whose effects cannot be rolled back.
    #[serde(rename = "rollback.irreversible-hook")]
    IrreversibleHook,
    /// The previous revision is not healthy after a rollback.
    #[serde(rename = "rollback.restored-health-failed")]
    RestoredHealthFailed,
    /// An operation in the journal is unreadable or inconsistent.
    #[serde(rename = "rollback.planning-incomplete")]
    PlanningIncomplete,
    /// An operation was handed over for a rollback that has not happened yet.
    #[serde(rename = "rollback.handed-over")]
    HandedOver,
}

impl HoldCode {
    /// Every code.
    pub const ALL: [Self; 15] = [
        Self::CrashLoop,
        Self::Refused,
        Self::Implausible,
        Self::Unrecognised,
        Self::NewerFence,
        Self::DuplicateIdentity,
        Self::MassUnhealthy,
        Self::CleanupRefused,
        Self::ExitUnknown,
        Self::UpdateStalled,
        Self::HookUnknown,
        Self::IrreversibleHook,
        Self::RestoredHealthFailed,
        Self::PlanningIncomplete,
        Self::HandedOver,
    ];

    /// The stable name of the code.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::CrashLoop => "restart.crash-loop",
            Self::Refused => "effect.refused",
            Self::Implausible => "observation.implausible",
            Self::Unrecognised => "record.unrecognised",
            Self::NewerFence => "fence.newer",
            Self::DuplicateIdentity => "identity.duplicate",
            Self::MassUnhealthy => "health.mass",
            Self::CleanupRefused => "cleanup.refused",
            Self::ExitUnknown => "job.exit-unknown",
            Self::UpdateStalled => "update.stalled",
            Self::HookUnknown => "hook.unknown",
            Self::IrreversibleHook => "rollback.irreversible-hook",
            Self::RestoredHealthFailed => "rollback.restored-health-failed",
            Self::PlanningIncomplete => "rollback.planning-incomplete",
            Self::HandedOver => "rollback.handed-over",
        }
    }

    /// Whether a slot is held because its owner or its history is uncertain.
    pub const fn is_doubt(self) -> bool {
        match self {
            Self::Unrecognised
            | Self::NewerFence
            | Self::DuplicateIdentity
            | Self::HookUnknown
            | Self::ExitUnknown => true,
            Self::CrashLoop
            | Self::Refused
            | Self::Implausible
            | Self::MassUnhealthy
            | Self::CleanupRefused
            | Self::UpdateStalled
            | Self::IrreversibleHook
            | Self::RestoredHealthFailed
            | Self::PlanningIncomplete
            | Self::HandedOver => false,
        }
    }

    /// Whether a group is held because its update failed. A new or cancelled update ends such a
    /// hold.
    pub const fn is_of_update(self) -> bool {
        matches!(self, Self::UpdateStalled | Self::IrreversibleHook | Self::RestoredHealthFailed)
    }

    /// Whether a group is held because its open operation cannot be read.
    pub const fn is_of_operation(self) -> bool {
        matches!(self, Self::PlanningIncomplete)
    }
}

/// A hold on one slot or group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The reason for the hold.
    pub code: HoldCode,
    /// An explanation for the user.
    pub text: Redacted,
    /// When the hold began.
    pub since: Timestamp,
}

impl Hold {
    /// The command that releases the hold on `subject`, a slot or group.
    ///
    /// It has no confirmation hash, so it inspects the subject again and prints the hash to
    /// confirm.
    pub fn way_out(subject: &str) -> String {
        format!("levelhead release {subject}")
    }
}

/// Whether the hold means that the record cannot be trusted, so that no step may be taken.
#[doc(hidden)]
pub const fn forbids_everything(code: HoldCode) -> bool {
    match code {
        HoldCode::Unrecognised | HoldCode::NewerFence | HoldCode::DuplicateIdentity => true,
        HoldCode::CrashLoop
        | HoldCode::Refused
        | HoldCode::CleanupRefused
        | HoldCode::Implausible
        | HoldCode::MassUnhealthy
        | HoldCode::ExitUnknown
        | HoldCode::UpdateStalled
        | HoldCode::HookUnknown
        | HoldCode::IrreversibleHook
        | HoldCode::RestoredHealthFailed
        | HoldCode::PlanningIncomplete
        | HoldCode::HandedOver => false,
    }
}
