//! Access to the gateways on a provider's hosts, which carry traffic without the driver.

use std::net::SocketAddr;

use reconciler_model::{
    id::Uuid,
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};

use crate::{permit::Permit, traits::BoxFuture};

/// The gateways of a provider's hosts. `site` names a host.
pub trait Gateways: Send + Sync {
    /// Delivers an encoded request that changes nothing, and returns the encoded reply.
    fn ask<'a>(
        &'a self,
        site: &'a str,
        run: Uuid,
        request: String,
    ) -> BoxFuture<'a, Result<String, Redacted>>;

    /// Like [`ask`](Self::ask), for a request that replaces or removes the run's table.
    fn change<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        request: String,
    ) -> BoxFuture<'a, Result<String, Redacted>>;

    /// The name or address at which other hosts reach a host.
    fn peer_address<'a>(&'a self, site: &'a str) -> BoxFuture<'a, Option<String>>;

    /// The endpoint of a node as its own host sees it. `None` if other hosts use `seen` directly.
    fn on_host(&self, attempt: Uuid, lease: &LeaseFacts, seen: &Endpoint) -> Option<Endpoint>;

    /// Keeps tunnels from a host to exactly these `targets` on the driver's machine, and returns
    /// the address of each on the host.
    fn tunnels<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        targets: &'a [SocketAddr],
    ) -> BoxFuture<'a, Result<Vec<SocketAddr>, Redacted>>;
}
