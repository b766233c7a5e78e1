//! Lets a command on any machine change a document of a run in etcd.
//!
//! Only the leader can append to the journal. The command therefore leaves a request in etcd, and
//! waits until the leader has committed it. If no driver runs, it leads for a moment itself.

use std::{
    io, thread,
    time::{Duration, Instant},
};

use checkpoint::{
    etcd::{Cluster, Drivers, EtcdError, Member},
    model::document::DocumentWrite,
    sqlite::documents::DocumentReader,
};
use serde::{Deserialize, Serialize};

use crate::{etcd::local, machine::random_id, time::now};

const FOLDER: &str = "changes/";
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The wait for a leader, beyond the two leases that a failover may take.
const PATIENCE: Duration = Duration::from_secs(10);

/// One change of a request. The request is dropped unless every document is still as `before`.
#[derive(Serialize, Deserialize)]
struct Edit {
    name: String,
    before: Option<Vec<u8>>,
    after: Option<Vec<u8>>,
}

/// Returns once `journal`, this machine's copy, has `writes`. An error of the kind
/// [`io::ErrorKind::TimedOut`] means that they may still be committed.
pub(crate) fn submit(
    cluster: &Cluster,
    journal: &DocumentReader,
    writes: Vec<DocumentWrite>,
) -> io::Result<()> {
    let edit = |DocumentWrite { name, content, .. }| Edit {
        before: journal.get(&name).unwrap_or_default(),
        after: content,
        name,
    };
    let edits: Vec<_> = writes.into_iter().map(edit).collect();
    let key = format!("{FOLDER}{:020}-{}", now().as_millis(), random_id()?);
    let request = serde_json::to_vec(&edits)?;
    let handled = cluster.swap_file(&key, 0, &request).and_then(|_| wait(cluster, &key));
    handled.and_then(|()| cluster.catch_up()).map_err(|error| {
        io::Error::new(io::ErrorKind::TimedOut, format!("{error}; the change may still be made"))
    })?;
    // A later edit of the same document replaces an earlier one.
    let is_made = |name: &str| {
        let last = edits.iter().rfind(|it| it.name == name);
        journal.get(name).is_ok_and(|found| last.is_some_and(|it| it.after == found))
    };
    if edits.iter().all(|edit| is_made(&edit.name)) {
        return Ok(());
    }
    Err(io::Error::other(EtcdError::Contended))
}

/// Waits until the request `key` is gone.
#[expect(clippy::disallowed_methods, reason = "a command's thread may block")]
fn wait(cluster: &Cluster, key: &str) -> Result<(), EtcdError> {
    let deadline = Instant::now() + 2 * cluster.settings().lease + PATIENCE;
    while let Some(request) = cluster.files(key)?.remove(key) {
        if Instant::now() >= deadline {
            cluster.remove_file(key, request.revision)?;
            return Err(EtcdError::Unreachable("no leader has answered".to_owned()));
        }
        if cluster.drivers()? == Drivers::default()
            && let Some(leadership) = cluster.join(Member::this_process(None, now()))?.campaign()?
        {
            cluster.catch_up()?;
            serve(cluster, |writes| leadership.write_documents(&writes))?;
        } else {
            thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(())
}

/// Handles the waiting requests, oldest first. The caller leads, and its copy is up to date.
pub(crate) fn serve(
    cluster: &Cluster,
    commit: impl Fn(Vec<DocumentWrite>) -> Result<(), EtcdError>,
) -> Result<(), EtcdError> {
    let dir = cluster.paths().dir();
    for (key, request) in cluster.files(FOLDER)? {
        let Some(journal) = DocumentReader::open(dir).map_err(local(dir))? else { break };
        let edits: Vec<Edit> = serde_json::from_slice(&request.content).unwrap_or_default();
        if edits.iter().all(|edit| journal.get(&edit.name).unwrap_or_default() == edit.before) {
            let write = |it: Edit| DocumentWrite { name: it.name, content: it.after, at: now() };
            commit(edits.into_iter().map(write).collect())?;
        }
        cluster.remove_file(&key, request.revision)?;
    }
    Ok(())
}
