//! The driver's end of a fetch. It takes every file that it can get, and records them as a state.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
};

use reconciler_model::{time::Timestamp, tree::CollectTree as _};

use crate::{
    copies::database_of,
    home::{Home, has_real_parents},
    index::{Given, NewerOn, Streak},
    judge::{Judge, Moment, Seen},
    receive::{is_in, make_room, read_listing, remove_empty_parents},
    states::{State, States},
    versions::link_or_copy,
    wire::{Item, Kind, Listing, Unsettled, at, by_path, has},
};

#[derive(Clone, Copy)]
pub struct FetchOptions {
    pub moment: Moment,
    /// Deletes the files that the job has deleted, once a newer state is whole.
    pub mirror: bool,
    /// The number of whole states to keep.
    pub keep: usize,
    /// The same for the ranks that are fetched from together.
    pub round: Timestamp,
}

/// The result of a fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Received {
    /// The files of the node that are here, in this version or an earlier one.
    pub files: u64,
    pub bytes: u64,
    /// A file that changed or went while it was being sent.
    pub failed: Option<PathBuf>,
    /// A file that several fetches in a row have skipped.
    pub obstacle: Option<PathBuf>,
    /// The size of the files here that the job has deleted.
    pub surplus: u64,
    /// After a last fetch, the folder with a save that looks cut off, and so has replaced no result.
    pub held_back: Option<PathBuf>,
    /// Names the newest state.
    pub save: Option<PathBuf>,
    /// True if the job has saved since the last fetch.
    pub is_new_save: bool,
}

