//! Reports the files that nodes wrote into their releases, for plans, `status` and `down`.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    io,
    path::Path,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_plugin::{ReleaseContent, Replaced, SlotData, Warning, Written};
use executor_source::Trees;
use executor_util::{disk::byte_size, mutex::locked};
use reconciler_model::{
    drift::DriftKind, id::LogicalNodeId, observed::LeaseId, tree::CollectTree as _,
};
use tokio::sync::Notify;

use super::release::key_of;
use crate::lease::files::Owner;

/// The id of the releases among the slot data.
pub(crate) const DATA_ID: &str = "releases";
/// Only a person changes the directories that no node runs from.
const UNUSED_PAUSE: Duration = Duration::from_mins(1);

/// Caches the size of the files in unused releases, which is asked for after every listing.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// Gets a notification when the findings may have changed.
    pub(crate) stale: Arc<Notify>,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    unused: Vec<String>,
    /// Those of `unused` that had no written files, which a deploy need not read again.
    clean: BTreeSet<String>,
    left_behind: Option<Cached<Option<u64>>>,
}

#[derive(Debug)]
struct Cached<T> {
    value: T,
    until: Instant,
}

impl Survey {
    pub(crate) fn warnings(&self, state_dir: &Path) -> io::Result<Vec<Warning>> {
        let trees = Trees::of_sources(state_dir);
        let users = trees.users()?;
        let mut known = locked(&self.known);
        known.refresh(&trees, &users.values().collect_tree())?;
        let left_behind = known.left_behind.as_ref().and_then(|cached| cached.value);
        let Some((bytes, slot)) = left_behind.zip(any_slot(&trees)?) else { return Ok(Vec::new()) };

        let warning = Warning::new(slot, LeaseId::new(DATA_ID), DriftKind::Unhealthy);
        Ok(vec![Warning { written: Some(Written::LeftBehind { bytes }), ..warning }])
    }
}

impl Known {
    fn refresh(&mut self, trees: &Trees, used: &BTreeSet<&String>) -> io::Result<()> {
        let mut unused = trees.sealed()?;
        unused.retain(|key| !used.contains(key));

        let now = Instant::now();
        let mut until = self.left_behind.as_ref().map_or(now, |cached| cached.until);
        if until <= now {
            self.clean.clear();
            until = now + UNUSED_PAUSE;
        } else if unused == self.unused {
            return Ok(());
        }
        self.clean.retain(|key| unused.contains(key));
        let value = written_bytes(trees, &unused, &mut self.clean)?;
        self.left_behind = Some(Cached { value, until });
        self.unused = unused;
        Ok(())
    }
}

/// Reads the directories that `nodes` run from, or have crashed in.
pub(crate) fn of_nodes(state_dir: &Path, nodes: &[Replaced]) -> io::Result<Vec<Warning>> {
    let trees = Trees::of_sources(state_dir);
    let users = trees.users()?;
    let mut found = BTreeMap::new();
    let mut reported = BTreeSet::new();
    let mut reports = Vec::new();

    for node in nodes {
        let request = &node.request;
        let in_use = users.get(&request.attempt.uuid.to_string()).cloned();
        let Some(key) = in_use.or_else(|| key_of(&request.spec)) else { continue };

        // The nodes of a group share their directory, and other groups may do so too.
        if !trees.is_ready(&key) || !reported.insert((&request.slot.group, key.clone())) {
            continue;
        }
        let dir = trees.path(&key);
        let changes = match found.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let changes = trees.written(entry.key())?;
                entry.insert(changes)
            }
        };

        let lacking = changes.without(|path| {
            node.gives_up(path) || node.volumes.iter().any(|kept| kept.contains(path))
        });
        reports.push(node.report(Written::InUse(lacking.data())));
        reports.push(node.report(Written::Databases(lacking.databases(&dir)?)));
    }
    Ok(reports)
}

/// The size of the files in the directories `keys`, and in those that were removed.
/// Skips the directories in `clean`, and adds to it those without such files.
fn written_bytes(
    trees: &Trees,
    keys: &[String],
    clean: &mut BTreeSet<String>,
) -> io::Result<Option<u64>> {
    let mut sizes = Vec::from_iter(trees.left_behind()?.bytes());
    for key in keys {
        if clean.contains(key) {
            continue;
        }
        if let Some(bytes) = trees.written(key)?.bytes() {
            sizes.push(bytes);
        } else {
            clean.insert(key.clone());
        }
    }
    Ok(sizes.into_iter().reduce(u64::saturating_add))
}

fn any_slot(trees: &Trees) -> io::Result<Option<LogicalNodeId>> {
    Ok(trees.groups()?.into_iter().max().map(|group| LogicalNodeId::new(group, 0)))
}

/// All releases as one piece of data, if there are any. They are read only once no node runs from them.
pub(crate) fn as_data(state_dir: &Path, leases: &[Owner]) -> io::Result<Option<SlotData>> {
    let trees = Trees::of_sources(state_dir);
    let Some(slot) = any_slot(&trees)? else { return Ok(None) };
    let users = trees.users()?;
    let in_use = leases.iter().any(|owner| users.contains_key(&owner.attempt.to_string()));
    let bytes = if in_use {
        None
    } else {
        let written = written_bytes(&trees, &trees.sealed()?, &mut BTreeSet::new())?;
        written.into_iter().chain(trees.cached()?.bytes()).reduce(u64::saturating_add)
    };
    let files =
        bytes.map_or("any files".to_owned(), |bytes| format!("{} of files", byte_size(bytes)));
    let location = format!(
        "directory {} (all releases, with {files} that nodes wrote there)",
        trees.root().display()
    );
    let content = if bytes.is_some() { ReleaseContent::WrittenFiles } else { ReleaseContent::Code };
    Ok(Some(SlotData {
        in_use,
        releases: Some(content),
        ..SlotData::new(slot, DATA_ID.to_owned(), location)
    }))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_clean_release_is_read_again_after_a_rollback_or_a_pause() {
        let dir = tempfile::tempdir().unwrap();
        let trees = Trees::of_sources(dir.path());
        let [old, new] = ["old", "new"].map(str::to_owned);
        for key in [&old, &new] {
            trees.ensure(key, Instant::now(), |_| (), |dir, _| fs::create_dir(dir)).unwrap();
        }
        let left_behind = |known: &mut Known, used: &String| {
            known.refresh(&trees, &[used].into()).unwrap();
            known.left_behind.as_ref().unwrap().value
        };
        let mut known = Known::default();
        assert_eq!(left_behind(&mut known, &new), None);
        assert_eq!(left_behind(&mut known, &old), None);
        fs::write(trees.path(&old).join("upload"), "abc").unwrap();
        assert_eq!(left_behind(&mut known, &new), Some(3));

        assert_eq!(left_behind(&mut known, &old), None);
        fs::write(trees.path(&new).join("note"), "a").unwrap();
        known.left_behind.as_mut().unwrap().until = Instant::now();
        assert_eq!(left_behind(&mut known, &old), Some(1));
    }
}
