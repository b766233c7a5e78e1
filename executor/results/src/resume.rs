//! Chooses the state that a job goes on from, and sends it.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
    time::SystemTime,
};

use reconciler_model::{
    observed::job::{Fallback, Resumed},
    redact::Redacted,
    time::Timestamp,
};

use crate::{
    home::{Home, Run, has_real_parents},
    index::{Given, NewerOn},
    restore::{Keep, Order},
    send::send,
    shared,
    wire::{self, Item, Kind, Listing, Version, by_path, has},
};

#[derive(Clone)]
pub struct Rank {
    pub slot: String,
    pub run: Run,
}

pub struct Resume<'a> {
    pub own: &'a Rank,
    /// With `shared`, all ranks in order.
    pub ranks: &'a [Rank],
    pub revision: &'a str,
    /// False after a person has reset the failures, and so perhaps removed their cause.
    pub has_failed: bool,
}

/// Sends the best state of this run, if the job resumes. With `ranks`, it is merged from their states.
pub fn put_back(
    to_dir: &Path,
    resume: &Resume<'_>,
    from: &mut dyn BufRead,
    to: &mut dyn Write,
) -> io::Result<Resumed> {
    let is_shared = !resume.ranks.is_empty();
    let ranks = if is_shared { resume.ranks } else { std::slice::from_ref(resume.own) };
    let own = ranks
        .iter()
        .position(|rank| rank.slot == resume.own.slot)
        .ok_or(io::ErrorKind::NotFound)?;
    let mut homes = Vec::new();
    for rank in ranks {
        let mut home = Home::open(to_dir, &rank.slot, rank.run.clone())?;
        home.bring_back()?;
        homes.push(home);
    }
    let mut resuming: Vec<_> = homes.iter_mut().filter(|home| home.resumes()).collect();
    choose(&mut resuming, resume);
    resuming.into_iter().try_for_each(|home| home.index.write(&home.own))?;

    let states: Vec<_> = homes.iter().map(Home::chosen).collect();
    let merged = if is_shared {
        shared::merge(&states)
    } else {
        states[own].iter().map(|item| (own, item)).collect()
    };
    if is_shared {
        let others = merged.iter().filter(|(rank, _)| *rank != own);
        Given::new(&resume.own.run, others.map(|(_, item)| Item::clone(item)))
            .write(&homes[own].own)?;
    }
    let sources: Vec<_> = merged.iter().map(|(rank, item)| homes[*rank].source_of(item)).collect();
    let items = merged.into_iter().map(|(_, item)| item.clone()).collect();
    let order = homes[own].order(is_shared);
    let resumed = homes[own].resumed();
    // The other ranks read these states while they are being sent.
    drop(homes);
    wire::write(to, &order)?;
    send(
        &Listing { items, unsettled: BTreeMap::new(), now: SystemTime::now() },
        &sources,
        None,
        from,
        to,
    )?;
    // The node of an older release says nothing.
    let has_kept_its_files = !from.fill_buf()?.is_empty() && wire::read::<bool>(from)?;
    Ok(if has_kept_its_files { Resumed { fallback: None, save: None, ..resumed } } else { resumed })
}

/// Rejects states until the newest of each rank is the one to send. A second call changes nothing.
fn choose(homes: &mut [&mut Home], resume: &Resume<'_>) {
    // A rank also fails if it loses a peer, which then has had no last fetch.
    let has_failed = homes.iter().any(|home| home.index.has_failed_early)
        && homes.iter().all(|home| {
            home.index.states.is_on_trial && matches!(home.index.newer_on, NewerOn::None)
        });
    if !resume.has_failed || homes.iter().any(|home| home.index.revision != resume.revision) {
        let rejecting =
            homes.iter_mut().filter(|home| home.index.states.all().any(|state| state.is_rejected));
        rejecting.for_each(|home| home.index.states.forgive());
    } else if has_failed {
        for home in homes.iter_mut() {
            home.index.states.drop_unproven();
        }
        let latest = homes.iter().map(|home| home.chosen_at()).max();
        for home in homes.iter_mut().filter(|home| Some(home.chosen_at()) == latest) {
            home.index.states.reject();
        }
    }
    if !resume.ranks.is_empty() {
        align(homes);
    }
    for Home { index, .. } in homes {
        resume.revision.clone_into(&mut index.revision);
        index.has_failed_early = false;
        let has_files = index.states.all().any(|state| !state.items.is_empty());
        index.states.is_on_trial = has_files;
        index.skipped.clear();
        index.doubt = None;
        index.carrying = None;
    }
}

