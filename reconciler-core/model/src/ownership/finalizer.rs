//! The two finalizers of a deletion, in order: everything that depends on the lease, then the lease
//! itself.

use serde::{Deserialize, Serialize};

use crate::{hold::HoldCode, observed::NodeRecord, time::Timestamp};

/// Something that must be confirmed gone before an attempt's ownership ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Finalizer {
    /// Sessions and workloads on the lease.
    DependentResources,
    /// The lease itself.
    RuntimeAbsence,
}

impl Finalizer {
    /// Both finalizers, in the order in which they are released.
    pub const ALL: [Self; 2] = [Self::DependentResources, Self::RuntimeAbsence];

    /// The stable name of the finalizer.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::DependentResources => "dependent.resources",
            Self::RuntimeAbsence => "runtime.absence",
        }
    }
}

/// The state of one finalizer.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum FinalizerState {
    /// Nothing is being deleted.
    #[default]
    Active,
    /// The deletion is journaled, but not yet confirmed.
    Releasing,
    /// The resource is confirmed gone.
    Released,
    /// Ownership is in doubt, so the resource is left alone until an operator has checked it.
    Quarantined,
}

impl FinalizerState {
    /// Every state.
    pub const ALL: [Self; 4] = [Self::Active, Self::Releasing, Self::Released, Self::Quarantined];

    /// The stable name of the state.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Releasing => "releasing",
            Self::Released => "released",
            Self::Quarantined => "quarantined",
        }
    }
}

/// Both finalizers of one attempt. The second is never released before the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finalizers {
    dependents: FinalizerState,
    absence: FinalizerState,
}

/// The state of an attempt's resources, according to its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceStatus {
    /// The resources exist, and nothing is being deleted.
    Active,
    /// They are being deleted, and a workload may still run on the lease.
    Ending {
        /// When the deletion began.
        since: Timestamp,
    },
    /// They are being deleted, and nothing runs on the lease any more.
    Idle {
        /// When the deletion began.
        since: Timestamp,
    },
    /// They are confirmed gone.
    Absent,
    /// Their owner cannot be determined.
    Doubtful,
}

/// The state of the resources of one attempt.
///
/// `Absent` is reliable, because the fold drops a lease only with proof that it is gone.
pub fn standing(record: &NodeRecord) -> ResourceStatus {
    let code = record.hold.as_ref().map(|hold| hold.code);
    if matches!(code, Some(HoldCode::NewerFence | HoldCode::DuplicateIdentity)) {
        return ResourceStatus::Doubtful;
    }
    // The lease was never requested, the request definitely failed, or it is confirmed gone.
    if !record.may_own() && !record.is_open() {
        return ResourceStatus::Absent;
    }
    match record.deletion {
        None if record.is_releasing() => ResourceStatus::Idle { since: record.since },
        None => ResourceStatus::Active,
        Some(deletion) if record.may_run() => ResourceStatus::Ending { since: deletion.since },
        Some(deletion) => ResourceStatus::Idle { since: deletion.since },
    }
}

/// Whether the attempt uses capacity at its provider.
pub fn holds(record: &NodeRecord) -> bool {
    standing(record) != ResourceStatus::Absent
}

impl Finalizers {
    /// Rebuilds the finalizers from stored states. Returns `None` for an impossible combination.
    pub fn of_parts(dependents: FinalizerState, absence: FinalizerState) -> Option<Self> {
        use FinalizerState::{Active, Quarantined, Released, Releasing};
        let legal = matches!(
            (dependents, absence),
            (Active, Active)
                | (Releasing | Released, Releasing)
                | (Released, Released)
                | (Quarantined, Quarantined)
        );
        legal.then_some(Self { dependents, absence })
    }

    /// The state of `finalizer`.
    pub const fn of(&self, finalizer: Finalizer) -> FinalizerState {
        match finalizer {
            Finalizer::DependentResources => self.dependents,
            Finalizer::RuntimeAbsence => self.absence,
        }
    }

    /// Whether both are confirmed gone.
    pub const fn are_released(&self) -> bool {
        matches!(self.absence, FinalizerState::Released)
    }

    /// Whether the lease may be destroyed: the deletion is journaled, and nothing depends on the
    /// lease.
    pub const fn allow_destroy(&self) -> bool {
        matches!(self.dependents, FinalizerState::Released)
            && matches!(self.absence, FinalizerState::Releasing)
    }

    /// The finalizers after `status` was observed.
    ///
    /// A deletion is never cancelled. A resource that is confirmed gone stays gone, because attempt
    /// ids are not reused.
    #[must_use]
    pub const fn after(self, status: ResourceStatus) -> Self {
        use FinalizerState::{Quarantined, Released, Releasing};
        match status {
            ResourceStatus::Active => match self.dependents {
                Quarantined => {
                    Self { dependents: FinalizerState::Active, absence: FinalizerState::Active }
                }
                FinalizerState::Active | Releasing | Released => self,
            },
            ResourceStatus::Ending { .. } => match self.absence {
                Released => self,
                FinalizerState::Active | Releasing | Quarantined => {
                    Self { dependents: Releasing, absence: Releasing }
                }
            },
            ResourceStatus::Idle { .. } => match self.absence {
                Released => self,
                FinalizerState::Active | Releasing | Quarantined => {
                    Self { dependents: Released, absence: Releasing }
                }
            },
            ResourceStatus::Absent => Self { dependents: Released, absence: Released },
            ResourceStatus::Doubtful => Self { dependents: Quarantined, absence: Quarantined },
        }
    }
}
