//! Recognizes a server that the file lists under a new name, by the directory that the run has made there.

use std::time::Duration;

use driver_controller::options::Options;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::{Instant, timeout_at};

use crate::replaced::{hosts, peer};

/// A host that is slower counts as another server.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The name under which the file lists the server that the run knows as `old`, if it no longer lists `old`.
pub async fn new_name(options: &Options, old: &str) -> Option<String> {
    let listed = hosts(options);
    let old = old.rsplit('/').next().unwrap_or(old);
    if listed.contains_key(old) {
        return None;
    }

    let mut answers = FuturesUnordered::new();
    for (name, (provider, target)) in listed {
        let Some(peer) = peer(options, &provider, target) else { continue };
        answers.push(async move { (name, peer.was_called(provider.as_str(), old).await) });
    }

    let deadline = Instant::now() + ANSWER_MAX;
    while let Ok(Some((name, answer))) = timeout_at(deadline, answers.next()).await {
        match answer {
            Ok(true) => return Some(name),
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, host = name, "cannot ask a host for its past"),
        }
    }
    None
}
