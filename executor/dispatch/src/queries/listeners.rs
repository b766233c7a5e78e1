//! Tells where a workload really listens, if its probe finds nothing at its port.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use executor_kit::probe::port_number;
use reconciler_model::{
    desired::{Probe, ProbeCheck},
    observed::ProbeAnswer,
    redact::Redacted,
};

use crate::{
    probe::{Probing, network_probe},
    throttle::provider::ThrottledProvider,
};

/// The longest wait for each answer, since the result of the probe waits too.
const TIMEOUT: Duration = Duration::from_secs(2);
const NAMED_MAX: usize = 5;

/// Adds the workload's addresses to `why`, unless its port is open or they are unknown.
pub(crate) async fn with_listeners(
    throttled: &ThrottledProvider,
    probing: &Probing,
    why: Redacted,
) -> Redacted {
    let Some(warnings) = throttled.provider.abilities().warnings else { return why };
    let check = &probing.probe.check;
    let name = match check {
        ProbeCheck::Exec { .. } => return why,
        ProbeCheck::Http { port, .. } if is_open(throttled, probing, port).await => return why,
        ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port } => port,
    };

    let asked = warnings.listeners(probing.lease.clone(), probing.workload.clone());
    let Ok(Some(addresses)) = tokio::time::timeout(TIMEOUT, asked).await else { return why };

    let spec = &probing.request.spec;
    let port = match port_number(check).or(spec.port(name).port) {
        Some(number) => Port::Fixed(number),
        None if spec.boot.ports.first() == Some(name) => Port::First,
        None => Port::Other,
    };
    let place = if spec.shape.image.is_some() { Place::Container } else { Place::Host };
    Redacted::new(&format!("{}: {why}", describe(&addresses, port, place)))
}

async fn is_open(throttled: &ThrottledProvider, probing: &Probing, port: &str) -> bool {
    let check = ProbeCheck::Tcp { port: port.to_owned() };
    let probe = Arc::new(Probe { check, ..Probe::clone(&probing.probe) });
    let probing = Probing { probe, ..probing.clone() };
    network_probe(throttled, &probing, None, TIMEOUT).await == Ok(ProbeAnswer::Passed)
}

/// The port at which a probe expects the program. Only the provider knows the number of one that it chose.
#[derive(Clone, Copy)]
enum Port {
    Fixed(u16),
    /// The one in `$PORT`.
    First,
    Other,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Host,
    Container,
}

fn describe(addresses: &[SocketAddr], port: Port, place: Place) -> String {
    if addresses.is_empty() {
        return "it listens on no TCP port".to_owned();
    }

    let named: Vec<_> = addresses.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let mut text = format!("it listens on {}", named.join(", "));
    let mut candidates = addresses.to_vec();
    match port {
        Port::Fixed(number) if addresses.iter().all(|address| address.port() != number) => {
            text = format!("{text}, not on port {number}");
        }
        Port::Fixed(number) => candidates.retain(|address| address.port() == number),
        Port::First => text.push_str("; its port is the one in $PORT"),
        Port::Other => {}
    }

    if place == Place::Container && candidates.iter().all(|address| address.ip().is_loopback()) {
        text.push_str("; in a container, it must listen on 0.0.0.0");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_addresses_come_with_what_is_wrong_about_them() {
        let said = |addresses: &[&str], port, place| {
            let addresses: Vec<_> = addresses.iter().map(|text| text.parse().unwrap()).collect();
            describe(&addresses, port, place)
        };

        assert_eq!(said(&[], Port::First, Place::Host), "it listens on no TCP port");
        assert_eq!(
            said(&["127.0.0.1:5000"], Port::First, Place::Host),
            "it listens on 127.0.0.1:5000; its port is the one in $PORT"
        );
        assert_eq!(
            said(&["[::]:81"], Port::Fixed(80), Place::Container),
            "it listens on [::]:81, not on port 80"
        );
        assert_eq!(
            said(&["127.0.0.1:80", "0.0.0.0:9"], Port::Fixed(80), Place::Container),
            "it listens on 127.0.0.1:80, 0.0.0.0:9; in a container, it must listen on 0.0.0.0"
        );
    }
}
