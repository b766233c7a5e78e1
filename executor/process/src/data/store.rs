//! Lists and deletes the data directories of one provider.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_kit::ledger::{DataSet, Ledgers, at, names_in};
use executor_plugin::{BoxFuture, DataStore, SlotData};
use executor_source::Trees;
use executor_util::task::spawn_blocking;
use reconciler_model::tree::CollectTree as _;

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

/// The directory of one data set of a slot.
struct Directory {
    path: PathBuf,
    in_use: bool,
}

fn list(state_dir: &Path) -> io::Result<Vec<SlotData>> {
    let ledgers = Ledgers::with_data(state_dir);
    ledgers.flush_blocking();

    let mut found = BTreeMap::new();
    for name in names_in(ledgers.dir())? {
        let Some((slot, set)) = DataSet::parse(&name) else { continue };
        let path = ledgers.dir().join(set.name(&slot));
        if !directory::is_empty(&path) {
            let path = directory::location(&path);
            found.insert((slot, set), Directory { path, in_use: false });
        }
    }

    let leases =
        owners(state_dir).map_err(|problem| io::Error::other(problem.message().to_string()))?;
    let releases = written::as_data(state_dir, &leases.readable)?;

    // The directory of a lease is listed even while it is empty.
    for owner in leases.readable {
        let path = match owner.data {
            Some(set) => directory::location(&ledgers.dir().join(set.name(&owner.slot))),
            // A lease of release 0.1 works in its own directory.
            None => state_dir.join(lease_name(&owner.slot, owner.ordinal)),
        };
        let set = owner.data.unwrap_or(DataSet::FIRST);
        found.insert((owner.slot, set), Directory { path, in_use: true });
    }

    let mut all = Vec::new();
    for ((slot, set), Directory { path, in_use }) in found {
        let set_aside = !in_use && ledgers.read(&slot)?.current != set;
        let id = set.name(&slot);
        all.push(SlotData { in_use, set_aside, ..SlotData::new(slot, id, describe(&path)) });
    }
    all.extend(releases);
    Ok(all)
}

fn describe(path: &Path) -> String {
    match fs::read_link(path) {
        Ok(target) => format!("link {}, whose target {} is kept", path.display(), target.display()),
        Err(_not_a_link) => format!("directory {}", path.display()),
    }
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
            delete_releases(state_dir)?;
        } else {
            let path = ledgers.dir().join(&data.id);
            directory::delete(&path).map_err(at(&path))?;
        }
    }

    // The ledger of a slot goes with its last data set.
    let staying: BTreeSet<_> =
        staying.iter().filter(|data| data.releases.is_none()).map(|data| &data.slot).collect_tree();
    for (slot, _set) in ids.iter().filter_map(|id| DataSet::parse(id)) {
        if !staying.contains(&slot) {
            ledgers.remove(&slot)?;
        }
    }
    Ok(())
}

fn delete_releases(state_dir: &Path) -> io::Result<()> {
    let trees = Trees::of_sources(state_dir);
    trees.delete_all().map_err(at(trees.root()))?;

    // A host has a store of its own. That of the driver serves its other providers too.
    let store = executor_source::Store::of(state_dir);
    if store.dir().starts_with(state_dir) {
        store.prune_older(Duration::ZERO, |_| false).map_err(at(store.dir()))?;
    }
    Ok(())
}
