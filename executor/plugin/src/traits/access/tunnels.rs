//! Tunnels between the driver's machine and nodes that cannot reach its ports.

use std::{net::SocketAddr, time::Instant};

use reconciler_model::{
    effect::{EffectFailure, NodeRequest},
    observed::LeaseFacts,
    redact::Redacted,
};

use crate::traits::{BoxFuture, NodeRef};

/// An HTTP or TCP probe that failed.
#[derive(Clone, Copy, Debug)]
pub struct FailedProbe<'a> {
    /// The attempt and its spec.
    pub request: &'a NodeRequest,
    /// Its lease.
    pub lease: &'a LeaseFacts,
    /// When the probe began.
    pub began: Instant,
    /// True if it got no answer of any kind.
    pub timed_out: bool,
    #[doc(hidden)]
    pub non_exhaustive: (),
}

/// The tunnels of a provider. For traffic to a node, its endpoint names the local end of a tunnel.
pub trait Tunnels: Send + Sync {
    /// Returns the address at which a node reaches `target`, an address of this machine.
    ///
    /// The same arguments give the same address, which works until the lease is destroyed. `lease`
    /// is `None` before it is created.
    fn route<'a>(
        &'a self,
        request: &'a NodeRequest,
        lease: Option<&'a LeaseFacts>,
        target: SocketAddr,
    ) -> BoxFuture<'a, Result<SocketAddr, EffectFailure>>;

    /// Checks that the way to the node was open during a probe. An error makes the probe's result
    /// unknown, so that a broken connection never restarts a node.
    fn check<'a>(&'a self, probe: FailedProbe<'a>) -> BoxFuture<'a, Result<(), Redacted>>;

    /// Makes the journaled endpoint of a node work on a standby's machine, unless it does. The
    /// tunnels from the node stay with the leader.
    fn reach<'a>(&'a self, _node: &'a NodeRef) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async { Err(Redacted::new("its provider opens tunnels only for the leader")) })
    }

    /// Undoes [`reach`](Self::reach) for a node that is gone.
    fn release<'a>(&'a self, _node: &'a NodeRef) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }
}
