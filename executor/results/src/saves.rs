//! The node's end of a fetch. It waits for a moment without a save, and marks the files of one that goes on.
//!
//! Nothing tells us that a save has ended. A trainer writes one file after the other, and between two of
//! them none is open. So a checkpoint counts as written once it has been left alone for the `settle` time.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, BufRead, Write},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use reconciler_model::tree::CollectTree as _;
use tempfile::TempPath;

use crate::{
    copies,
    names::{self, Numbered},
    scan::{Found, Scan, Writers},
    send::send,
    wire::{Listing, Unsettled},
};

/// How many times a fetch waits for the `settle` time.
const WAITS_MAX: u32 = 4;
/// How long a fetch tries to copy the files that never rest.
const COPY_TIME: Duration = Duration::from_secs(5);
/// The bytes at the end of a file that show whether it is text.
const SAMPLE: u64 = 512;

/// Sends the folder or the file `from`. A workload that runs has a `settle` time.
#[expect(clippy::disallowed_methods, reason = "this runs in a process of its own")]
pub fn send_all(
    from: &Path,
    settle: Option<Duration>,
    input: &mut dyn BufRead,
    output: &mut dyn Write,
) -> io::Result<()> {
    let began = Instant::now();
    loop {
        let (dir, mut scan) = scan(from)?;
        let now = SystemTime::now();
        let writers = settle.map(|_| Writers::find());
        mark_logs(dir, &mut scan, writers.as_ref());
        let databases = copies::databases(dir, &scan, writers.as_ref());
        let settle = settle.unwrap_or_default();
        if let Some(writers) = &writers
            && began.elapsed() < settle * WAITS_MAX
            && let Some(wait) = wait_for_save(&scan, writers, &databases, settle)
        {
            std::thread::sleep(wait);
            continue;
        }
        let frozen = freeze(dir, &mut scan, &databases, writers.as_ref(), now - settle);
        let unsettled = writers
            .as_ref()
            .map(|writers| find_unsettled(&scan, writers, &databases, now - settle))
            .unwrap_or_default();
        let items: Vec<_> = scan.found.into_iter().map(|found| found.item).collect();
        let source = |path: &Path| {
            frozen.get(path).map_or_else(|| dir.join(path), |copy| copy.to_path_buf())
        };
        let sources: Vec<_> = items.iter().map(|item| source(item.path())).collect();
        return send(&Listing { items, unsettled, now }, &sources, writers, input, output);
    }
}

/// `None` if no save seems to go on.
fn wait_for_save(
    scan: &Scan,
    writers: &Writers,
    databases: &BTreeSet<PathBuf>,
    settle: Duration,
) -> Option<Duration> {
    let mut last = scan.folders.values().copied().max()?;
    for found in &scan.found {
        let path = found.item.path();
        if found.item.is_log || databases.contains(copies::database_of(path).unwrap_or(path)) {
            continue;
        }
        if writers.have(found.id) {
            return Some(settle);
        }
        last = last.max(found.changed_at);
    }
    Some((last + settle).duration_since(SystemTime::now()).ok()?.min(settle))
}

/// Copies the databases, and the files that have changed after `recent`. One that cannot be copied
/// is sent in place, and the driver reports it if that keeps failing.
fn freeze(
    dir: &Path,
    scan: &mut Scan,
    databases: &BTreeSet<PathBuf>,
    writers: Option<&Writers>,
    recent: SystemTime,
) -> BTreeMap<PathBuf, TempPath> {
    let mut frozen = BTreeMap::new();
    let until = Instant::now() + COPY_TIME;
    for found in &mut scan.found {
        let path = found.item.path().to_owned();
        let is_busy = found.changed_at > recent && writers.is_some();
        if databases.contains(&path) {
            found.item.is_log = false;
            frozen.extend(copies::of_database(dir, found).map(|copy| (path, copy)));
        } else if is_busy && found.item.is_data() && copies::database_of(&path).is_none() {
            frozen.extend(copies::of_busy_file(dir, found, until).map(|copy| (path, copy)));
        }
    }
    scan.found.retain(|found| {
        copies::database_of(found.item.path()).is_none_or(|path| !frozen.contains_key(path))
    });
    frozen
}

