//! Finds the address of an HTTP or TCP probe, and runs it.

use std::{net::IpAddr, time::Duration};

use reconciler_model::{
    desired::{ProbeCheck, ProbeOptions},
    observed::{Endpoint, ProbeAnswer},
};
use tokio::time::timeout;

use super::{
    http,
    target::{Target, answer_for_error, failed, unknown},
};

/// How a node is reached.
pub struct Route<'a> {
    /// The node's endpoint.
    pub endpoint: &'a Endpoint,
    /// The host and port that a port number leads to, if the provider translates it.
    pub translated: Option<(String, u16)>,
    /// If a relay accepts connections for the node: how long a TCP connection must stay open to
    /// count.
    pub relay: Option<Duration>,
}

/// The port of a probe that names it by number. Port names start with a letter.
pub fn port_number(check: &ProbeCheck) -> Option<u16> {
    match check {
        ProbeCheck::Exec { .. } => None,
        ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port } => port.parse().ok(),
    }
}

/// Runs a network probe. Returns `None` for a command, which only a provider can run.
pub async fn over_network(
    check: &ProbeCheck,
    options: &ProbeOptions,
    route: Route<'_>,
) -> Option<ProbeAnswer> {
    let (name, path) = match check {
        ProbeCheck::Exec { .. } => return None,
        ProbeCheck::Http { port, path } => (port, Some(path)),
        ProbeCheck::Tcp { port } => (port, None),
    };
    let Some(port) = port_number(check).or_else(|| route.endpoint.ports.get(name).copied()) else {
        return Some(unknown(&format!("the node has no port named `{name}`")));
    };
    let (host, port) = route.translated.unwrap_or_else(|| (route.endpoint.host.to_string(), port));
    let (target, virtual_host) = match options.host.as_deref() {
        Some("localhost") => (Target::either_loopback("localhost", port), Some("localhost")),
        Some(address) if address.parse::<IpAddr>().is_ok() => (Target::exact(address, port), None),
        // A relay listens on one known address. Whatever listens on the other is not this node.
        name if route.relay.is_some() => (Target::exact(&host, port), name),
        name => (Target::either_loopback(&host, port), name),
    };
    Some(match path {
        Some(path) => http::Probe { target, virtual_host, options }.run(path).await,
        None => run(&target, route.relay).await,
    })
}

/// Connects. Behind a `relay`, the connection must also stay open that long or deliver a byte.
///
/// # Cancel safety
/// Dropping the future closes the connection.
pub(super) async fn run(target: &Target, relay: Option<Duration>) -> ProbeAnswer {
    let broken = |error| answer_for_error(&format!("cannot connect to {target}"), &error);
    let stream = match target.connect().await {
        Ok((stream, _)) => stream,
        Err(error) => return broken(error),
    };
    let Some(min_open) = relay else { return ProbeAnswer::Passed };
    match timeout(min_open, stream.peek(&mut [0])).await {
        Ok(Ok(0)) => failed(&format!(
            "{target} closed the connection immediately: nothing is listening behind it"
        )),
        Ok(Err(error)) => broken(error),
        Ok(Ok(_)) | Err(_) => ProbeAnswer::Passed,
    }
}