/// Goes back to the last round of fetches that has reached every rank which saves anything.
fn align(homes: &mut [&mut Home]) {
    let newest = homes.iter().filter_map(|home| home.index.states.newest());
    let savers = newest.filter(|state| state.items.iter().any(Item::is_data));
    let Some(round) = savers.map(|state| state.until).min() else { return };
    for home in homes.iter_mut() {
        let states = &mut home.index.states.whole;
        let oldest = states.iter().position(|state| !state.is_rejected).unwrap_or(0);
        states
            .iter_mut()
            .skip(oldest + 1)
            .for_each(|state| state.is_rejected |= state.from > round);
    }
    let latest = homes.iter().filter_map(|home| home.chosen_at()).max().unwrap_or_default();
    for state in homes.iter_mut().filter_map(|home| home.index.states.newest_mut()) {
        state.until = latest;
    }
}

impl Home {
    fn resumes(&self) -> bool {
        self.is_ours() && self.run.resumes
    }

    fn chosen_at(&self) -> Option<Timestamp> {
        self.index.states.newest().map(|state| state.from)
    }

    fn resumed(&self) -> Resumed {
        if !self.resumes() {
            return Resumed::default();
        }

        let states = &self.index.states;
        let is_rejected = states.whole.last().is_some_and(|last| last.is_rejected);
        let fallback = Fallback { fetched_at: self.chosen_at(), is_rejected };
        let save = states.newest().and_then(|state| states.name_of(state));
        Resumed {
            fallback: (is_rejected || states.unfinished.is_some()).then_some(fallback),
            save: save.map(|path| Redacted::new(&path.to_string_lossy())),
            alternatives: states.alternatives().try_into().unwrap_or(u32::MAX),
        }
    }

    fn source_of(&self, item: &Item) -> PathBuf {
        let versions = self.versions();
        if versions.has(item) { versions.path_of(item) } else { self.dir.join(item.path()) }
    }

    /// The items to send. A person may have changed or deleted those in the folder of results.
    fn chosen(&self) -> Vec<Item> {
        if !self.resumes() || !self.dir.exists() {
            return Vec::new();
        }
        let fetched = by_path(&self.index.fetched);
        let mut items = Vec::new();
        for item in self.index.states.last_whole() {
            // Going back loses no line of a log.
            let has_grown = item.is_log && fetched.get(item.path()).is_some_and(|new| new.is_log);
            let is_replaced = !has(&fetched, item) && !has_grown && self.versions().has(item);
            if item.version().is_none() || is_replaced {
                items.push(Item { is_log: false, ..item.clone() });
            } else if let Ok(found) = self.dir.join(item.path()).symlink_metadata()
                && found.is_file()
                && has_real_parents(&self.dir, item.path())
            {
                items.push(Item::new(item.path(), Kind::File(Version::of(&found))));
            }
        }
        items
    }

    fn order(&self, is_shared: bool) -> Order {
        let keep = match &self.index.newer_on {
            _ if is_shared => Keep::Never,
            _ if !self.resumes() => Keep::Always,
            NewerOn::Unknown => Keep::Always,
            NewerOn::Attempt(attempt) => Keep::IfLeftBy(attempt.clone()),
            NewerOn::None => Keep::Never,
        };
        let repeats = !self.run.resumes && self.index.code == self.run.code;
        let follows_other_run = !self.index.job.is_empty() && !self.is_ours() && !repeats;
        Order { run: self.run.clone(), follows_other_run, keep, is_shared }
    }
}
