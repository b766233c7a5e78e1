//! The outputs of one slot on the driver's machine.
//!
//! `TO/SLOT/` has the files. `TO/.levelhead/SLOT/` has a lock, the index of the files, the partial ones,
//! and the previous version of each file that was replaced.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
    time::SystemTime,
};

use executor_util::{atomic_file::if_found, lock_file};
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize};

use super::{
    index::{Given, Index, NewerOn},
    receive::{Staging, is_in, read_listing, remove_empty_parents},
    restore::{Keep, Order},
    send::send,
    shared,
    state::{self, Moment, Outcome},
    wire::{self, Item, Kind, Listing, Unsettled, Version, at},
};

/// Keeps results out of the next snapshot of the project, which would otherwise run the job again.
const IGNORE: &str = ".gitignore";

/// The run of a job that a transfer belongs to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Run {
    /// It is the same for all attempts at one run, and differs for any other.
    pub id: String,
    /// It is also the same for runs that only repeat the job.
    pub code: String,
    pub attempt: String,
    /// True if the job goes on from the files that it finds.
    pub resumes: bool,
}

impl Run {
    /// True if it may find the files that `earlier` has left on a machine.
    pub(super) fn continues(&self, earlier: &Self) -> bool {
        if self.resumes { self.id == earlier.id } else { self.code == earlier.code }
    }
}

#[derive(Clone, Copy)]
pub struct FetchOptions {
    pub moment: Moment,
    /// Deletes the files that the job has deleted, once a newer state is whole.
    pub mirror: bool,
}

/// The result of a fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Received {
    /// The files of the node that are here, in this version or an earlier one.
    pub files: u64,
    pub bytes: u64,
    /// A file that changed or went while it was being sent.
    pub failed: Option<PathBuf>,
    /// The file because of which several fetches in a row have brought no whole state.
    pub obstacle: Option<PathBuf>,
    /// The size of the files here that the job has deleted.
    pub surplus: u64,
}

/// The folder that `outputs.to` names. A relative one starts in `base`.
pub fn folder(base: &Path, to: &str) -> PathBuf {
    match (Path::new(to).strip_prefix("~"), std::env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => base.join(to),
    }
}

pub struct Home {
    dir: PathBuf,
    own: PathBuf,
    run: Run,
    index: Index,
    /// A driver that has been replaced may still be writing.
    lock: File,
}

impl Home {
    pub fn open(to: &Path, slot: &str, run: Run) -> io::Result<Self> {
        let own = to.join(".levelhead").join(slot);
        let open = || {
            fs::create_dir_all(&own)?;
            let lock = lock_file::open(&own.join("lock"))?;
            lock.lock()?;
            ignore(to, slot).map(|()| lock)
        };
        let lock = open().map_err(at(to))?;
        let mut home = Self { dir: to.join(slot), index: Index::read(&own), own, run, lock };
        if !home.index.installing.is_empty() {
            home.install()?;
        }
        Ok(home)
    }

    /// The id of the run whose files the folder has.
    pub(super) fn owner(&self) -> &str {
        &self.index.job
    }

    fn is_ours(&self) -> bool {
        self.index.job == self.run.id
    }

    fn staging(&self) -> Staging {
        Staging(self.own.join("partial"))
    }

    /// The index already describes the result, so that a driver that is killed here leaves no mixed state.
    fn install(&mut self) -> io::Result<()> {
        self.staging().install(
            &self.index.installing,
            &self.dir,
            Some(&self.own.join("previous")),
        )?;
        self.index.installing.clear();
        self.index.write(&self.own)
    }

    /// Gives the folder to this run.
    fn claim(&mut self) -> io::Result<()> {
        self.set_aside().and_then(|()| fs::create_dir_all(&self.dir)).map_err(at(&self.dir))?;
        File::open(self.dir.join(".."))?.sync_all()?;
        self.index = Index::new(&self.run);
        self.index.write(&self.own)
    }

