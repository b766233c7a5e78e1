//! Appends the leader's transactions to the log.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use super::{blob, snapshot::Snapshotter};
use crate::{
    etcd::{
        election::{Leadership, Writer},
        error::EtcdError,
        gateway::wire::{Bytes, Compare, Op, Txn},
        keys,
    },
    sqlite::{position::Position, replica::capture::Log},
};

/// The pause before a failed write is read back and retried.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The same while etcd is full, which only an operator can end.
const RETRY_FULL_AFTER: Duration = Duration::from_secs(1);

pub(super) struct Appender {
    writer: Writer,
    snapshots: Snapshotter,
    /// Keeps the lease for as long as the journal is open.
    _leadership: Leadership,
}

/// The position after `last`, if its entry has `value`.
pub(super) fn after(last: &Position, value: &[u8]) -> Position {
    let digest = blob::digest(&[last.digest.as_bytes(), value]);
    Position { seq: last.seq.saturating_add(1), digest, ..*last }
}

impl Appender {
    pub(super) fn new(leadership: &Leadership, snapshots: Snapshotter) -> Self {
        Self { writer: leadership.writer(), snapshots, _leadership: leadership.clone() }
    }

    /// One attempt. After an attempt with an unknown outcome, it first reads the head back.
    fn attempt(
        &mut self,
        rows: &[u8],
        last: &Position,
        is_retry: bool,
    ) -> Result<Position, EtcdError> {
        let (client, names) = (self.writer.cluster.client(), self.writer.cluster.keys());
        let (value, bytes) = self.writer.pack((last.epoch, last.seq.saturating_add(1)), rows)?;
        let next = after(last, &value);
        let head = keys::encode(&next);
        let is_stored = || {
            let (_, [found]) = client.get([&names.head])?;
            Ok::<_, EtcdError>(found.is_some_and(|found| found.value.0 == head))
        };
        let txn = Txn {
            compare: vec![
                self.writer.guard(),
                Compare::Value {
                    key: names.head.as_str().into(),
                    value: Bytes(keys::encode(last)),
                },
                Compare::created(&names.restored, 0),
            ],
            success: vec![
                Op::put(&keys::at(&names.log, next.epoch, next.seq), value),
                Op::put(&names.head, head.clone()),
            ],
            failure: Vec::new(),
        };
        // An earlier attempt can still arrive between the read and the write.
        if (is_retry && is_stored()?) || client.txn_once(&txn)?.succeeded || is_stored()? {
            self.snapshots.note(bytes);
            return Ok(next);
        }
        Err(EtcdError::Deposed)
    }
}

impl Log for Appender {
    fn append(&mut self, rows: &[u8], last: &Position, closing: &AtomicBool) -> Option<Position> {
        let mut failure = None;
        while self.writer.term.is_running() {
            let error = match self.attempt(rows, last, failure.is_some()) {
                Ok(stored) => {
                    if failure.is_some() {
                        tracing::info!("etcd accepts writes again");
                    }
                    return Some(stored);
                }
                Err(EtcdError::Deposed) => break,
                Err(error) => error,
            };
            let kind = std::mem::discriminant(&error);
            if failure != Some(kind) {
                tracing::warn!(
                    "{error}; the nodes keep running, and no action starts until the journal can be written"
                );
            }
            if failure.replace(kind).is_some() && closing.load(Ordering::Relaxed) {
                break;
            }
            let is_full = matches!(error, EtcdError::Full);
            thread::sleep(if is_full { RETRY_FULL_AFTER } else { RETRY_AFTER });
        }
        self.writer.term.end();
        None
    }
}
