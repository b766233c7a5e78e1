//! Decides which set of a slot's data an attempt gets.
//!
//! A data set is a directory, or the volumes of a container. Most slots only ever have the first
//! one. An attempt gets the slot's current set unless another lease still uses it. That happens in
//! a surge update: the candidate gets a new, empty set, which becomes the current one when the
//! candidate serves the slot. A rollback of that update gets the previous set back. No set is
//! deleted here.
//!
//! The leases themselves record which set they use. The document `data/<slot>.json` holds the
//! rest, and a slot with only its first set has none.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use executor_plugin::EffectContext;
use executor_util::{
    documents::{Documents, Queued},
    mutex::locked,
};
use reconciler_model::{
    effect::LeaseRevision,
    id::{LogicalNodeId, OperationId, RevisionDigest, Uuid},
};
use serde::{Deserialize, Serialize};

/// The number of one set of a slot's data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DataSet(u32);

impl DataSet {
    /// The set that a slot starts with.
    pub const FIRST: Self = Self(0);

    /// `db-0` for the first set of that slot, then `db-0.v2` and so on.
    pub fn name(self, slot: &LogicalNodeId) -> String {
        match self.0 {
            0 => slot.to_string(),
            n => format!("{slot}.v{}", n.saturating_add(1)),
        }
    }

    /// The inverse of [`name`](Self::name).
    pub fn parse(name: &str) -> Option<(LogicalNodeId, Self)> {
        let (slot, number) = name.rsplit_once(".v").unwrap_or((name, "1"));
        let (slot, set) = (slot.parse().ok()?, Self(number.parse::<u32>().ok()?.checked_sub(1)?));
        (set.name(&slot) == name).then_some((slot, set))
    }
}

/// Another lease of the same slot, and the set that it uses.
#[derive(Clone, Copy, Debug)]
pub struct Holder {
    pub attempt: Uuid,
    pub revision: Option<LeaseRevision>,
    pub set: DataSet,
}

/// The state of one slot's data sets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The set that the slot's next attempt gets.
    pub current: DataSet,
    /// The highest number that was handed out.
    last: DataSet,
    /// The sets of the two attempts in the latest surge.
    surge: BTreeMap<Uuid, DataSet>,
    replaced: Option<Replaced>,
    /// Anonymous volumes of containers made by release 0.1, by set and mount path.
    pub adopted: BTreeMap<DataSet, BTreeMap<String, String>>,
}

/// The set that was current when the latest surge update began. A rollback continues the same
/// operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Replaced {
    set: DataSet,
    revision: LeaseRevision,
    operation: OperationId,
}

impl Ledger {
    /// Chooses the set of a new lease: never one that `holders` use.
    pub fn assign(
        &mut self,
        ctx: &EffectContext,
        revision: RevisionDigest,
        holders: &[Holder],
    ) -> DataSet {
        let (attempt, operation) = (ctx.attempt.uuid, ctx.operation);
        let is_free = |set: &DataSet| holders.iter().all(|holder| holder.set != *set);
        let rollback = |old: &Replaced| {
            old.operation == operation && old.revision == LeaseRevision::new(revision)
        };
        let restored = self.replaced.filter(rollback).map(|old| old.set).filter(is_free);
        let Some(holder) = holders.iter().find(|holder| holder.set == self.current) else {
            self.current = restored.unwrap_or(self.current);
            return self.current;
        };
        if let Some(repeated) = self.surge.get(&attempt).copied().filter(is_free) {
            return repeated;
        }
        let set = restored.unwrap_or_else(|| {
            let replaced = |revision| Replaced { set: holder.set, revision, operation };
            self.replaced = holder.revision.map(replaced);
            self.new_set()
        });
        self.surge = BTreeMap::from([(holder.attempt, holder.set), (attempt, set)]);
        set
    }

    /// Chooses the set for the data of a lease made by release 0.1, which has none yet.
    ///
    /// That is the first set, unless another lease uses it or it `has_data` already.
    pub fn adopt(&mut self, holders: &[Holder], has_data: bool) -> DataSet {
        let is_held = holders.iter().any(|holder| holder.set == DataSet::FIRST);
        if !is_held && !has_data {
            return DataSet::FIRST;
        }
        let set = self.new_set();
        if holders.is_empty() {
            self.current = set;
        }
        set
    }

    fn new_set(&mut self) -> DataSet {
        self.last = DataSet(self.last.0.saturating_add(1));
        self.last
    }
}

