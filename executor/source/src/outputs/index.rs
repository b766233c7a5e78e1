//! What the driver's machine remembers of a slot's outputs.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
};

use executor_util::atomic_file::write_private;
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    home::Run,
    wire::{Item, Kind, Listing, Version},
};

const INDEX: &str = "files.json";
const GIVEN: &str = "given.json";
/// The fetches in a row without a whole state after which that is reported.
const MISSES_REPORTED: u32 = 2;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Index {
    /// The [`Run::id`] that the folder belongs to. Empty before the first fetch.
    pub(super) job: String,
    pub(super) code: String,
    /// The last whole state.
    pub(super) state: Vec<Item>,
    pub(super) newer_on: NewerOn,
    /// Everything that fetches have put into the folder.
    pub(super) fetched: Vec<Item>,
    /// The items that have arrived, and may not be in their places yet.
    pub(super) installing: Vec<Item>,
    /// The files that were open at the last fetch, each with the number of such fetches in a row.
    open: Vec<(OsString, u32)>,
    /// The fetches in a row that have brought no whole state.
    misses: u32,
    /// The files of the state, which is all that version 0.1.2 writes and reads.
    files: Vec<(OsString, Version)>,
}

/// The attempt that may have written more than the state has.
#[derive(Default, Serialize, Deserialize)]
pub(super) enum NewerOn {
    #[default]
    Unknown,
    Attempt(String),
    None,
}

/// A file that is missing or damaged counts as empty, which only makes a fetch start over.
fn read<T: DeserializeOwned + Default>(path: &Path) -> T {
    fs::read(path).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

impl Index {
    pub(super) fn new(run: &Run) -> Self {
        Self { job: run.id.clone(), code: run.code.clone(), ..Self::default() }
    }

    pub(super) fn read(dir: &Path) -> Self {
        let mut index: Self = read(&dir.join(INDEX));
        if index.code.is_empty() {
            // Version 0.1.2 has stored it only as the third word of the id.
            index.job.split(' ').nth(2).unwrap_or_default().clone_into(&mut index.code);
        }
        if index.state.is_empty() && !index.files.is_empty() {
            let item =
                |(path, version): &(OsString, Version)| Item::new(path, Kind::File(*version));
            index.state = index.files.iter().map(item).collect();
            index.fetched = index.state.clone();
        }
        index
    }

    pub(super) fn write(&mut self, dir: &Path) -> io::Result<()> {
        let file = |item: &Item| Some((item.name.clone(), item.version()?));
        self.files = self.state.iter().filter_map(file).collect();
        write_private(&dir.join(INDEX), &serde_json::to_vec(self)?)
    }

    pub(super) fn open_fetches(&self) -> BTreeMap<PathBuf, u32> {
        self.open.iter().map(|(path, count)| (path.into(), *count)).collect_tree()
    }

    /// Notes the files that are open at this fetch.
    pub(super) fn count_open<'a>(&mut self, paths: impl Iterator<Item = &'a Path>) {
        let before = self.open_fetches();
        let count = |path: &Path| before.get(path).map_or(1, |count| count.saturating_add(1));
        self.open = paths.map(|path| (path.into(), count(path))).collect();
    }

    /// Notes the result of a fetch. Returns the obstacle to a whole state, if that has lasted.
    pub(super) fn add(
        &mut self,
        arrived: &[Item],
        state: Result<&[Item], &PathBuf>,
    ) -> Option<PathBuf> {
        // The state may have files that were here before the index knew them.
        let new = state.unwrap_or_default().iter().chain(arrived);
        let all = self
            .fetched
            .iter()
            .chain(new)
            .filter(|item| !matches!(item.kind, Kind::OutsideLink(_)));
        let by_path: BTreeMap<&Path, &Item> = all.map(|item| (item.path(), item)).collect_tree();
        self.fetched = by_path.into_values().cloned().collect();
        match state {
            Ok(state) => {
                self.state = state.to_vec();
                self.misses = 0;
                None
            }
            Err(obstacle) => {
                self.misses = self.misses.saturating_add(1);
                (self.misses >= MISSES_REPORTED).then(|| obstacle.clone())
            }
        }
    }
}

/// The items of other ranks that a node got at its last start. They are not fetched from it.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Given {
    job: String,
    items: Vec<Item>,
}

impl Given {
    pub(super) fn new(run: &Run, items: impl Iterator<Item = Item>) -> Self {
        Self { job: run.id.clone(), items: items.collect() }
    }

    pub(super) fn read(dir: &Path, run: &Run) -> Self {
        let given: Self = read(&dir.join(GIVEN));
        if given.job == run.id { given } else { Self::default() }
    }

    pub(super) fn write(&self, dir: &Path) -> io::Result<()> {
        write_private(&dir.join(GIVEN), &serde_json::to_vec(self)?)
    }

    /// The positions of those that the node has not changed.
    pub(super) fn positions_in(&self, listing: &Listing) -> BTreeSet<usize> {
        let given: BTreeMap<&Path, &Kind> =
            self.items.iter().map(|item| (item.path(), &item.kind)).collect_tree();
        let is_given = |(_, item): &(usize, &Item)| given.get(item.path()) == Some(&&item.kind);
        listing
            .items
            .iter()
            .enumerate()
            .filter(is_given)
            .map(|(position, _)| position)
            .collect_tree()
    }
}