/// Also returns the folder in which the paths start.
fn scan(from: &Path) -> io::Result<(&Path, Scan)> {
    if from.is_file()
        && let Some(dir) = from.parent()
        && let Some(name) = from.file_name()
    {
        let mut scan = Scan::default();
        scan.add(dir, name.as_ref())?;
        return Ok((dir, scan));
    }
    Ok((from, Scan::of(from)?))
}

fn mark_logs(dir: &Path, scan: &mut Scan, writers: Option<&Writers>) {
    for found in &mut scan.found {
        let item = &found.item;
        let is_written_like_one = |writers: &Writers| {
            writers.have(found.id)
                && (writers.append_to(found.id)
                    || ends_with_line(&dir.join(item.path()), item.size()))
        };
        found.item.is_log = item.version().is_some()
            && item.checkpoint().is_none_or(|folder| names::is_number(&folder.path))
            && (names::is_log(item.path()) || writers.is_some_and(is_written_like_one));
    }
}

fn ends_with_line(path: &Path, size: u64) -> bool {
    let mut end = vec![0; usize::try_from(size.min(SAMPLE)).unwrap_or(0)];
    let read =
        File::open(path).and_then(|file| file.read_exact_at(&mut end, size.saturating_sub(SAMPLE)));
    let is_text = |byte: &u8| *byte >= b' ' || b"\t\n\r\x1b".contains(byte);
    read.is_ok() && end.last() == Some(&b'\n') && end.iter().all(is_text)
}

/// The items that may be part of a save. A change after `recent` may belong to one that goes on.
fn find_unsettled(
    scan: &Scan,
    writers: &Writers,
    databases: &BTreeSet<PathBuf>,
    recent: SystemTime,
) -> BTreeMap<usize, Unsettled> {
    let unfinished = unfinished_checkpoints(scan, recent);
    let mut unsettled = BTreeMap::new();
    for (position, Found { item, id, changed_at }) in scan.found.iter().enumerate() {
        if writers.have(*id) && !databases.contains(item.path()) {
            unsettled.insert(
                position,
                if *changed_at > recent { Unsettled::Busy } else { Unsettled::Open },
            );
        } else if item.path().ancestors().any(|folder| unfinished.contains(folder)) {
            unsettled.insert(position, Unsettled::Unfinished);
        }
    }
    unsettled
}

/// The newest folder of each series, if it has changed after `recent` and the trainer has not gone on since.
fn unfinished_checkpoints(scan: &Scan, recent: SystemTime) -> BTreeSet<PathBuf> {
    let mut changes: BTreeMap<Numbered, SystemTime> = BTreeMap::new();
    // A trainer that has saved deletes an old checkpoint, or writes the name of the new one beside it.
    let mut beside = scan.folders.clone();
    for Found { item, changed_at, .. } in &scan.found {
        let last = match item.checkpoint() {
            Some(checkpoint) => Some(changes.entry(checkpoint).or_insert(*changed_at)),
            None if item.is_log => None,
            None => item.path().parent().and_then(|folder| beside.get_mut(folder)),
        };
        if let Some(last) = last {
            *last = (*last).max(*changed_at);
        }
    }
    // They are sorted, so the newest of each series is inserted last.
    let newest: BTreeMap<_, _> =
        changes.iter().map(|entry| (&entry.0.series, entry)).collect_tree();
    let mut unfinished = BTreeSet::new();
    for (Numbered { path, .. }, changed_at) in newest.into_values() {
        let went_on_at = path.parent().and_then(|folder| beside.get(folder));
        if *changed_at > recent && went_on_at.is_none_or(|at| at <= changed_at) {
            unfinished.insert(path.clone());
        }
    }
    unfinished
}
