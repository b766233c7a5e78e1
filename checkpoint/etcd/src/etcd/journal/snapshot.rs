//! Bounds the log: stores a snapshot from time to time, and deletes what it replaces.

use std::thread::{self, JoinHandle};

use serde::{Deserialize, Serialize};

use super::blob::{self, Parts};
use crate::{
    etcd::{
        cluster::Stored,
        election::Writer,
        error::EtcdError,
        gateway::wire::{Compaction, Empty, Int, Op, Range},
        keys,
    },
    sqlite::{position::Position, replica::copy},
};

/// The log grows to this many bytes, or to twice the snapshot, before the next snapshot.
const LOG_MIN: usize = 2 << 20;
/// The bytes that etcd needs for an entry and its head, besides the rows.
const ENTRY_OVERHEAD: usize = 512;
/// The assumed size of an entry that an earlier leader wrote.
const ENTRY_GUESS: usize = 4 << 10;

/// The value of the `snapshot` key.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub(super) at: Position,
    pub(super) parts: Parts,
}

impl Stored {
    pub(super) fn parsed_snapshot(&self) -> Result<Snapshot, EtcdError> {
        let missing = || EtcdError::Damaged("its snapshot is missing".to_owned());
        keys::decode(self.snapshot.as_ref().ok_or_else(missing)?)
    }
}

/// Starts snapshots on a thread of their own, so that no commit waits for one.
pub(super) struct Snapshotter {
    writer: Writer,
    /// The bytes that the log has grown by since the last snapshot began.
    grown: usize,
    snapshot_bytes: usize,
    running: Option<JoinHandle<Option<usize>>>,
}

impl Snapshotter {
    pub(super) fn new(writer: Writer, stored: &Stored) -> Result<Self, EtcdError> {
        let Snapshot { at, parts } = stored.parsed_snapshot()?;
        let entries = stored.head.as_ref().map_or(0, |head| head.seq.saturating_sub(at.seq));
        let grown = usize::try_from(entries).unwrap_or(usize::MAX).saturating_mul(ENTRY_GUESS);
        Ok(Self { writer, grown, snapshot_bytes: parts.bytes, running: None })
    }

    /// Counts a new entry of `bytes`.
    pub(super) fn note(&mut self, bytes: usize) {
        self.grown = self.grown.saturating_add(bytes).saturating_add(ENTRY_OVERHEAD);
        if let Some(done) = self.running.take_if(|thread| thread.is_finished()) {
            self.snapshot_bytes = done.join().ok().flatten().unwrap_or(self.snapshot_bytes);
        }
        if self.running.is_none()
            && self.grown >= self.snapshot_bytes.saturating_mul(2).max(LOG_MIN)
        {
            let writer = self.writer.clone();
            let take = move || {
                let warn =
                    |error: &EtcdError| tracing::warn!(%error, "cannot prune the journal in etcd");
                writer.take_snapshot().inspect_err(warn).ok()
            };
            self.running = thread::Builder::new().name("etcd-snapshot".to_owned()).spawn(take).ok();
            self.grown = 0;
        }
    }
}

impl Drop for Snapshotter {
    /// Lets a snapshot finish, or a run that only short commands drive would never be pruned.
    fn drop(&mut self) {
        if let Some(thread) = self.running.take().filter(|_| self.writer.term.is_running()) {
            thread.join().unwrap_or_default();
        }
    }
}

impl Writer {
    /// Returns the size of the new snapshot.
    fn take_snapshot(&self) -> Result<usize, EtcdError> {
        let stored = self.cluster.stored()?;
        let previous = stored.parsed_snapshot()?.at;
        let (at, rows) = copy::snapshot(self.cluster.paths())?;
        let parts = self.put_parts((at.epoch, at.seq), &blob::deflate(&rows))?;
        let (bytes, names) = (parts.bytes, self.cluster.keys());
        let revision = stored.snapshot.as_ref().map_or(0, |found| found.mod_revision.0);
        // The entries since the previous snapshot stay, for standbys that are a little behind.
        let pruned = self.prune_before(previous.epoch, previous.seq.saturating_add(1).min(at.seq));
        self.replace(&names.snapshot, revision, &keys::encode(&Snapshot { at, parts }), pruned)?;
        self.refresh_mark(&stored)?;
        if self.cluster.settings().compact {
            let upto = Compaction { revision: Int(self.cluster.stored()?.revision) };
            match self.cluster.client().call_if_permitted::<Empty>("kv/compaction", &upto) {
                // Someone else has compacted further.
                Ok(Some(_)) | Err(EtcdError::Contended) => {}
                Ok(None) => tracing::warn!(
                    "cannot prune etcd's history, because this user may not compact it; \
                     `levelhead doctor` says what to configure"
                ),
                Err(error) => return Err(error),
            }
        }
        Ok(bytes)
    }

    /// Deletes the entries and parts before a position.
    pub(super) fn prune_before(&self, epoch: u64, seq: u64) -> Vec<Op> {
        let names = self.cluster.keys();
        let before = |folder| Range::between(&format!("{folder}/"), &keys::at(folder, epoch, seq));
        vec![Op::delete(before(&names.log)), Op::delete(before(&names.parts))]
    }
}
