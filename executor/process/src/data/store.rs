//! Lists and deletes the data directories of one provider.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_kit::ledger::{DataSet, Ledgers, at, names_in};
use executor_plugin::{BoxFuture, DataStore, SlotData};
use executor_source::Trees;
use executor_util::task::spawn_blocking;
use reconciler_model::{id::LogicalNodeId, tree::CollectTree as _};

use super::directory;
use crate::{
    lease::{files::lease_name, owners::owners},
    source::written,
};

/// The data directories under a provider's state directory.
#[derive(Debug)]
pub(crate) struct Store(pub(crate) PathBuf);

impl DataStore for Store {
    fn list(&self) -> BoxFuture<'_, io::Result<Vec<SlotData>>> {
        let state_dir = self.0.clone();
        Box::pin(async { spawn_blocking(move || list(&state_dir)).await? })
    }

    fn delete<'a>(&'a self, data: &'a [SlotData]) -> BoxFuture<'a, io::Result<()>> {
        let state_dir = self.0.clone();
        let ids = data.iter().map(|data| data.id.clone()).collect_tree();
        Box::pin(async { spawn_blocking(move || delete(&state_dir, &ids)).await? })
    }
}

fn list(state_dir: &Path) -> io::Result<Vec<SlotData>> {
    let ledgers = Ledgers::with_data(state_dir);
    ledgers.flush_blocking();
    let path = |slot: &LogicalNodeId, set: DataSet| ledgers.dir().join(set.name(slot));
    let mut found = BTreeMap::new();
    for (slot, set) in names_in(ledgers.dir())?.iter().filter_map(|name| DataSet::parse(name)) {
        let path = path(&slot, set);
        if !directory::is_empty(&path) {
            found.insert((slot, set), (directory::location(&path), false));
        }
    }
    let leases =
        owners(state_dir).map_err(|problem| io::Error::other(problem.message().to_string()))?;
    let releases = written::as_data(state_dir, &leases.readable)?;
    for owner in leases.readable {
        let lease = state_dir.join(lease_name(&owner.slot, owner.ordinal));
        let location = match owner.data {
            Some(set) => directory::location(&path(&owner.slot, set)),
            None => lease,
        };
        found.insert((owner.slot, owner.data.unwrap_or(DataSet::FIRST)), (location, true));
    }
    let describe = |((slot, set), (location, in_use)): ((_, DataSet), (PathBuf, bool))| {
        let set_aside = !in_use && ledgers.read(&slot)?.current != set;
        let location = match std::fs::read_link(&location) {
            Ok(target) => {
                format!("link {}, whose target {} is kept", location.display(), target.display())
            }
            Err(_) => format!("directory {}", location.display()),
        };
        let id = set.name(&slot);
        Ok(SlotData { in_use, set_aside, ..SlotData::new(slot, id, location) })
    };
    found.into_iter().map(describe).chain(releases.map(Ok)).collect()
}

fn delete(state_dir: &Path, ids: &BTreeSet<String>) -> io::Result<()> {
    let ledgers = Ledgers::with_data(state_dir);
    let (doomed, staying): (Vec<_>, Vec<_>) =
        list(state_dir)?.into_iter().partition(|data| ids.contains(&data.id));
    if let Some(used) = doomed.iter().find(|data| data.in_use) {
        return Err(io::Error::other(format!("{} is still in use", used.location)));
    }
    for data in &doomed {
        if data.releases.is_some() {
            let trees = Trees::of_sources(state_dir);
            trees.delete_all().map_err(at(trees.root()))?;
            // A host has a store of its own. That of the driver serves its other providers too.
            let store = executor_source::Store::of(state_dir);
            if store.dir().starts_with(state_dir) {
                store.prune_older(Duration::ZERO, |_| false).map_err(at(store.dir()))?;
            }
            continue;
        }
        let path = ledgers.dir().join(&data.id);
        directory::delete(&path).map_err(at(&path))?;
    }
    let staying: BTreeSet<_> =
        staying.iter().filter(|data| data.releases.is_none()).map(|data| &data.slot).collect_tree();
    let slots = ids.iter().filter_map(|id| DataSet::parse(id)).map(|(slot, _)| slot);
    slots.filter(|slot| !staying.contains(slot)).try_for_each(|slot| ledgers.remove(&slot))
}
