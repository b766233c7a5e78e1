//! The outputs of one slot on the driver's machine.
//!
//! `TO/SLOT/` has the files. `TO/.levelhead/SLOT/` has a lock, their list, the partial files, and the
//! previous version of each file that was replaced.

use std::{
    fs::{self, File},
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
};

use executor_plugin::{
    atomic_file::{if_found, write_private},
    lock_file,
};
use serde::{Deserialize, Serialize};

use super::{
    receive::{Received, download, install, read_list},
    send::send,
    wire::{Entry, Version, at},
};

const LIST: &str = "files.json";
/// Keeps results out of the next snapshot of the project, which would otherwise run the job again.
const IGNORE: &str = ".gitignore";

pub struct Home {
    dir: PathBuf,
    own: PathBuf,
    job: String,
    /// A driver that has been replaced may still be writing.
    _lock: File,
}

#[derive(Default, Serialize, Deserialize)]
struct Fetched {
    job: String,
    /// The files that the node had at the last fetch.
    files: Vec<Entry>,
}

impl Home {
    /// `job` is the same for all attempts at one run of a job, and differs for any other.
    pub fn open(to: &Path, slot: &str, job: String) -> io::Result<Self> {
        let own = to.join(".levelhead").join(slot);
        let open = || {
            fs::create_dir_all(&own)?;
            let lock = lock_file::open(&own.join("lock"))?;
            lock.lock()?;
            ignore(to, slot).map(|()| lock)
        };
        let lock = open().map_err(at(to))?;
        Ok(Self { dir: to.join(slot), own, job, _lock: lock })
    }

    /// The last fetch, if it was from this run of the job.
    fn fetched(&self) -> Option<Fetched> {
        let read: Fetched = serde_json::from_slice(&fs::read(self.own.join(LIST)).ok()?).ok()?;
        (read.job == self.job).then_some(read)
    }

    /// Gets the files that are new or have changed. No file is deleted.
    pub fn fetch(&self, from: &mut dyn BufRead, to: &mut dyn Write) -> io::Result<Received> {
        let (list, partial, is_ours) =
            (read_list(from)?, self.own.join("partial"), self.fetched().is_some());
        let is_here = |(path, version): &Entry| {
            is_ours
                && self
                    .dir
                    .join(path)
                    .symlink_metadata()
                    .is_ok_and(|it| Version::of(&it) == *version)
        };
        let (received, arrived) = download(&list, |entry| !is_here(entry), &partial, from, to)?;
        if arrived.is_empty() {
            return Ok(received);
        }
        if !is_ours {
            self.set_aside().map_err(at(&self.dir))?;
        }
        install(&arrived, &partial, &self.dir, Some(&self.own.join("previous")))?;
        File::open(self.dir.join(".."))?.sync_all()?;
        let mut files = list;
        // The node may have deleted its last checkpoint in favour of one that did not arrive.
        files.extend(
            self.fetched().filter(|_| !received.left_out.is_empty()).unwrap_or_default().files,
        );
        files.sort_by(|one, other| one.0.cmp(&other.0));
        files.dedup_by(|one, other| one.0 == other.0);
        let fetched = serde_json::to_vec(&Fetched { job: self.job.clone(), files })?;
        write_private(&self.own.join(LIST), &fetched).map(|()| received)
    }

    /// Sends what an earlier attempt had at its last fetch, or nothing unless it `resumes`.
    pub fn put_back(
        &self,
        resumes: bool,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<()> {
        let files = self.fetched().filter(|_| resumes).unwrap_or_default().files;
        send(&self.dir, files.into_iter().map(|(path, _)| path.into()).collect(), false, from, to)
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
