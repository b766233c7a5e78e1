//! What the driver's machine remembers of a slot's outputs.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
};

use executor_util::atomic_file::{if_found, write_private};
use reconciler_model::{
    time::{Millis, Timestamp},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    home::Run,
    states::{State, States},
    wire::{Item, Kind, Listing, Version, at, by_path, has},
};

const INDEX: &str = "files.json";
const GIVEN: &str = "given.json";
/// The fetches in a row without a file after which that is reported.
const SKIPS_REPORTED: u32 = 3;
/// No save takes longer.
const SAVE_TIME_MAX: Millis = Millis::from_secs(600);

/// Fetches in a row.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Streak {
    since: Timestamp,
    fetches: u32,
}

impl Streak {
    pub(crate) fn after(before: Option<Self>, now: Timestamp) -> Self {
        let before = before.unwrap_or(Self { since: now, fetches: 0 });
        Self { fetches: before.fetches.saturating_add(1), ..before }
    }

    pub(crate) const fn is_long(self) -> bool {
        self.fetches >= SKIPS_REPORTED
    }

    pub(crate) fn is_overdue(self, now: Timestamp) -> bool {
        self.fetches >= 2 && now.since(self.since) >= SAVE_TIME_MAX
    }
}

/// An item of the last listing that the last whole state lacks.
#[derive(Serialize, Deserialize)]
pub(crate) struct Skipped {
    pub(crate) item: Item,
    pub(crate) streak: Streak,
    /// How often it has changed between those fetches.
    pub(crate) changes: u32,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Index {
    /// The [`Run::id`] that the folder belongs to. Empty before the first fetch.
    pub(crate) job: String,
    pub(crate) code: String,
    pub(crate) states: States,
    /// The revision that has rejected states. Another one gets them again.
    pub(crate) revision: String,
    pub(crate) has_failed_early: bool,
    /// The last whole state, which is all that version 0.1.3 writes and reads.
    state: Vec<Item>,
    pub(crate) newer_on: NewerOn,
    /// Everything that fetches have put into the folder.
    pub(crate) fetched: Vec<Item>,
    /// The items that have arrived, and may not be in their places yet.
    pub(crate) installing: Vec<Item>,
    pub(crate) skipped: Vec<Skipped>,
    /// The fetches that have brought no whole state.
    pub(crate) doubt: Option<Streak>,
    /// The fetches whose states have kept files that the job has deleted.
    pub(crate) carrying: Option<Streak>,
    /// The files of the state, which is all that version 0.1.2 writes and reads.
    files: Vec<(OsString, Version)>,
}

/// The attempt that may have written more than the state has.
#[derive(Default, Serialize, Deserialize)]
pub(crate) enum NewerOn {
    #[default]
    Unknown,
    Attempt(String),
    None,
}

/// A file that is missing or damaged counts as empty, which makes a fetch start over. One that cannot be
/// read is an error, because it may still list states.
fn read<T: DeserializeOwned + Default>(path: &Path) -> io::Result<T> {
    let json = if_found(fs::read(path)).map_err(at(path))?;
    Ok(json.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default())
}

impl Index {
    pub(crate) fn new(run: &Run) -> Self {
        Self { job: run.id.clone(), code: run.code.clone(), ..Self::default() }
    }

    pub(crate) fn read(dir: &Path) -> io::Result<Self> {
        let mut index: Self = read(&dir.join(INDEX))?;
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
        if index.states.whole.is_empty() && !index.state.is_empty() {
            index.states.whole.push(State::new(index.state.clone(), Timestamp::ZERO));
        }
        Ok(index)
    }

    pub(crate) fn write(&mut self, dir: &Path) -> io::Result<()> {
        let file = |item: &Item| Some((item.name.clone(), item.version()?));
        self.state = self.states.last_whole().to_vec();
        self.files = self.state.iter().filter_map(file).collect();
        write_private(&dir.join(INDEX), &serde_json::to_vec(self)?)
    }

    /// Notes those of the `listed` items that a replacement would not get.
    pub(crate) fn note_skipped<'a>(
        &mut self,
        listed: impl Iterator<Item = &'a Item>,
        now: Timestamp,
    ) {
        let whole = by_path(self.states.last_whole());
        let known: BTreeMap<_, _> =
            self.skipped.iter().map(|one| (one.item.path(), one)).collect_tree();
        let mut skipped = Vec::new();
        for item in listed.filter(|item| !has(&whole, item)) {
            let before = known.get(item.path());
            let changes = before
                .map_or(0, |one| one.changes.saturating_add((one.item.kind != item.kind).into()));
            skipped.push(Skipped {
                item: item.clone(),
                streak: Streak::after(before.map(|one| one.streak), now),
                changes,
            });
        }
        self.skipped = skipped;
    }

    /// The file to report, if several fetches have skipped any.
    pub(crate) fn obstacle(&self) -> Option<PathBuf> {
        let is_stuck = self.doubt.is_some_and(Streak::is_long);
        let all = self
            .skipped
            .iter()
            .filter(|one| one.item.version().is_some() && (is_stuck || one.streak.is_long()));
        let worst =
            all.max_by_key(|one| (one.item.is_data(), one.item.is_open, one.item.size()))?;
        Some(worst.item.path().to_owned())
    }

    pub(crate) fn note_fetched(&mut self, items: &[Item]) {
        let mut all = by_path(&self.fetched);
        all.extend(by_path(items));
        self.fetched = all.into_values().cloned().collect();
    }
}

/// The items of other ranks that a node got at its last start. They are not fetched from it.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Given {
    job: String,
    items: Vec<Item>,
}

impl Given {
    pub(crate) fn new(run: &Run, items: impl Iterator<Item = Item>) -> Self {
        Self { job: run.id.clone(), items: items.collect() }
    }

    pub(crate) fn read(dir: &Path, run: &Run) -> io::Result<Self> {
        let given: Self = read(&dir.join(GIVEN))?;
        Ok(if given.job == run.id { given } else { Self::default() })
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        write_private(&dir.join(GIVEN), &serde_json::to_vec(self)?)
    }

    /// The positions of those that the node has not changed.
    pub(crate) fn positions_in(&self, listing: &Listing) -> BTreeSet<usize> {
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