impl Home {
    /// Gets the files that are new or have changed.
    pub fn fetch(
        &mut self,
        options: FetchOptions,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<Received> {
        let listing = read_listing(from)?;
        self.claim()?;
        let mut seen = self.download(&listing, from, to)?;
        self.mark_open(&mut seen, options.moment);
        let judge = Judge::new(&seen, &self.index, options.moment, options.round);
        let mut whole = judge.whole();
        if let Some(items) = &mut whole {
            let carried = judge.deleted_early(items);
            self.index.carrying =
                (!carried.is_empty()).then(|| Streak::after(self.index.carrying, options.round));
            items.extend(carried);
            items.sort_by(|one, other| one.path().cmp(other.path()));
        }
        let has_data = whole.iter().flatten().any(|item| item.size() > 0 && !item.is_log);
        let here: Vec<Item> =
            seen.iter().filter(|one| one.is_here).map(|one| one.item.clone()).collect();
        let is_new_save = self.record(whole, &here, options);
        self.index.note_skipped(seen.iter().map(|one| &one.item), options.round);

        let listed: BTreeSet<&Path> = seen.iter().map(|one| one.item.path()).collect_tree();
        // The files of a job that has gone back are older than the results, until it saves again.
        let has_gone_back = self.index.states.has_gone_back();
        let (shown, hidden) =
            if has_gone_back { (Vec::new(), here) } else { self.split(here, options.moment) };
        let mirror = options.mirror && has_data;
        let deleted =
            if has_gone_back { Vec::new() } else { self.deleted(&listed, &shown, mirror) };
        self.keep_versions(&shown, &deleted, &hidden)?;
        self.show(shown, &deleted)?;

        let mut received = self.count(&listed);
        let states = &self.index.states;
        received.save = states.newest_proven().and_then(|state| states.name_of(state));
        received.is_new_save = is_new_save;
        received.failed =
            seen.iter().find(|one| !one.is_here).map(|one| one.item.path().to_owned());
        if options.moment == Moment::Running {
            received.obstacle = self.index.obstacle();
        } else if !has_gone_back && hidden.iter().any(Item::is_data) {
            received.held_back = Some(self.keep_unfinished(&hidden)?);
        }
        Ok(received)
    }

    fn download(
        &self,
        listing: &Listing,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<Vec<Seen>> {
        let ignored = Given::read(&self.own, &self.run)?.positions_in(listing);
        let mut items: BTreeMap<usize, &Item> = listing.items.iter().enumerate().collect_tree();
        items.retain(|position, _| !ignored.contains(position));
        let versions = self.versions();
        let mut wanted = items.clone();
        wanted.retain(|_, item| {
            item.version().is_some() && !is_in(&self.dir, item) && !versions.has(item)
        });
        let arrived = self.staging().download(&wanted, &self.dir, from, to)?;
        self.staging().sync(&arrived)?;
        let arrived = by_path(&arrived);
        let mut seen = Vec::new();
        for (position, item) in items {
            let newest = arrived.get(item.path());
            seen.push(Seen {
                item: Item::clone(newest.unwrap_or(&item)),
                unsettled: listing.unsettled.get(&position).copied(),
                is_here: newest.is_some() || !wanted.contains_key(&position),
            });
        }
        Ok(seen)
    }

    /// The end of a workload closes all files, so the last fetch goes by the one before.
    fn mark_open(&self, seen: &mut [Seen], moment: Moment) {
        let last = by_path(self.index.states.last_whole());
        let skipped =
            self.index.skipped.iter().map(|one| (one.item.path(), &one.item)).collect_tree();
        for Seen { item, unsettled, .. } in seen {
            let before = last.get(item.path());
            let known = [&skipped, &last]
                .into_iter()
                .find(|items| has(items, item))
                .map(|items| items[item.path()]);
            let is_open = matches!(unsettled, Some(Unsettled::Open | Unsettled::Busy));

            // A save that is finished since the last fetch has grown too.
            let was_saved = moment == Moment::Running
                && !is_open
                && before.is_some_and(|before| before.is_open && !before.is_log);
            item.is_log = known.map_or(item.is_log && !was_saved, |known| known.is_log);
            item.is_open = match moment {
                Moment::Running => is_open,
                Moment::Completed => false,
                Moment::Interrupted | Moment::FailedEarly => {
                    known.or(before.copied()).is_some_and(|known| known.is_open)
                }
            };
        }
    }

    /// Returns true if the job has saved since the last fetch.
    fn record(&mut self, whole: Option<Vec<Item>>, here: &[Item], options: FetchOptions) -> bool {
        let FetchOptions { moment, round, keep, .. } = options;
        let index = &mut self.index;
        let is_running = moment == Moment::Running;
        if moment == Moment::Completed && whole.is_some() {
            index.states = States::default();
        }
        let states = &mut index.states;
        states.reach_start |= is_running && states.whole.is_empty();
        index.doubt = whole.is_none().then(|| Streak::after(index.doubt, round));
        let is_unfinished = whole
            .as_deref()
            .map(by_path)
            .is_none_or(|whole| here.iter().any(|item| !has(&whole, item)));
        let mut is_new_save = false;
        if let Some(items) = whole {
            // The end of a workload is the likeliest moment for half a save, so it pushes out no state.
            let keep = keep + usize::from(!is_running);
            is_new_save = states.add(items, index.carrying.is_some(), round, keep);
            if !is_running && let Some(last) = states.newest_mut() {
                last.until = Timestamp::MAX;
            }
        }
        if is_unfinished || !states.is_on_trial {
            states.unfinished = is_unfinished.then(|| State::new(here.to_vec(), round));
        }
        index.has_failed_early = moment == Moment::FailedEarly && !is_unfinished;
        index.newer_on =
            if is_running { NewerOn::Attempt(self.run.attempt.clone()) } else { NewerOn::None };
        is_new_save
    }

    /// The items for the folder of results, and the others. An unfinished save replaces no file there.
    fn split(&self, mut here: Vec<Item>, moment: Moment) -> (Vec<Item>, Vec<Item>) {
        let whole = by_path(self.index.states.last_whole());
        let waiting = self
            .index
            .skipped
            .iter()
            .filter(|one| moment == Moment::Running && !one.streak.is_long());
        let waiting: BTreeSet<_> = waiting.map(|one| one.item.path()).collect_tree();
        here.retain(|item| !matches!(item.kind, Kind::OutsideLink(_)));
        here.into_iter().partition(|item| {
            let path = database_of(item.path()).unwrap_or(item.path());
            item.is_log
                || has(&whole, item)
                || !(whole.contains_key(path) || waiting.contains(path))
        })
    }

    /// The fetched items that go. Without `mirror`, these are the temporary files that were never seen
    /// closed, and the old journal of a database, which would damage its next version.
    fn deleted(&self, listed: &BTreeSet<&Path>, shown: &[Item], mirror: bool) -> Vec<Item> {
        let shown = by_path(shown);
        let is_temporary = |item: &Item| {
            database_of(item.path()).is_some_and(|path| shown.contains_key(path))
                || (item.is_open && !item.is_log && self.index.doubt.is_none())
        };
        let whole = by_path(self.index.states.last_whole());
        let gone = self
            .index
            .fetched
            .iter()
            .filter(|item| !listed.contains(item.path()) && !has(&whole, item));
        gone.filter(|item| mirror || is_temporary(item)).cloned().collect()
    }

    /// Keeps the files that a state needs, and that the folder of results is not going to have.
    fn keep_versions(&self, shown: &[Item], deleted: &[Item], hidden: &[Item]) -> io::Result<()> {
        let versions = self.versions();
        let shown = by_path(shown);
        let deleted = by_path(deleted);
        let needed = self.index.states.all().flat_map(|state| &state.items);
        for item in needed.filter(|item| item.version().is_some() && !has(&shown, item)) {
            let is_leaving = shown.contains_key(item.path()) || deleted.contains_key(item.path());
            if is_leaving && is_in(&self.dir, item) && has_real_parents(&self.dir, item.path()) {
                versions.keep(item, &self.dir.join(item.path()))?;
            }
        }
        for item in hidden {
            let staged = self.staging().path_of(item);
            if staged.exists() {
                versions.keep(item, &staged)?;
                fs::remove_file(staged)?;
            }
        }
        Ok(())
    }

    /// Keeps the files of a last fetch that replace no result, in case they were whole after all.
    fn keep_unfinished(&self, hidden: &[Item]) -> io::Result<PathBuf> {
        let folder = self.notes()?.join("unfinished");
        let versions = self.versions();
        for item in hidden.iter().filter(|item| versions.has(item)) {
            make_room(&folder, item.path(), None)?;
            link_or_copy(&versions.path_of(item), &folder.join(item.path()))?;
        }
        Ok(folder)
    }

    /// Puts `items` into the folder of results, and removes the `deleted` ones.
    fn show(&mut self, mut items: Vec<Item>, deleted: &[Item]) -> io::Result<()> {
        let versions = self.versions();
        self.index.note_fetched(&items);
        items.retain(|item| !is_in(&self.dir, item));
        for item in items.iter().filter(|item| versions.has(item)) {
            link_or_copy(&versions.path_of(item), &self.staging().path_of(item))?;
        }
        self.index.installing = items;
        self.index.write(&self.own)?;
        if !self.index.installing.is_empty() || !deleted.is_empty() {
            self.delete(deleted)?;
            self.install()?;
        }
        self.prune_versions()
    }

    /// A file that a person has changed stays.
    fn delete(&mut self, items: &[Item]) -> io::Result<()> {
        let previous = self.own.join("previous");
        for item in items {
            let path = item.path();
            if is_in(&self.dir, item) && has_real_parents(&self.dir, path) {
                if item.kind == Kind::EmptyFolder {
                    // It stays if it has got files since.
                    drop(fs::remove_dir(self.dir.join(path)));
                } else {
                    fs::remove_file(self.dir.join(path)).map_err(at(path))?;
                }
                remove_empty_parents(&self.dir, path);
            }
            if has_real_parents(&previous, path) && fs::remove_file(previous.join(path)).is_ok() {
                remove_empty_parents(&previous, path);
            }
        }

        let deleted = by_path(items);
        self.index.fetched.retain(|item| !deleted.contains_key(item.path()));
        Ok(())
    }

    fn count(&self, listed: &BTreeSet<&Path>) -> Received {
        let mut received = Received::default();
        for item in self.index.fetched.iter().filter(|item| item.version().is_some()) {
            if listed.contains(item.path()) {
                received.files += 1;
                received.bytes = received.bytes.saturating_add(item.size());
            } else if is_in(&self.dir, item) {
                received.surplus = received.surplus.saturating_add(item.size());
            }
        }
        received
    }
}
