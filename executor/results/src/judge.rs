//! Guesses whether the files of a fetch are a state that the job can go on from.
//!
//! A wrong "whole" costs one crash, after which the job gets the state before. A wrong "unfinished" costs
//! progress and shows no error. So each doubt needs an earlier save to compare with, and ends after a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use reconciler_model::{time::Timestamp, tree::CollectTree as _};

use crate::{
    copies::database_of,
    index::{Index, Skipped},
    names::{self, Numbered},
    wire::{ByPath, Item, Kind, Unsettled, by_path, bytes, has},
};

/// Deleted files of fewer bytes are no checkpoint, unless all files are that small.
const TRIVIAL: u64 = 4_096;

/// The state of the workload during a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Running,
    /// It was stopped or has failed, perhaps in the middle of a save.
    Interrupted,
    /// It has failed soon after its start.
    FailedEarly,
    Completed,
}

/// One item of a listing.
pub(crate) struct Seen {
    pub(crate) item: Item,
    pub(crate) unsettled: Option<Unsettled>,
    /// False if it changed or went while it was being sent.
    pub(crate) is_here: bool,
    /// True if it ends like a whole JSON document, such as a notebook.
    pub(crate) has_its_end: bool,
}

pub(crate) struct Judge<'a> {
    seen: &'a [Seen],
    index: &'a Index,
    /// The last whole state.
    last: ByPath<'a>,
    skipped: BTreeMap<&'a Path, &'a Skipped>,
    moment: Moment,
    now: Timestamp,
}

const fn is_much_smaller(size: u64, than: u64) -> bool {
    size < than - than / 10
}

/// The same for the files that successive saves write, such as `model_100.pt` and `model_200.pt`.
pub(crate) fn series(path: &Path) -> String {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    if stem.len() >= 8 && stem.chars().all(|c| c.is_ascii_hexdigit() || c == '-') {
        return format!("#.{}", path.extension().unwrap_or_default().display());
    }
    names::without_digits(path)
}

impl<'a> Judge<'a> {
    pub(crate) fn new(seen: &'a [Seen], index: &'a Index, moment: Moment, now: Timestamp) -> Self {
        let skipped = index.skipped.iter().map(|one| (one.item.path(), one)).collect_tree();
        Self { seen, index, last: by_path(index.states.last_whole()), skipped, moment, now }
    }

    /// The items without those of a save that goes on. `None` if that save has spoiled the one before.
    pub(crate) fn whole(&self) -> Option<Vec<Item>> {
        let has_completed = self.moment == Moment::Completed;
        let unfinished = if has_completed { BTreeSet::new() } else { self.unfinished() };
        let mut items = Vec::new();
        for Seen { item, is_here, .. } in self.seen {
            let before = self.last.get(item.path()).copied();
            let target =
                if let Kind::Link(target) = &item.kind { Path::new(target) } else { item.path() };
            let is_unfinished = target.ancestors().any(|path| unfinished.contains(path));
            if has(&self.last, item) || (*is_here && !is_unfinished) {
                items.push(item.clone());
            } else if let Some(before) = before {
                // A file that never arrives must not hold back the others.
                let is_hopeless = !is_here
                    && self.skipped.get(item.path()).is_some_and(|one| one.streak.is_long());
                if before.is_data() && !before.is_open && !is_hopeless {
                    return None;
                }
                items.push(before.clone());
            }
        }
        Some(items)
    }

