//! The owner of a run: the driver process that writes its journal.

use reconciler_core::{
    id::{Fence, RunName, Uuid},
    ownership::ControllerId,
    time::Timestamp,
};

/// Who wants to own the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerClaim {
    /// The run.
    pub run: Uuid,
    /// Its name.
    pub name: RunName,
    /// The process.
    pub pid: u32,
    /// When the process started to drive.
    pub started: Timestamp,
    /// The host.
    pub host: String,
    /// The machine, by a name that stays over its starts; empty if nobody knows. A lock that is free here proves
    /// the end of whoever had it here, and of nobody elsewhere.
    pub machine: String,
}

impl OwnerClaim {
    /// The name under which it holds leases.
    pub fn controller(&self) -> ControllerId {
        ControllerId::of_process(self.pid, &self.host)
    }
}

/// Who owned the run last, or owns it now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerRecord {
    /// The run.
    pub run: Uuid,
    /// Its name.
    pub name: RunName,
    /// The process.
    pub pid: u32,
    /// When the process started to drive.
    pub started: Timestamp,
    /// The host.
    pub host: String,
    /// Its fence.
    pub fence: Fence,
}
