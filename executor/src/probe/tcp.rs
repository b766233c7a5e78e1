//! A connection to a port: it passes once it stands, and behind a relay once it has stayed.

use std::time::Duration;

use reconciler_core::observed::ProbeAnswer;
use tokio::{net::TcpStream, time::timeout};

use super::place::{Place, failed, told};

/// Connects; with `stays`, the connection has to last that long or to bring a byte.
///
/// # Cancel safety
/// Dropped, it closes what it opened.
pub(super) async fn ask(place: &Place<'_>, stays: Option<Duration>) -> ProbeAnswer {
    let broken = |error| told(&format!("cannot connect to {place}"), &error);
    let stream = match TcpStream::connect((place.host, place.port)).await {
        Ok(stream) => stream,
        Err(error) => return broken(error),
    };
    let Some(stays) = stays else { return ProbeAnswer::Passed };
    match timeout(stays, stream.peek(&mut [0])).await {
        Ok(Ok(0)) => failed(&format!("{place} hangs up at once: nothing listens behind it")),
        Ok(Err(error)) => broken(error),
        Ok(Ok(_)) | Err(_) => ProbeAnswer::Passed,
    }
}
