//! The things that a command asks of a cluster directly, since it may have no driver yet.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "internal")]

use std::collections::BTreeSet;

use reconciler_model::{
    desired::ClusterShape,
    effect::ExitStatus,
    id::{Fence, RunName, Uuid},
};
use tokio::sync::mpsc::UnboundedSender;

use super::{AccessError, BoxFuture, ExecIo, TerminalSize};

/// Set for the processes in the driver's Pod. It names the file that keeps the Pod from starting the driver.
pub const DRIVER_STOPPED_FILE: &str = "LEVELHEAD_DRIVER_STOPPED_FILE";

pub type PlatformCall<'a, T> = BoxFuture<'a, Result<T, AccessError>>;

/// The changes that a command may make to the driver's Pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodUse {
    /// Create its disk if there is none, and apply the provider's options.
    Install,
    /// The same, but only where the run has been before.
    Update,
    /// Only start it, if it has a disk.
    Start,
}

#[derive(Clone, Debug, Default)]
pub struct Review {
    pub warnings: Vec<String>,
    /// The architectures of the machines, as images name them.
    pub architectures: BTreeSet<String>,
    /// True if those are only the control plane's.
    pub is_guess: bool,
}

pub trait Platform: Send + Sync {
    /// Finds what the cluster would refuse of `shape`. It changes nothing.
    fn review<'a>(&'a self, shape: &'a ClusterShape) -> PlatformCall<'a, Review>;

    /// Waits until the driver's Pod runs. Returns false if it is not installed.
    fn start_pod<'a>(
        &'a self,
        run: &'a RunName,
        purpose: PodUse,
        notes: UnboundedSender<String>,
    ) -> PlatformCall<'a, bool>;

    /// The UUID that the run last had here. It outlasts the driver's disk, so that a new journal finds the nodes and
    /// volumes.
    fn known_uuid<'a>(&'a self, run: &'a RunName) -> PlatformCall<'a, Option<Uuid>>;

    fn remember_uuid<'a>(&'a self, run: &'a RunName, uuid: Uuid) -> PlatformCall<'a, ()>;

    /// The highest fence under which a node of the run was created, if it has any.
    fn highest_fence(&self, uuid: Uuid) -> PlatformCall<'_, Option<Fence>>;

    /// Removes that Pod unless it has a driver or a command. Returns a description of what stays.
    fn remove_idle_pod<'a>(&'a self, run: &'a RunName) -> PlatformCall<'a, Option<String>>;

    fn exec<'a>(
        &'a self,
        run: &'a RunName,
        argv: &'a [String],
        terminal: Option<TerminalSize>,
        io: ExecIo,
    ) -> PlatformCall<'a, ExitStatus>;
}
