//! Brings the local copy up to date with etcd.

use super::{append::after, snapshot::Snapshot};
use crate::{
    etcd::{
        cluster::{Cluster, Stored},
        error::EtcdError,
        gateway::wire::{Int, KeyValue, Range},
        keys,
    },
    sqlite::{
        position::Position,
        replica::{copy, copy::Update},
    },
};

/// How often to start again after a compaction, or after another process changed the copy.
const TRIES: usize = 8;
/// The log entries in one response.
const PAGE: u64 = 256;

impl Cluster {
    /// Brings the local copy up to date, so that it has every commit that has been acknowledged.
    /// Returns true if it changed. It creates the copy unless the prefix is unused.
    ///
    /// Any number of processes may call this at once, with or without a driver on this machine.
    ///
    /// # Errors
    ///
    /// Fails if etcd is unreachable or was restored, if the journal is kept elsewhere, or if the
    /// copy cannot be written. The copy is then unchanged.
    pub fn catch_up(&self) -> Result<bool, EtcdError> {
        self.follow(Stored::check_active)
    }

    /// Like [`catch_up`](Self::catch_up), for a journal that `check` accepts.
    pub(super) fn follow(
        &self,
        check: impl Fn(&Stored) -> Result<(), EtcdError>,
    ) -> Result<bool, EtcdError> {
        for _ in 0..TRIES {
            // In this order, a copy that is ahead proves that etcd has gone back.
            let (local, stored) = (self.local()?, self.stored()?);
            check(&stored)?;
            let update = match self.missing(local, &stored) {
                Ok(Some(update)) => update,
                Ok(None) => return Ok(false),
                Err(EtcdError::Contended) => continue,
                Err(error) => return Err(error),
            };
            if copy::update(self.paths(), &self.settings().prefix, &update)? {
                return Ok(true);
            }
        }
        Err(EtcdError::Contended)
    }

    /// Fails unless etcd has the journal of a copy at `local`, at that position or a later one.
    pub(in crate::etcd) fn check_not_behind(
        &self,
        local: Option<&Position>,
        stored: &Stored,
    ) -> Result<(), EtcdError> {
        let Some(local) = local else { return Ok(()) };
        let head = stored.head.as_ref().filter(|head| head.lineage == local.lineage);
        let head = head.ok_or(EtcdError::OtherCluster)?;
        if local != head && (local.epoch, local.seq) >= (head.epoch, head.seq) {
            return Err(self.flag_restore("a driver has seen commits that etcd no longer has"));
        }
        Ok(())
    }

    /// The rows that a copy at `local` lacks.
    fn missing(
        &self,
        local: Option<Position>,
        stored: &Stored,
    ) -> Result<Option<Update>, EtcdError> {
        self.check_not_behind(local.as_ref(), stored)?;
        let Some(head) = stored.head.as_ref().filter(|_| local != stored.head) else {
            return Ok(None);
        };
        if let Some(local) = &local {
            let entries = self.entries(local, head, stored.revision)?;
            if local.epoch == head.epoch
                && entries.len() as u64 == head.seq.saturating_sub(local.seq)
            {
                let Some(rows) = self.replay(local, &entries, head, stored.revision)? else {
                    return Err(self.flag_restore("its history differs from that of a driver"));
                };
                let from = Some(local.clone());
                return Ok(Some(Update { from, replaces: false, rows, to: head.clone() }));
            }
        }
        Ok(Some(Update {
            from: local,
            replaces: true,
            rows: self.download(stored)?,
            to: head.clone(),
        }))
    }

    /// The snapshot and the entries after it.
    pub(super) fn download(&self, stored: &Stored) -> Result<Vec<Vec<u8>>, EtcdError> {
        let damaged = || EtcdError::Damaged("its log is incomplete or was changed".to_owned());
        let Snapshot { at, parts } = stored.parsed_snapshot()?;
        let head = stored.head.as_ref().ok_or_else(damaged)?;
        let entries = self.entries(&at, head, stored.revision)?;
        let mut rows = self.replay(&at, &entries, head, stored.revision)?.ok_or_else(damaged)?;
        rows.insert(0, self.get_parts(&parts, stored.revision)?);
        Ok(rows)
    }

    /// The entries of the head's epoch that come after `from` and are still stored.
    fn entries(
        &self,
        from: &Position,
        head: &Position,
        revision: u64,
    ) -> Result<Vec<KeyValue>, EtcdError> {
        if from.epoch != head.epoch {
            return Ok(Vec::new());
        }
        let [start, end] =
            [from, head].map(|it| keys::at(&self.keys().log, it.epoch, it.seq.saturating_add(1)));
        self.client().list(Range { revision: Int(revision), ..Range::between(&start, &end) }, PAGE)
    }

    /// The rows of `entries`, or `None` unless they lead from `from` to `head`.
    fn replay(
        &self,
        from: &Position,
        entries: &[KeyValue],
        head: &Position,
        revision: u64,
    ) -> Result<Option<Vec<Vec<u8>>>, EtcdError> {
        let reached = entries.iter().fold(from.clone(), |at, entry| after(&at, &entry.value.0));
        let rows = entries.iter().map(|entry| self.unpack(&entry.value.0, revision));
        (reached == *head).then(|| rows.collect()).transpose()
    }
}
