//! The states of one slot, and the order in which a job tries them.

use std::path::PathBuf;

use reconciler_model::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    judge::series,
    names::is_table,
    wire::{Item, by_path, bytes, has},
};

/// The states that a resumed job may add without a real save, before they count as progress.
const UNPROVEN_MAX: usize = 3;
const SETTINGS_MAX: u64 = 64 << 10;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct State {
    pub(crate) items: Vec<Item>,
    /// The first and the last round of fetches at which it was the newest.
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
    /// The bytes that the job wrote for it.
    written: u64,
    /// True if the job has failed on it, or the other ranks have none to match it.
    pub(crate) is_rejected: bool,
    /// True while it is only the state that the job was given, with small changes such as new settings.
    is_unproven: bool,
    /// True if the job that wrote it has left it alone for a whole fetch.
    was_seen_again: bool,
    /// True if it has files that the job has deleted, so that its new files may be part of a save.
    has_deleted_files: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct States {
    /// Those that look whole, oldest first.
    pub(crate) whole: Vec<State>,
    /// All files of the last fetch, if that came during a save.
    pub(crate) unfinished: Option<State>,
    /// True while the job's start is only one fetch before the oldest state.
    pub(crate) reach_start: bool,
    /// True from a resume until the job has saved.
    pub(crate) is_on_trial: bool,
}

/// The size of the files in `items` that `others` lack, without logs.
fn own_bytes(items: &[Item], others: &[Item]) -> u64 {
    let others = by_path(others);
    bytes(items.iter().filter(|item| item.is_data() && !has(&others, item)))
}

impl State {
    pub(crate) fn new(items: Vec<Item>, at: Timestamp) -> Self {
        Self { items, from: at, until: at, ..Self::default() }
    }

    /// The newest of its large closed files that `other` lacks, or the numbered folder around that.
    fn name_beside(&self, other: &[Item]) -> Option<PathBuf> {
        let other = by_path(other);
        let is_own = |item: &&Item| item.is_data() && !item.is_open && !has(&other, item);
        let data = || self.items.iter().filter(is_own);
        let largest = data().map(Item::size).max()?;
        let large = data().filter(|item| item.size() >= largest / 2);
        let newest = large.max_by_key(|item| item.modified())?;
        Some(newest.checkpoint().map_or_else(|| newest.path().to_owned(), |folder| folder.path))
    }

    fn lacks_a_file_of(&self, other: &Self) -> bool {
        let own = by_path(&self.items);
        other.items.iter().any(|item| !own.contains_key(item.path()))
    }

    /// True if only its logs have grown.
    fn continues_as(&self, items: &[Item]) -> bool {
        self.items.len() == items.len()
            && self
                .items
                .iter()
                .zip(items)
                .all(|(old, new)| old.name == new.name && (new.is_log || old.kind == new.kind))
    }
}

impl States {
    pub(crate) fn all(&self) -> impl Iterator<Item = &State> {
        self.whole.iter().chain(&self.unfinished)
    }

    pub(crate) fn newest(&self) -> Option<&State> {
        self.whole.iter().rfind(|state| !state.is_rejected)
    }

    /// Names the save in `state`. A large file that never changes is no save.
    pub(crate) fn name_of(&self, state: &State) -> Option<PathBuf> {
        let earlier = self.whole.iter().take_while(|other| !std::ptr::eq(*other, state)).last();
        let own = earlier.and_then(|earlier| state.name_beside(&earlier.items));
        own.or_else(|| state.name_beside(&[]))
    }

    pub(crate) fn newest_mut(&mut self) -> Option<&mut State> {
        self.whole.iter_mut().rfind(|state| !state.is_rejected)
    }

    pub(crate) fn last_whole(&self) -> &[Item] {
        self.newest().map_or(&[], |state| &state.items)
    }

    /// The state with the last save, even if the job has failed on it.
    pub(crate) fn newest_proven(&self) -> Option<&State> {
        self.whole.iter().rfind(|state| !state.is_unproven)
    }

    /// True while a job has an earlier state than that, and has not saved since.
    pub(crate) fn has_gone_back(&self) -> bool {
        self.is_on_trial && self.newest_proven().is_some_and(|state| state.is_rejected)
    }

    /// The number of other states, which a job that fails on the newest would try.
    pub(crate) fn alternatives(&self) -> usize {
        let proven = self.all().filter(|state| !state.is_unproven).count();
        (proven + usize::from(self.may_be_first_save())).saturating_sub(1)
    }

    /// Returns true if `items` have a new save.
    pub(crate) fn add(
        &mut self,
        items: Vec<Item>,
        has_deleted_files: bool,
        at: Timestamp,
        keep: usize,
    ) -> bool {
        let before = by_path(self.last_whole());
        let has_more_rows = items.iter().any(|new| {
            is_table(new.path())
                && before.get(new.path()).is_some_and(|old| new.size() > old.size())
        });
        if has_more_rows && self.is_on_trial {
            self.is_on_trial = false;
            self.whole.iter_mut().for_each(|state| state.is_unproven = false);
        }
        let is_on_trial = self.is_on_trial;
        if let Some(last) = self.newest_mut().filter(|last| last.continues_as(&items)) {
            last.items = items;
            last.until = at;
            last.was_seen_again |= !is_on_trial;
            return has_more_rows;
        }
        let written = own_bytes(&items, self.last_whole());
        let unproven = self.whole.iter().filter(|state| state.is_unproven).count();
        self.is_on_trial &= unproven < UNPROVEN_MAX && !self.is_save(&items, written);
        let is_unproven = self.is_on_trial;
        self.whole.push(State { written, is_unproven, has_deleted_files, ..State::new(items, at) });
        if !self.is_on_trial {
            self.whole.retain(|state| !state.is_unproven);
            while self.whole.len() > keep.max(1) {
                self.whole.remove(self.least_useful());
                self.reach_start = false;
            }
        }
        !self.is_on_trial && written > 0
    }

    /// True if the `written` bytes of `items` are more than the settings that a job writes at its start.
    fn is_save(&self, items: &[Item], written: u64) -> bool {
        // The first state may have a data set, so it counts only if it is alone.
        let proven: Vec<_> = self.whole.iter().filter(|state| !state.is_unproven).collect();
        let saves = &proven[usize::from(proven.len() > 1)..];
        let usual = saves.iter().map(|state| state.written).max().unwrap_or(u64::MAX);
        let latest = saves.iter().filter_map(|state| {
            state.items.iter().filter(|item| item.is_data()).max_by_key(|item| item.modified())
        });
        let names: Vec<_> = latest.map(|item| series(item.path())).collect();
        let last = by_path(self.last_whole());
        let is_alike =
            items.iter().any(|item| !has(&last, item) && names.contains(&series(item.path())));
        (written > usual / 2 && written > SETTINGS_MAX) || (is_alike && written > usual / 10)
    }

    /// A rejected state, or else the oldest. But changes of small files never push out the last save but one,
    /// and part of a save never the one before it, whether that was deleted for it or is still beside it.
    fn least_useful(&self) -> usize {
        let pairs = self.whole.iter().zip(self.whole.iter().skip(1));
        let losses: Vec<u64> =
            pairs.map(|(state, next)| own_bytes(&state.items, &next.items)).collect();
        let most = losses.iter().copied().max().unwrap_or(0);
        let rejected = self.whole.iter().position(|state| state.is_rejected);
        let is_small = |at: usize| losses[at] < most / 10;
        let is_redundant = |&at: &usize| {
            let state = &self.whole[at];
            let next = &self.whole[at + 1];
            let was_deleted = !state.has_deleted_files && next.has_deleted_files;
            // New files may be the start of a save, so the first of several similar states stays.
            let is_first = at == 0 || !is_small(at - 1) || state.written >= most / 10;
            is_small(at) && !was_deleted && !(is_first && state.lacks_a_file_of(next))
        };
        rejected.or_else(|| (0..losses.len()).find(is_redundant)).unwrap_or(0)
    }

    /// Forgets the small changes of a job that has failed on the state which it was given.
    pub(crate) fn drop_unproven(&mut self) {
        self.whole.retain(|state| !state.is_unproven);
    }

    /// Goes on to the state before. After the oldest come the unfinished one, no files, and the newest again.
    pub(crate) fn reject(&mut self) {
        let Some(newest) = self.newest_mut() else { return self.forgive() };
        newest.is_rejected = true;
        if self.newest().is_some() {
            return;
        }
        if let Some(unfinished) = self.unfinished.take() {
            self.whole.insert(0, unfinished);
        } else if !self.may_be_first_save() {
            self.forgive();
        }
    }

    /// True if the only state may be part of the job's first save, so that a start without files loses nothing.
    fn may_be_first_save(&self) -> bool {
        let [only] = self.whole.as_slice() else { return false };
        let has_open_file = only.items.iter().any(|item| item.is_data() && item.is_open);
        self.reach_start
            && only.items.iter().any(Item::is_data)
            && (has_open_file || !only.was_seen_again)
    }

    pub(crate) fn forgive(&mut self) {
        self.drop_unproven();
        self.whole.iter_mut().for_each(|state| state.is_rejected = false);
    }
}
