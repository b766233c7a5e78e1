//! The TCP probe: it passes once a connection is established.

use std::time::Duration;

use reconciler_core::observed::ProbeAnswer;
use tokio::time::timeout;

use super::target::{Target, answer_for_error, failed};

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