    /// Gets the files that are new or have changed.
    pub fn fetch(
        &mut self,
        FetchOptions { moment, mirror }: FetchOptions,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<Received> {
        let mut listing = read_listing(from)?;
        if !self.is_ours() {
            self.claim()?;
        }
        let ignored = Given::read(&self.own, &self.run).positions_in(&listing);
        state::mark_short_checkpoints(&mut listing, &ignored, moment);
        let mut items: BTreeMap<usize, &Item> = listing.items.iter().enumerate().collect_tree();
        items.retain(|position, _| !ignored.contains(position));
        let (outcome, mut arrived) = self.download(&items, &listing, moment, from, to)?;

        let open = outcome.unsettled.iter().filter(|(_, why)| *why == Unsettled::Open);
        self.index.count_open(open.map(|(item, _)| item.path()));
        let state = outcome.state(&self.index.state, &self.index.open_fetches(), moment);
        if state.is_err() && moment == Moment::Running {
            self.keep_last_state(&mut arrived, &outcome);
        }
        self.staging().sync(&arrived)?;
        let obstacle = self.index.add(&arrived, state.as_deref());
        if state.is_ok() {
            let attempt = self.run.attempt.clone();
            self.index.newer_on =
                if moment == Moment::Running { NewerOn::Attempt(attempt) } else { NewerOn::None };
        }
        self.index.installing = arrived;
        self.index.write(&self.own)?;
        if !self.index.installing.is_empty() {
            self.install()?;
        }

        let listed: BTreeSet<&Path> = items.values().map(|item| item.path()).collect_tree();
        if mirror
            && state.is_ok_and(|state| state.iter().any(|item| item.size() > 0 && !item.is_log))
        {
            self.delete_all_but(&listed)?;
        }
        let failed = outcome.failed.first().map(|item| item.path().to_owned());
        let mut received = Received { failed, obstacle, ..Received::default() };
        for item in self.index.fetched.iter().filter(|item| item.version().is_some()) {
            if listed.contains(item.path()) {
                received.files += 1;
                received.bytes = received.bytes.saturating_add(item.size());
            } else if is_in(&self.dir, item) {
                received.surplus = received.surplus.saturating_add(item.size());
            }
        }
        Ok(received)
    }

    /// Also returns the items that wait in the staging folder.
    fn download<'a>(
        &self,
        items: &BTreeMap<usize, &'a Item>,
        listing: &Listing,
        moment: Moment,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<(Outcome<'a>, Vec<Item>)> {
        let mut wanted = items.clone();
        wanted.retain(|position, item| {
            // The machine goes after the last fetch, so that takes even half a checkpoint.
            let must_wait = moment == Moment::Running && listing.unsettled.contains_key(position);
            !must_wait && !matches!(item.kind, Kind::OutsideLink(_)) && !is_in(&self.dir, item)
        });
        let arrived = self.staging().download(&wanted, &self.dir, from, to)?;
        let by_path: BTreeMap<&Path, &Item> =
            arrived.iter().map(|item| (item.path(), item)).collect_tree();
        let mut outcome = Outcome::default();
        for (position, item) in items {
            let newest = by_path.get(item.path());
            if wanted.contains_key(position) && newest.is_none() {
                outcome.failed.push(item);
            } else if let Some(why) = listing.unsettled.get(position) {
                outcome.unsettled.push((item, *why));
            } else {
                outcome.present.push(Item::clone(newest.unwrap_or(item)));
            }
        }
        Ok((outcome, arrived))
    }

    /// Leaves out of `arrived` the files that would spoil the last state, or be part of a checkpoint only.
    fn keep_last_state(&self, arrived: &mut Vec<Item>, outcome: &Outcome<'_>) {
        let needed: BTreeSet<&Path> = self.index.state.iter().map(Item::path).collect_tree();
        let broken: BTreeSet<_> =
            outcome.failed.iter().filter_map(|item| item.checkpoint()).collect_tree();
        arrived.retain(|item| {
            let is_part = item.checkpoint().is_some_and(|checkpoint| broken.contains(&checkpoint));
            item.is_log || !(is_part || needed.contains(item.path()))
        });
    }

    /// Deletes the fetched files that are not `listed`. One that a person has changed stays.
    fn delete_all_but(&mut self, listed: &BTreeSet<&Path>) -> io::Result<()> {
        let previous = self.own.join("previous");
        let count = self.index.fetched.len();
        let deleted = self.index.fetched.extract_if(.., |item| !listed.contains(item.path()));
        for item in deleted.collect::<Vec<_>>() {
            let path = item.path();
            if is_in(&self.dir, &item) && has_real_parents(&self.dir, path) {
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
        if self.index.fetched.len() < count { self.index.write(&self.own) } else { Ok(()) }
    }

    /// Sends the last state of this run, if the job resumes. With `ranks`, it is merged from their states.
    ///
    /// Each rank is a slot with its run, and this slot is among them.
    pub fn put_back(
        to_dir: &Path,
        (slot, run): (&str, &Run),
        ranks: &[(String, Run)],
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<()> {
        let own = [(slot.to_owned(), run.clone())];
        let is_shared = !ranks.is_empty();
        let ranks = if is_shared { ranks } else { &own };
        let mut states = Vec::new();
        for (slot, run) in ranks {
            states.push(Self::open(to_dir, slot, run.clone())?.state());
        }
        let merged = if is_shared {
            shared::merge(&states)
        } else {
            states.iter().flatten().map(|item| (0, item)).collect()
        };
        let home = Self::open(to_dir, slot, run.clone())?;
        if is_shared {
            let others = merged.iter().filter(|(rank, _)| ranks[*rank].0 != slot);
            Given::new(run, others.map(|(_, item)| Item::clone(item))).write(&home.own)?;
        }
        let order = home.order(is_shared);
        // The other ranks read this state while it is being sent.
        drop(home.lock);
        let source = |(rank, item): &(usize, &Item)| to_dir.join(&ranks[*rank].0).join(item.path());
        let sources: Vec<_> = merged.iter().map(source).collect();
        let items = merged.into_iter().map(|(_, item)| item.clone()).collect();
        wire::write(to, &order)?;
        let listing = Listing { items, unsettled: BTreeMap::new(), now: SystemTime::now() };
        send(&listing, &sources, None, from, to)
    }

    /// The last whole state, as far as its files are still here.
    fn state(&self) -> Vec<Item> {
        if !self.is_ours() || !self.run.resumes {
            return Vec::new();
        }
        let as_here = |item: &Item| {
            if item.version().is_none() {
                return Some(item.clone());
            }
            let found = self.dir.join(item.path()).symlink_metadata().ok()?;
            let is_file = found.is_file() && has_real_parents(&self.dir, item.path());
            is_file.then(|| Item::new(item.path(), Kind::File(Version::of(&found))))
        };
        self.index.state.iter().filter_map(as_here).collect()
    }

    fn order(&self, is_shared: bool) -> Order {
        let keep = match &self.index.newer_on {
            _ if is_shared => Keep::Never,
            _ if !self.is_ours() || !self.run.resumes => Keep::Always,
            NewerOn::Unknown => Keep::Always,
            NewerOn::Attempt(attempt) => Keep::IfLeftBy(attempt.clone()),
            NewerOn::None => Keep::Never,
        };
        let repeats = !self.run.resumes && self.index.code == self.run.code;
        let follows_other_run = !self.index.job.is_empty() && !self.is_ours() && !repeats;
        Order { run: self.run.clone(), follows_other_run, keep }
    }

    /// The folder for Levelhead's own files among the results. Call it after a fetch.
    pub fn notes(&self) -> io::Result<PathBuf> {
        let folder = self.dir.join(".levelhead");
        fs::create_dir_all(&folder).map_err(at(&folder))?;
        Ok(folder)
    }

    /// Renames the results of an earlier run to `SLOT.1`, or the next free number.
    fn set_aside(&self) -> io::Result<()> {
        let mut names = (1..u32::MAX).map(|number| self.dir.with_extension(number.to_string()));
        let free = names
            .find(|name| name.symlink_metadata().is_err())
            .ok_or(io::ErrorKind::AlreadyExists)?;
        if_found(fs::rename(&self.dir, free)).map(drop)
    }
}

/// False if a link is on the way to `path`.
fn has_real_parents(dir: &Path, path: &Path) -> bool {
    let mut parents = path.ancestors().skip(1).filter(|folder| folder.file_name().is_some());
    parents.all(|folder| dir.join(folder).symlink_metadata().is_ok_and(|found| found.is_dir()))
}

/// Lists the folders of `slot` in the ignore file of `to`, and that file itself if it is new.
fn ignore(to: &Path, slot: &str) -> io::Result<()> {
    let (path, folder) = (to.join(IGNORE), format!("/{slot}/"));
    let known = if_found(fs::read_to_string(&path))?;
    if known.as_ref().is_some_and(|known| known.lines().any(|line| line == folder)) {
        return Ok(());
    }
    // A power loss may have left it empty.
    let first = if known.is_none_or(|known| known.is_empty()) { "/.gitignore" } else { "" };
    let lines = format!("{first}\n/.levelhead/\n{folder}\n/{slot}.*/\n");
    let mut file = File::options().create(true).append(true).open(path)?;
    file.write_all(lines.as_bytes())?;
    file.sync_all()
}
