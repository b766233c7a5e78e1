//! The machine that a provider has rented for one node.
#![allow(missing_docs, reason = "internal")]

use std::time::Duration;

use reconciler_model::{observed::Endpoint, redact::Redacted};

use super::NodeRef;
use crate::{BoxFuture, permit::Permit};

/// The limit that a machine enforces on itself.
#[derive(Clone, Copy, Debug)]
pub struct MachineLimit {
    /// The time that is left. It is no date, because the machine's clock may be wrong.
    pub left: Option<Duration>,
    /// True if the machine then stops. Otherwise it destroys itself.
    pub keeps_disk: bool,
    pub is_job: bool,
}

/// All calls can be repeated.
pub trait RentedMachines: Send + Sync {
    /// Starts a stopped machine and waits for it. If it had stopped itself, returns how long ago.
    fn start<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
    ) -> BoxFuture<'a, Result<Option<Duration>, Redacted>>;

    /// Stops a machine, which keeps its disk.
    fn stop<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
    ) -> BoxFuture<'a, Result<(), Redacted>>;

    /// Gives a machine its limit, which also shows it that a driver runs. Returns the time after
    /// which to repeat that, or `None` if the machine cannot end itself.
    fn limit<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
        limit: MachineLimit,
    ) -> BoxFuture<'a, Result<Option<Duration>, Redacted>>;

    /// Makes the machine of `node` that of its attempt, in place of the one that has had it. Only a
    /// lease with the entry `REUSABLE` is passed on.
    #[doc(hidden)]
    fn claim<'a>(
        &'a self,
        _permit: &'a Permit,
        _node: &'a NodeRef,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async { Err(Redacted::new("its provider cannot reuse machines")) })
    }

    /// True if a person's command, such as a shell or a forward, runs on the machine.
    #[doc(hidden)]
    fn has_commands<'a>(&'a self, _node: &'a NodeRef) -> BoxFuture<'a, Result<bool, Redacted>> {
        Box::pin(async { Ok(false) })
    }

    /// The address and the ports at which the other nodes of a group with `together` reach `node`.
    fn peer_endpoint(&self, _node: &NodeRef) -> Option<Endpoint> {
        None
    }
}