    fn changed(&self) -> impl Iterator<Item = &'a Seen> {
        self.seen.iter().filter(|one| !has(&self.last, &one.item))
    }

    fn is_overdue(&self, item: &Item) -> bool {
        self.skipped.get(item.path()).is_some_and(|one| one.streak.is_overdue(self.now))
    }

    /// The newest closed file that an earlier save wrote in place of `item`, or else one that has made way for it.
    fn predecessor(&self, item: &Item) -> Option<&'a Item> {
        if let Some(before) = self.last.get(item.path()) {
            return (!before.is_open && before.size() > 0).then_some(*before);
        }
        let own = series(item.path());
        let all = self.seen.iter().map(|one| &one.item).chain(self.last.values().copied());
        all.filter(|other| other.is_data() && !other.is_open && other.path() != item.path())
            .filter(|other| series(other.path()) == own)
            .max_by_key(|other| other.modified())
            .or_else(|| {
                let is_gone = |old: &&Item| {
                    self.seen.binary_search_by(|one| one.item.path().cmp(old.path())).is_err()
                };
                let closed =
                    self.last.values().copied().filter(|old| old.is_data() && !old.is_open);
                closed.filter(is_gone).max_by_key(|old| old.size())
            })
    }

    /// False for a file that the job keeps open, and for one that has no earlier save beside it.
    fn is_being_saved(&self, item: &Item, unsettled: Option<Unsettled>) -> bool {
        let Some(before) = self.predecessor(item) else { return false };
        let keeps_changing = self.skipped.get(item.path()).is_some_and(|one| one.changes >= 2)
            || (unsettled == Some(Unsettled::Busy) && before.path() == item.path());
        !(self.is_overdue(item) || (keeps_changing && item.size() >= before.size()))
    }

    /// The file that a workload wrote last, if that looks cut off.
    fn cut_off(&self) -> Option<&'a Item> {
        let last = self
            .changed()
            .filter(|one| one.item.is_data())
            .max_by_key(|one| one.item.modified())?;
        if last.has_its_end {
            return None;
        }
        let newest = &last.item;
        let before = self.predecessor(newest)?;
        // The workload may have ended during this fetch. One that still runs at the next has meant that size.
        let was_closed = self.skipped.get(newest.path()).is_some_and(|one| !one.item.is_open);
        let has_waited =
            was_closed || self.index.doubt.is_some_and(|doubt| doubt.is_overdue(self.now));
        if self.moment == Moment::Running
            && (has_waited || newest.is_open || before.size() < TRIVIAL)
        {
            return None;
        }
        let largest =
            self.seen.iter().filter(|one| one.item.is_data()).map(|one| one.item.size()).max()?;
        (is_much_smaller(newest.size(), before.size()) && before.size() >= largest / 4)
            .then_some(newest)
    }

    /// The files and folders of a save that goes on.
    fn unfinished(&self) -> BTreeSet<PathBuf> {
        let mut files = Vec::new();
        for Seen { item, is_here, unsettled, .. } in self.changed().filter(|one| one.item.is_data())
        {
            let is_emptied = item.size() == 0
                && self.last.get(item.path()).is_some_and(|old| old.size() >= TRIVIAL);
            if ((item.is_open || is_emptied) && self.is_being_saved(item, *unsettled))
                || (!is_here && !item.is_open)
            {
                files.push(item);
            }
        }
        files.extend(self.cut_off());
        let mut paths = self.unfinished_checkpoints();
        for file in files {
            paths.insert(file.path().to_owned());
            paths.extend(self.rest_of_save(file));
        }
        paths
    }

    /// The new folder of `file`, or else the new files beside it that have its number.
    fn rest_of_save(&self, file: &Item) -> Vec<PathBuf> {
        let folder = file.path().parent().unwrap_or(Path::new(""));
        let has_sibling_folder =
            self.predecessor(file).is_some_and(|before| !before.path().starts_with(folder));
        if has_sibling_folder && !self.is_worked_in(folder) {
            return vec![folder.to_owned()];
        }
        let Some(number) = names::numbers(file.path()).into_iter().max() else { return Vec::new() };
        let new =
            self.changed().map(|one| one.item.path()).filter(|path| !self.last.contains_key(path));
        new.filter(|path| path.parent() == Some(folder) && names::numbers(path).contains(&number))
            .map(Path::to_owned)
            .collect()
    }

    /// True for the folder of a run. That of a checkpoint is written once, and has no log.
    fn is_worked_in(&self, folder: &Path) -> bool {
        let mut within =
            self.seen.iter().map(|one| &one.item).filter(|item| item.path().starts_with(folder));
        within.any(|item| {
            let is_rewritten = self
                .skipped
                .get(item.path())
                .is_some_and(|before| !before.item.is_open && before.item.kind != item.kind);
            (item.is_log
                && (item.is_open || item.path().extension().is_some_and(|end| end == "log")))
                || is_rewritten
                || self.last.contains_key(item.path())
                || self.is_overdue(item)
        })
    }

    /// The newest numbered folder of each series, if it changes or has fewer files than the one before.
    fn unfinished_checkpoints(&self) -> BTreeSet<PathBuf> {
        let mut folders: BTreeMap<Numbered, Vec<&Seen>> = BTreeMap::new();
        for one in self.seen {
            if let Some(checkpoint) = one.item.checkpoint() {
                folders
                    .entry(checkpoint)
                    .or_default()
                    .extend((one.item.kind != Kind::EmptyFolder).then_some(one));
            }
        }
        let mut all_series: BTreeMap<&Path, Vec<_>> = BTreeMap::new();
        for (checkpoint, files) in &folders {
            all_series.entry(&checkpoint.series).or_default().push((&checkpoint.path, files));
        }
        let mut unfinished = BTreeSet::new();
        for mut all in all_series.into_values() {
            let Some((path, files)) = all.pop() else { continue };
            let before = all.pop().map(|(_, files)| files.len());
            let has_open_file = before.is_some() && files.iter().any(|one| one.item.is_open);
            let may_be_run = before.is_none() && names::is_number(path);
            let changes = files
                .iter()
                .any(|one| one.unsettled == Some(Unsettled::Unfinished) || !one.is_here);
            if (files.len() < before.unwrap_or(1) || has_open_file || (changes && !may_be_run))
                && !self.is_worked_in(path)
            {
                unfinished.insert(path.clone());
            }
        }
        unfinished
    }

    /// The files of the last state that the job has deleted without a successor. They stay in the next, because
    /// some trainers delete their only checkpoint before they write another.
    pub(crate) fn deleted_early(&self, items: &[Item]) -> Vec<Item> {
        let is_overdue = self.index.carrying.is_some_and(|streak| streak.is_overdue(self.now));
        if self.moment == Moment::Completed || (is_overdue && self.moment == Moment::Running) {
            return Vec::new();
        }
        let present: BTreeSet<_> =
            items.iter().flat_map(|item| item.path().ancestors()).collect_tree();
        let files: BTreeSet<_> = items
            .iter()
            .filter(|item| item.kind != Kind::EmptyFolder)
            .map(Item::path)
            .collect_tree();
        let closed = || items.iter().filter(|item| item.size() > 0 && !item.is_open);
        let mut newest: BTreeMap<String, &Item> = BTreeMap::new();
        for item in closed() {
            let known = newest.entry(series(item.path())).or_insert(item);
            if item.modified() > known.modified() {
                *known = item;
            }
        }
        let mut gone = Vec::new();
        for old in self
            .last
            .values()
            .filter(|old| old.size() > 0 && !old.is_open && database_of(old.path()).is_none())
        {
            let has_successor = newest.get(&series(old.path())).is_some_and(|new| {
                new.modified() >= old.modified() && !is_much_smaller(new.size(), old.size())
            });
            let is_taken = present.contains(old.path())
                || old.path().ancestors().any(|path| files.contains(path));
            if !is_taken && !has_successor && !names::is_lock(old.path()) {
                gone.push(Item::clone(old));
            }
        }
        let extensions: BTreeSet<_> = gone.iter().map(|old| old.path().extension()).collect_tree();
        let new = closed().filter(|new| {
            !self.last.contains_key(new.path()) && extensions.contains(&new.path().extension())
        });
        let saved = self.last.values().filter(|old| old.is_data()).map(|old| old.size()).max();
        let is_trivial = bytes(&gone) < TRIVIAL.min(saved.unwrap_or(0) / 4);
        if is_trivial || !is_much_smaller(bytes(new), bytes(&gone)) {
            gone.clear();
        }
        gone
    }
}
