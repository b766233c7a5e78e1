//! Copies the files that a workload keeps changing, so that a slow transfer reads one version of each.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use reconciler_model::tree::CollectTree as _;
use rusqlite::{
    Connection, OpenFlags,
    backup::{Backup, StepResult},
};
use tempfile::{NamedTempFile, TempPath};

use crate::{
    scan::{Found, Scan, Writers},
    wire::{Kind, Version},
};

/// The ends of the names of the files beside a database that belong to it.
const SIDE_FILES: [&str; 3] = ["-journal", "-shm", "-wal"];
/// A larger open file is sent in place.
const COPY_MAX: u64 = 256 << 20;
const LOCK_WAIT: Duration = Duration::from_secs(5);

/// The database that `path` belongs to, by its name.
pub(crate) fn database_of(path: &Path) -> Option<&Path> {
    SIDE_FILES.iter().find_map(|end| path.to_str()?.strip_suffix(end)).map(Path::new)
}

fn is_database(path: &Path) -> bool {
    let mut header = [0; 16];
    File::open(path).and_then(|mut file| file.read_exact(&mut header)).is_ok()
        && header == *b"SQLite format 3\0"
}

/// The databases that are open, or whose last commits may be in another file.
pub(crate) fn databases(dir: &Path, scan: &Scan, writers: Option<&Writers>) -> BTreeSet<PathBuf> {
    let open = scan.found.iter().filter(|found| writers.is_some_and(|all| all.have(found.id)));
    let split = scan.found.iter().filter_map(|found| database_of(found.item.path()));
    let all = open.map(|found| found.item.path()).chain(split);
    all.filter(|path| is_database(&dir.join(path))).map(Path::to_owned).collect_tree()
}

fn scratch_file(dir: &Path) -> io::Result<TempPath> {
    // A container may have no /tmp.
    let file = NamedTempFile::new().or_else(|_missing| NamedTempFile::new_in(dir.join("..")))?;
    Ok(file.into_temp_path())
}

fn back_up(from: &Path, to: &Path) -> rusqlite::Result<StepResult> {
    let source = Connection::open_with_flags(from, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    source.busy_timeout(LOCK_WAIT)?;
    let mut copy = Connection::open(to)?;
    copy.pragma_update(None, "synchronous", "OFF")?;
    Backup::new(&source, &mut copy)?.step(-1)
}

/// Copies the committed content of a database into one file, and gives `found` the version of that.
pub(crate) fn of_database(dir: &Path, found: &mut Found) -> io::Result<TempPath> {
    let path = dir.join(found.item.path());
    let mut log = path.clone().into_os_string();
    log.push("-wal");
    let mut modified = path.metadata()?.modified()?;
    if let Ok(log) = fs::metadata(log) {
        modified = modified.max(log.modified()?);
    }
    let copy = scratch_file(dir)?;
    if back_up(&path, &copy).map_err(io::Error::other)? != StepResult::Done {
        return Err(io::ErrorKind::ResourceBusy.into());
    }
    File::open(&copy)?.set_modified(modified)?;
    found.item.kind = Kind::File(Version::of(&copy.metadata()?));
    Ok(copy)
}

/// Copies a file between two of its writes, and gives `found` the version of that.
pub(crate) fn of_busy_file(dir: &Path, found: &mut Found, until: Instant) -> io::Result<TempPath> {
    if found.item.size() > COPY_MAX {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let path = dir.join(found.item.path());
    let copy = scratch_file(dir)?;
    while Instant::now() < until {
        let before = Version::of(&path.metadata()?);
        fs::copy(&path, &copy)?;
        if Version::of(&path.metadata()?) == before {
            File::open(&copy)?.set_modified(before.modified)?;
            found.item.kind = Kind::File(before);
            return Ok(copy);
        }
    }
    Err(io::ErrorKind::ResourceBusy.into())
}