/// The ledgers of one provider.
#[derive(Clone, Debug)]
pub struct Ledgers {
    dir: PathBuf,
    documents: Documents,
    writing: Arc<Mutex<()>>,
}

impl Ledgers {
    pub fn new(state_dir: &Path) -> Self {
        let dir = state_dir.join("data");
        Self { documents: Documents::of(&dir), dir, writing: Arc::default() }
    }

    /// Like [`Self::new`], for data in [`Self::dir`]. Its ledgers are files beside it.
    pub fn with_data(state_dir: &Path) -> Self {
        let dir = state_dir.join("data");
        Self { documents: Documents::files(&dir), dir, writing: Arc::default() }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The slots that have a ledger.
    pub fn slots(&self) -> io::Result<Vec<LogicalNodeId>> {
        let all = self.documents.list()?.into_iter();
        Ok(all.filter_map(|it| it.name.strip_suffix(".json")?.parse().ok()).collect())
    }

    pub fn read(&self, slot: &LogicalNodeId) -> io::Result<Ledger> {
        self.with(slot, |name| Ok(self.documents.get_json(name)?.unwrap_or_default()))
    }

    /// Waits for the promotions that are not written yet.
    pub async fn flush(&self) {
        self.documents.flush().await;
    }

    /// Like [`Self::flush`], on a thread that may block.
    pub fn flush_blocking(&self) {
        self.documents.flush_blocking();
    }

    /// Applies `change`, and syncs the result to disk if it differs. This blocks.
    pub fn update<T>(
        &self,
        slot: &LogicalNodeId,
        change: impl FnOnce(&mut Ledger) -> T,
    ) -> io::Result<T> {
        self.flush_blocking();
        self.apply(slot, change)
    }

    pub fn update_async<T: Send + 'static>(
        &self,
        slot: &LogicalNodeId,
        change: impl FnOnce(&mut Ledger) -> T + Send + 'static,
    ) -> Queued<T> {
        self.submit(slot, move |ledgers, slot| ledgers.apply(slot, change))
    }

    fn submit<T: Send + 'static>(
        &self,
        slot: &LogicalNodeId,
        work: impl FnOnce(&Self, &LogicalNodeId) -> io::Result<T> + Send + 'static,
    ) -> Queued<T> {
        let ledgers = self.clone();
        let slot = slot.clone();
        self.documents.submit(move |_| work(&ledgers, &slot))
    }

    fn apply<T>(
        &self,
        slot: &LogicalNodeId,
        change: impl FnOnce(&mut Ledger) -> T,
    ) -> io::Result<T> {
        let _writing = locked(&self.writing);
        let before = self.read(slot)?;
        let mut ledger = before.clone();
        let result = change(&mut ledger);
        if ledger != before {
            self.with(slot, |name| self.documents.put_json(name, &ledger))?;
        }
        Ok(result)
    }

    /// Makes the set of `attempt` the current one, because that attempt serves the slot.
    ///
    /// The event loop calls this, so it does not wait. Flush before the other attempt is destroyed.
    pub fn promote(&self, slot: &LogicalNodeId, attempt: Uuid) {
        if self.read(slot).is_ok_and(|ledger| !ledger.surge.contains_key(&attempt)) {
            return;
        }
        let promote = move |ledger: &mut Ledger| {
            ledger.current = ledger.surge.get(&attempt).copied().unwrap_or(ledger.current);
        };
        let promoted = self.submit(slot, move |ledgers, slot| {
            ledgers.apply(slot, promote).inspect_err(|error| {
                tracing::error!(%slot, %error, "cannot record which data the slot uses");
            })
        });
        promoted.detach();
    }

    /// Removes the ledger of a slot that has no data left.
    pub fn remove(&self, slot: &LogicalNodeId) -> io::Result<()> {
        self.with(slot, |name| self.documents.remove(name))
    }

    pub fn remove_async(&self, slot: &LogicalNodeId) -> Queued<()> {
        self.submit(slot, Self::remove)
    }

    /// Calls `access` with the name of a slot's document, and adds that to its error.
    fn with<T>(
        &self,
        slot: &LogicalNodeId,
        access: impl FnOnce(&str) -> io::Result<T>,
    ) -> io::Result<T> {
        let name = format!("{slot}.json");
        access(&name).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", self.documents.describe(&name)))
        })
    }
}

/// Adds the path to an error.
pub fn at(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// The entries of a directory that have UTF-8 names; none if it does not exist.
pub fn names_in(dir: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(at(dir))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().into_string().ok()));
    names.filter_map(Result::transpose).collect()
}
