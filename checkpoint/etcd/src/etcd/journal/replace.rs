//! Replaces the journal in etcd as a whole: for a move, a backup, or after etcd was restored.
//!
//! Each of these can be interrupted and run again. At no point do both stores accept drivers.

use std::{path::Path, time::SystemTime};

use super::{blob, snapshot::Snapshot};
use crate::{
    etcd::{
        cluster::{Cluster, Stored},
        election::{Leadership, Writer},
        error::EtcdError,
        gateway::wire::{Op, Range},
        keys,
        keys::{FORMAT, RunRecord, Stage},
    },
    local::paths::StatePaths,
    sqlite::{
        finish_swap,
        journal::lock,
        position::Position,
        replica::{
            copy,
            copy::{Local, Update},
        },
    },
};

/// The journal that a run continues from after a restore of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kept {
    /// This machine's copy, which had commits that etcd lost.
    LocalCopy,
    /// The journal in etcd.
    Etcd,
}

impl Leadership {
    /// Moves the state directory's own journal to etcd. The directory then holds a copy.
    ///
    /// # Errors
    ///
    /// Refuses to overwrite a journal that is in use in etcd. Fails if a driver is running, or if
    /// either store cannot be written.
    pub fn move_to_etcd(&self) -> Result<(), EtcdError> {
        let (cluster, writer) = (self.cluster(), self.writer());
        let _lock = lock(cluster.paths())?;
        finish_swap(cluster.paths())?;
        if matches!(copy::inspect(cluster.paths())?, Local::Primary | Local::Absent) {
            let stored = cluster.stored()?;
            if stored.run.as_ref().is_some_and(|(run, _)| run.stage == Stage::Active) {
                return Err(EtcdError::Occupied);
            }
            let rows = self.export(cluster.paths())?;
            let at = writer.publish(&stored, &rows, None, Stage::Arriving(cluster.place()))?;
            copy::convert(cluster.paths(), Some((&cluster.settings().prefix, &at)))?;
        }
        let stored = cluster.stored()?;
        match stored.check_active() {
            Err(EtcdError::MoveUnfinished(_)) if cluster.local()? == stored.head => {
                writer.set_stage(&stored, Stage::Active)
            }
            _ => cluster.catch_up().map(drop),
        }
    }

    /// Makes the local copy the run's journal. The keys stay in etcd, and refuse drivers.
    ///
    /// # Errors
    ///
    /// Refuses a journal that was moved to another place. Fails if either store cannot be written.
    pub fn move_to_sqlite(&self) -> Result<(), EtcdError> {
        let (cluster, place) = (self.cluster(), self.cluster().place());
        let check = |stored: &Stored| match stored.check_active() {
            Err(EtcdError::MovedAway(to) | EtcdError::MoveUnfinished(to)) if to == place => Ok(()),
            other => other,
        };
        if matches!(copy::inspect(cluster.paths())?, Local::Primary) {
            return Ok(());
        }
        cluster.follow(check)?;
        let _lock = lock(cluster.paths())?;
        let stored = cluster.stored()?;
        cluster.check_mark(&stored)?;
        self.writer().set_stage(&stored, Stage::Left(place.clone()))?;
        Ok(copy::convert(cluster.paths(), None)?)
    }

    /// Replaces the journal in etcd with the one in the state directory `source`, which no driver
    /// may use. Each machine keeps its earlier copy in the quarantine.
    ///
    /// # Errors
    ///
    /// Refuses another run's journal, and one that is being moved or was. Fails if `source` cannot
    /// be read or etcd cannot be written.
    pub fn replace_with(&self, source: &Path) -> Result<(), EtcdError> {
        let (local, stored) = self.cluster().replaceable()?;
        let rows = self.export(&StatePaths::new(source))?;
        self.writer().publish(&stored, &rows, local.as_ref(), Stage::Active)?;
        self.cluster().catch_up().map(drop)
    }

    /// Lets drivers use the run again after etcd was restored or emptied. It continues from the
    /// local copy if that has seen more than etcd has.
    ///
    /// # Errors
    ///
    /// Fails if there is no journal in either place, or if etcd cannot be written.
    pub fn accept_restore(&self) -> Result<Kept, EtcdError> {
        let cluster = self.cluster();
        let (local, stored) = self.cluster().replaceable()?;
        let order = |at: &Position| (at.epoch, at.seq);
        let mut kept = Kept::LocalCopy;
        if let Some(head) =
            stored.head.clone().filter(|head| local.as_ref().map(order) <= Some(order(head)))
        {
            kept = Kept::Etcd;
            let rows = cluster.download(&stored)?;
            let update = Update { from: local.clone(), replaces: true, rows, to: head };
            if !copy::update(cluster.paths(), &cluster.settings().prefix, &update)? {
                return Err(EtcdError::Contended);
            }
        }
        self.replace_with(cluster.paths().dir()).map(|()| kept)
    }

    /// The rows of the journal in `paths`, with a fence that is no lower than that of the copy.
    fn export(&self, paths: &StatePaths) -> Result<Vec<u8>, EtcdError> {
        match copy::export(paths, copy::fence(self.cluster().paths()))? {
            (Some(owner), _) if owner.run != self.cluster().run() => {
                Err(EtcdError::OtherRun(owner.run))
            }
            (_, rows) => Ok(rows),
        }
    }
}

impl Cluster {
    /// The local copy and the keys in etcd, if they are of one journal that may be replaced.
    pub(super) fn replaceable(&self) -> Result<(Option<Position>, Stored), EtcdError> {
        let (local, stored) = (self.local()?, self.stored()?);
        if local.as_ref().zip(stored.head.as_ref()).is_some_and(|(a, b)| a.lineage != b.lineage) {
            return Err(EtcdError::OtherCluster);
        }
        match stored.check_active() {
            Ok(()) | Err(EtcdError::Restored(_)) => Ok((local, stored)),
            Err(error) => Err(error),
        }
    }
}

impl Writer {
    /// Starts a new epoch that consists of `rows`, after those of etcd and of the `local` copy.
    pub(super) fn publish(
        &self,
        stored: &Stored,
        rows: &[u8],
        local: Option<&Position>,
        stage: Stage,
    ) -> Result<Position, EtcdError> {
        let known = || stored.head.iter().chain(local);
        // The time orders epochs even if etcd has forgotten some.
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let epoch = known()
            .map(|at| at.epoch.saturating_add(1))
            .fold(u64::try_from(now).unwrap_or(0), u64::max);
        let lineage = known().next().map_or(epoch, |at| at.lineage);
        let at = Position { lineage, epoch, seq: 0, digest: blob::digest(&[rows]) };
        let parts = self.put_parts((epoch, 0), &blob::deflate(rows))?;
        let (names, mark) = (self.cluster.keys(), Some(self.cluster.mark()?));
        let run = RunRecord { format: FORMAT, run: self.cluster.run(), stage, mark };
        let mut writes = self.prune_before(epoch, 0);
        writes.extend([
            Op::put(&names.snapshot, keys::encode(&Snapshot { at: at.clone(), parts })),
            Op::put(&names.run, keys::encode(&run)),
            Op::delete(Range::key(&names.restored)),
        ]);
        self.replace(&names.head, stored.head_revision, &keys::encode(&at), writes)?;
        Ok(at)
    }

    fn set_stage(&self, stored: &Stored, stage: Stage) -> Result<(), EtcdError> {
        let (run, revision) = stored.run.clone().ok_or(EtcdError::OtherCluster)?;
        let run = keys::encode(&RunRecord { stage, ..run });
        self.replace(&self.cluster.keys().run, revision, &run, Vec::new())
    }
}
