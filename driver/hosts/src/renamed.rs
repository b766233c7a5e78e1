//! Recognizes a server that the file lists under a new name, by the directory that the run has made there.

use std::{collections::BTreeSet, time::Duration};

use driver_controller::options::Options;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::{Instant, timeout_at};

use crate::replaced::{hosts, peer};

const ANSWER_MAX: Duration = Duration::from_secs(10);

/// A host of the file that is, or may be, the server with the old name.
pub enum Candidate {
    Same(String),
    /// It has not answered.
    Unknown(String),
}

/// Looks for the server that the run knows as `old`, if the file no longer lists that name.
pub async fn find(options: &Options, old: &str) -> Option<Candidate> {
    let listed = hosts(options);
    let old = old.rsplit('/').next().unwrap_or(old);
    if listed.contains_key(old) {
        return None;
    }

    let mut silent: BTreeSet<String> = listed.keys().cloned().collect();
    let mut answers = FuturesUnordered::new();
    for (name, (provider, target)) in listed {
        let Some(peer) = peer(options, &provider, target) else { continue };
        answers.push(async move { (name, peer.was_called(provider.as_str(), old).await) });
    }

    let deadline = Instant::now() + ANSWER_MAX;
    while let Ok(Some((name, answer))) = timeout_at(deadline, answers.next()).await {
        match answer {
            Ok(true) => return Some(Candidate::Same(name)),
            Ok(false) => drop(silent.remove(&name)),
            Err(error) => tracing::debug!(%error, host = name, "cannot ask a host for its past"),
        }
    }

    // A host that the run already knows under its own name is another server.
    let live = checkpoint::read_journal(options.paths.dir()).and_then(|journal| journal.shape());
    if let Ok(Some(live)) = live {
        let pools = &live.shape.placement().pools;
        silent.retain(|name| pools.values().all(|pool| !pool.sites.contains_key(name)));
    }
    silent.pop_first().map(Candidate::Unknown)
}
