//! The owner of a run: the driver process that writes its journal.

use reconciler_model::{
    id::{Fence, RunName, Uuid},
    ownership::ControllerId,
    time::Timestamp,
};

/// A process's claim to own a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerClaim {
    /// The run.
    pub run: Uuid,
    /// The run's name.
    pub name: RunName,
    /// The process id.
    pub pid: u32,
    /// When the driver started.
    pub started: Timestamp,
    /// The host name.
    pub host: String,
    /// The stable id of the machine. Empty if unknown.
    ///
    /// A free run lock proves that an earlier owner has exited only if that owner was on this
    /// machine.
    pub machine: String,
}

impl OwnerClaim {
    /// The controller id under which this process holds operation leases.
    pub fn controller(&self) -> ControllerId {
        ControllerId::of_process(self.pid, &self.host)
    }
}

/// The current or most recent owner of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerRecord {
    /// The run.
    pub run: Uuid,
    /// The run's name.
    pub name: RunName,
    /// The process id.
    pub pid: u32,
    /// When the driver started.
    pub started: Timestamp,
    /// The host name.
    pub host: String,
    /// The owner's fence.
    pub fence: Fence,
}
