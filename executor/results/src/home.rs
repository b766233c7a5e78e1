//! The outputs of one slot on the driver's machine.
//!
//! `TO/SLOT/` has the files. `TO/.levelhead/SLOT/` has a lock, the index of the files, the partial ones,
//! the previous version of each file that was replaced, and the versions that earlier states need.
//! An earlier run has the same two folders, under the name `SLOT.N`.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use executor_util::{atomic_file::if_found, lock_file};
use serde::{Deserialize, Serialize};

use crate::{
    index::Index,
    receive::Staging,
    versions::Versions,
    wire::{at, by_path, has},
};

const VERSIONS: &str = "versions";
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
    pub(crate) fn continues(&self, earlier: &Self) -> bool {
        if self.resumes { self.id == earlier.id } else { self.code == earlier.code }
    }
}

/// The folder that `outputs.to` names. A relative one starts in `base`.
pub fn folder(base: &Path, to: &str) -> PathBuf {
    match (Path::new(to).strip_prefix("~"), std::env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => base.join(to),
    }
}

pub struct Home {
    pub(crate) dir: PathBuf,
    pub(crate) own: PathBuf,
    pub(crate) run: Run,
    pub(crate) index: Index,
    /// A driver that has been replaced may still be writing.
    _lock: File,
}

impl Home {
    pub fn open(to: &Path, slot: &str, run: Run) -> io::Result<Self> {
        let own = to.join(".levelhead").join(slot);
        let open = || {
            fs::create_dir_all(&own)?;
            let lock = lock_file::open(&own.join("lock"))?;
            lock.lock()?;
            ignore(to, slot.split('.').next().unwrap_or(slot)).map(|()| lock)
        };
        let lock = open().map_err(at(to))?;
        let mut home =
            Self { dir: to.join(slot), index: Index::read(&own)?, own, run, _lock: lock };
        if !home.index.installing.is_empty() {
            home.install()?;
        }
        Ok(home)
    }

    /// The id of the run whose files the folder has.
    pub(crate) fn owner(&self) -> &str {
        &self.index.job
    }

    pub(crate) fn is_ours(&self) -> bool {
        self.index.job == self.run.id
    }

    pub(crate) fn staging(&self) -> Staging {
        Staging(self.own.join("partial"))
    }

    /// The index already describes the result, so that a driver that is killed here leaves no mixed state.
    pub(crate) fn install(&mut self) -> io::Result<()> {
        self.staging().install(
            &self.index.installing,
            &self.dir,
            Some(&self.own.join("previous")),
        )?;
        self.index.installing.clear();
        self.index.write(&self.own)
    }

    pub(crate) fn versions(&self) -> Versions {
        Versions(self.own.join(VERSIONS))
    }

    pub(crate) fn prune_versions(&self) -> io::Result<()> {
        let fetched = by_path(&self.index.fetched);
        let items = self.index.states.all().flat_map(|state| &state.items);
        self.versions().delete_all_but(items.filter(|item| !has(&fetched, item)))
    }

    /// Gives the folder to this run.
    pub(crate) fn claim(&mut self) -> io::Result<()> {
        self.bring_back()?;
        if self.is_ours() {
            return Ok(());
        }
        self.set_aside().and_then(|()| fs::create_dir_all(&self.dir)).map_err(at(&self.dir))?;
        File::open(self.dir.join(".."))?.sync_all()?;
        self.index = Index::new(&self.run);
        self.index.write(&self.own)
    }

    /// The id of the run in each folder `SLOT.N`. It is empty if release 0.1.3 has set that aside.
    pub(crate) fn earlier_runs(&self) -> io::Result<BTreeMap<u32, String>> {
        let mut runs = BTreeMap::new();
        for entry in fs::read_dir(self.dir.with_file_name("."))? {
            let name = PathBuf::from(entry?.file_name());
            let end = name.extension().unwrap_or_default();
            if name.file_stem() == self.dir.file_name()
                && let Ok(number) = end.to_string_lossy().parse()
            {
                runs.insert(number, Index::read(&self.own.with_extension(end))?.job);
            }
        }
        Ok(runs)
    }

    /// Swaps the results for those of this run, if it was set aside and is resumed.
    pub(crate) fn bring_back(&mut self) -> io::Result<()> {
        if self.is_ours() || !self.run.resumes {
            return Ok(());
        }
        let found = self.earlier_runs()?.into_iter().rfind(|(_, id)| *id == self.run.id);
        let Some(number) = found.map(|(number, _)| number.to_string()) else { return Ok(()) };
        self.set_aside()?;
        let own = self.own.with_extension(&number);
        if_found(fs::rename(own.join(VERSIONS), self.own.join(VERSIONS)))?;
        fs::rename(self.dir.with_extension(&number), &self.dir)?;
        self.index = Index::read(&own)?;
        self.index.write(&self.own)?;
        fs::remove_dir_all(own)
    }

    /// The folder for Levelhead's own files among the results. Call it after a fetch.
    pub fn notes(&self) -> io::Result<PathBuf> {
        let folder = self.dir.join(".levelhead");
        fs::create_dir_all(&folder).map_err(at(&folder))?;
        Ok(folder)
    }

    /// The number for the next folder `SLOT.N`.
    pub(crate) fn free_number(&self) -> io::Result<String> {
        let mut numbers = (1..u32::MAX).map(|number| number.to_string());
        let free =
            numbers.find(|number| self.dir.with_extension(number).symlink_metadata().is_err());
        Ok(free.ok_or(io::ErrorKind::AlreadyExists)?)
    }

    /// Renames the results of an earlier run to `SLOT.1`, or the next free number.
    pub(crate) fn set_aside(&mut self) -> io::Result<()> {
        let number = self.free_number()?;

        // A damaged index names no run, but the files of its states may be the only good checkpoints.
        let has_states = !self.index.job.is_empty() || self.own.join(VERSIONS).try_exists()?;
        if has_states && self.dir.try_exists()? {
            let own = self.own.with_extension(&number);
            fs::create_dir_all(&own)?;
            self.index.write(&own)?;
            if self.own.join(VERSIONS).exists() {
                if_found(fs::remove_dir_all(own.join(VERSIONS)))?;
                fs::rename(self.own.join(VERSIONS), own.join(VERSIONS))?;
            }
        } else if !self.index.job.is_empty() {
            // A person has deleted these results.
            if_found(fs::remove_dir_all(self.own.join(VERSIONS)))?;
        }
        if_found(fs::rename(&self.dir, self.dir.with_extension(number)))?;
        self.index = Index::default();
        self.index.write(&self.own)
    }
}

/// False if a link is on the way to `path`.
pub(crate) fn has_real_parents(dir: &Path, path: &Path) -> bool {
    let mut parents = path.ancestors().skip(1).filter(|folder| folder.file_name().is_some());
    parents.all(|folder| dir.join(folder).symlink_metadata().is_ok_and(|found| found.is_dir()))
}

/// Lists the folders of `slot` in the ignore file of `to`, and that file itself if it is new.
fn ignore(to: &Path, slot: &str) -> io::Result<()> {
    let path = to.join(IGNORE);
    let folder = format!("/{slot}/");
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
