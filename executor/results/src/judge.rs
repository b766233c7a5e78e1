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
    names,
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
                continue;
            }

            // The new versions of the others belong neither with its old version, nor without it. Only a
            // file that comes and goes between two fetches is not missed.
            let has_old_version = before.is_some_and(|old| old.version().is_some());
            if has_old_version || (!is_here && self.skipped.contains_key(item.path())) {
                return None;
            }
            items.extend(before.cloned());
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
                closed
                    .filter(is_gone)
                    .filter(|old| !names::is_lock(old.path()))
                    .max_by_key(|old| old.size())
            })
    }

    /// False for a file that the job keeps open, and for one that has no earlier save beside it.
    fn is_being_saved(&self, item: &Item, unsettled: Option<Unsettled>) -> bool {
        let Some(before) = self.predecessor(item) else { return false };
        let keeps_changing = self.skipped.get(item.path()).is_some_and(|one| one.changes >= 2)
            || (unsettled == Some(Unsettled::Busy) && before.path() == item.path());
        !(self.is_overdue(item) || (keeps_changing && item.size() >= before.size()))
    }

    /// False for a file that is small beside the others, such as a log or settings.
    fn may_be_save(&self, item: &Item) -> bool {
        let data = self.seen.iter().map(|one| &one.item).filter(|item| item.is_data());
        item.size() >= data.map(Item::size).max().unwrap_or(0) / 4
    }

    /// The file that a workload wrote last, if that looks cut off.
    fn cut_off(&self) -> Option<&'a Item> {
        let changed = self.changed().map(|one| &one.item).filter(|item| item.is_data());
        let newest = changed.max_by_key(|item| item.modified())?;
        let before = self.predecessor(newest)?;

        // The workload may have ended during this fetch. One that still runs at the next has meant that size.
        let was_closed = self.skipped.get(newest.path()).is_some_and(|one| !one.item.is_open);
        if self.moment == Moment::Running
            && (was_closed || newest.is_open || before.size() < TRIVIAL)
        {
            return None;
        }
        (is_much_smaller(newest.size(), before.size()) && self.may_be_save(before))
            .then_some(newest)
    }

    /// The files and folders of a save that goes on.
    fn unfinished(&self) -> BTreeSet<PathBuf> {
        let mut files = Vec::new();
        for one in self.changed().filter(|one| one.item.is_data()) {
            if !one.is_here
                || (self.is_in_flux(one) && self.is_being_saved(&one.item, one.unsettled))
            {
                files.push(&one.item);
            }
        }
        files.extend(self.cut_off());
        files
            .into_iter()
            .map(|file| self.new_folder_of(file).unwrap_or(file.path()).to_owned())
            .collect()
    }

    /// True if the file is open or empty, or has just been written to a new folder that may get more.
    fn is_in_flux(&self, Seen { item, unsettled, .. }: &Seen) -> bool {
        let is_recent = *unsettled == Some(Unsettled::Unfinished);
        if !item.is_open && !is_recent && item.size() > 0 {
            return false;
        }

        let Some(before) = self.predecessor(item) else { return false };
        if before.path() == item.path() {
            return item.is_open || (item.size() == 0 && before.size() >= TRIVIAL);
        }
        (self.may_be_save(before) || self.may_be_save(item))
            && (item.is_open || (is_recent && self.new_folder_of(item).is_some()))
    }

    /// The folder of `file`, if it is a new one beside that of an earlier save.
    fn new_folder_of(&self, file: &'a Item) -> Option<&'a Path> {
        let before = self.predecessor(file)?.path();
        let folders = file.path().ancestors().skip(1);
        let folder = folders.take_while(|folder| !before.starts_with(folder)).last()?;
        let is_known = self.last.keys().any(|path| path.starts_with(folder) && *path != folder);
        // The folder of a whole run is new once too, but it has a log.
        let has_log =
            self.seen.iter().any(|one| one.item.is_log && one.item.path().starts_with(folder));
        (!is_known && !has_log).then_some(folder)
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
