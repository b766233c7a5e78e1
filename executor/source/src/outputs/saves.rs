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

use super::{
    names::{self, Numbered},
    scan::{Found, Scan, Writers},
    send::send,
    wire::{Kind, Listing, Unsettled},
};

/// How many times a fetch waits for the `settle` time.
const WAITS_MAX: u32 = 4;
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
        let mut unsettled = BTreeMap::new();
        mark_logs(dir, &mut scan, writers.as_ref());
        if let Some((settle, writers)) = settle.zip(writers.as_ref()) {
            unsettled = find_unsettled(&scan, writers, now - settle);
            let files = scan.found.iter().filter(|found| !found.item.is_log);
            let last =
                files.map(|found| found.changed_at).chain(scan.folders.values().copied()).max();
            let mut wait = last.and_then(|at| (at + settle).duration_since(now).ok());
            if !unsettled.is_empty() {
                wait = Some(settle);
            }
            if let Some(wait) = wait
                && began.elapsed() < settle * WAITS_MAX
            {
                std::thread::sleep(wait.min(settle));
                continue;
            }
        }
        let items: Vec<_> = scan.found.into_iter().map(|found| found.item).collect();
        let sources: Vec<_> = items.iter().map(|item| dir.join(item.path())).collect();
        return send(&Listing { items, unsettled, now }, &sources, writers, input, output);
    }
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
            && item.checkpoint().is_none()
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

/// The items that are being saved. A change after `recent` may belong to a save that goes on.
fn find_unsettled(
    scan: &Scan,
    writers: &Writers,
    recent: SystemTime,
) -> BTreeMap<usize, Unsettled> {
    // A log that is empty may be a small file that is being rewritten.
    let is_open =
        |found: &&Found| writers.have(found.id) && (!found.item.is_log || found.item.size() == 0);
    let mut unfinished = unfinished_checkpoints(scan, recent);
    let mut open = BTreeSet::new();
    // The other files of a folder such as `best/` belong to the same save. Numbered ones do not.
    let mut folders = BTreeMap::new();
    for found in scan.found.iter().filter(is_open) {
        let path = found.item.path();
        open.insert(path);
        if let Some(checkpoint) = found.item.checkpoint() {
            unfinished.insert(checkpoint.path);
        } else if let Some(folder) = path.parent().filter(|folder| folder.file_name().is_some())
            && !found.item.is_log
        {
            folders.insert(folder, names::without_digits(path));
        }
    }
    let mut unsettled = BTreeMap::new();
    for (position, Found { item, .. }) in scan.found.iter().enumerate() {
        let path = item.path();
        let is_beside_open = path
            .parent()
            .and_then(|folder| folders.get(folder))
            .is_some_and(|name| !item.is_log && *name != names::without_digits(path));
        let target = if let Kind::Link(target) = &item.kind { Path::new(target) } else { path };
        if target.ancestors().any(|folder| unfinished.contains(folder)) {
            unsettled.insert(position, Unsettled::Unfinished);
        } else if open.contains(path) || is_beside_open {
            unsettled.insert(position, Unsettled::Open);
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
