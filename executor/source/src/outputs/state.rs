//! Decides whether a fetch has brought a whole state, from which a replacement can go on.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use reconciler_model::tree::CollectTree as _;

use super::{
    names::Numbered,
    wire::{Item, Kind, Listing, Unsettled},
};

/// A checkpoint of a running job that has not grown for this long is meant to have fewer files.
const SAVE_TIME_MAX: Duration = Duration::from_mins(10);
/// A file that is open at this many fetches in a row, such as a database, holds back no others.
const OPEN_FETCHES_MAX: u32 = 3;

/// The state of the workload during a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Running,
    /// It was stopped or has failed, perhaps in the middle of a save.
    Interrupted,
    Completed,
}

/// Marks the newest checkpoint of each series as unfinished if it has fewer files than the one before it.
/// The `ignored` items are another rank's.
pub(super) fn mark_short_checkpoints(
    listing: &mut Listing,
    ignored: &BTreeSet<usize>,
    moment: Moment,
) {
    #[derive(Default)]
    struct Folder {
        files: usize,
        modified: Option<SystemTime>,
    }
    if moment == Moment::Completed {
        return;
    }
    let mut folders: BTreeMap<Numbered, Folder> = BTreeMap::new();
    for (position, item) in listing.items.iter().enumerate() {
        if let Some(checkpoint) = item.checkpoint()
            && !ignored.contains(&position)
        {
            let folder = folders.entry(checkpoint).or_default();
            folder.files += usize::from(item.kind != Kind::EmptyFolder);
            folder.modified = folder.modified.max(item.version().map(|version| version.modified));
        }
    }
    let mut series: BTreeMap<&Path, Vec<(&Path, &Folder)>> = BTreeMap::new();
    for (checkpoint, folder) in &folders {
        series.entry(&checkpoint.series).or_default().push((&checkpoint.path, folder));
    }
    let mut short = BTreeSet::new();
    for mut all in series.into_values() {
        let Some((path, newest)) = all.pop() else { continue };
        let expected = all.pop().map_or(1, |(_, before)| before.files);
        let age = newest.modified.and_then(|at| listing.now.duration_since(at).ok());
        let is_old = moment == Moment::Running && age.is_some_and(|age| age > SAVE_TIME_MAX);
        if newest.files < expected && !is_old {
            short.insert(path);
        }
    }
    for (position, item) in listing.items.iter().enumerate() {
        let target =
            if let Kind::Link(target) = &item.kind { Path::new(target) } else { item.path() };
        if target.ancestors().any(|folder| short.contains(folder)) {
            listing.unsettled.insert(position, Unsettled::Unfinished);
        }
    }
}

/// The items of one fetch, by what became of them.
#[derive(Default)]
pub(super) struct Outcome<'a> {
    /// They are here, or have arrived.
    pub(super) present: Vec<Item>,
    pub(super) unsettled: Vec<(&'a Item, Unsettled)>,
    /// They changed or went while they were being sent.
    pub(super) failed: Vec<&'a Item>,
}

impl Outcome<'_> {
    /// The state that follows `last`, or else the path that prevents one. `open_fetches` has the
    /// number of fetches in a row at which each file was open.
    pub(super) fn state(
        &self,
        last: &[Item],
        open_fetches: &BTreeMap<PathBuf, u32>,
        moment: Moment,
    ) -> Result<Vec<Item>, PathBuf> {
        if let Some(item) = self.failed.iter().find(|item| !item.is_log) {
            return Err(item.path().to_owned());
        }
        let last: BTreeMap<&Path, &Item> =
            last.iter().map(|item| (item.path(), item)).collect_tree();
        let mut kept: Vec<&Item> =
            self.failed.iter().filter_map(|log| last.get(log.path()).copied()).collect();
        for (item, why) in &self.unsettled {
            let Some(before) = last.get(item.path()) else { continue };
            let is_always_open = *why == Unsettled::Open
                && open_fetches.get(item.path()).is_some_and(|count| *count >= OPEN_FETCHES_MAX);
            if before.kind == item.kind || item.is_log || is_always_open {
                kept.push(before);
            } else if moment == Moment::Running {
                return Err(item.path().to_owned());
            } else {
                // The last fetch takes every file, so the earlier version of this checkpoint is gone.
                kept.clear();
                break;
            }
        }
        let state: Vec<Item> = self.present.iter().chain(kept).cloned().collect();
        // Some trainers delete their only checkpoint before they write the next.
        if moment != Moment::Completed
            && !state.iter().any(is_checkpoint)
            && let Some(deleted) = last.values().find(|item| is_checkpoint(item))
        {
            return Err(deleted.path().to_owned());
        }
        Ok(state)
    }
}

fn is_checkpoint(item: &Item) -> bool {
    item.version().is_some() && item.path().ancestors().any(|path| Numbered::of(path).is_some())
}
