//! The node's end of a fetch. It waits for a moment without a save, and marks the files of one that goes on.
//!
//! Nothing tells us that a save has ended. A trainer writes one file after the other, and between two of
//! them none is open. So a checkpoint counts as written once it has been left alone for the `settle` time.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use reconciler_model::tree::CollectTree as _;
use tempfile::TempPath;

use crate::{
    copies,
    scan::{FileId, Found, Scan, Writers},
    send::send,
    wire::{Listing, Unsettled},
};

/// How many times a fetch waits for the `settle` time.
const WAITS_MAX: u32 = 4;
/// How long a fetch tries to copy the files that never rest.
const COPY_TIME: Duration = Duration::from_secs(5);

/// The files that a running workload is writing.
struct Activity {
    writers: Writers,
    /// The files that are longer than at the previous scan.
    growing: BTreeSet<FileId>,
    /// A later change may belong to a save that goes on.
    recent: SystemTime,
}

/// Sends the folder or the file `from`. A workload that runs has a `settle` time.
#[expect(clippy::disallowed_methods, reason = "this runs in a process of its own")]
pub fn send_all(
    from: &Path,
    settle: Option<Duration>,
    input: &mut dyn BufRead,
    output: &mut dyn Write,
) -> io::Result<()> {
    let began = Instant::now();
    let mut sizes = BTreeMap::new();
    loop {
        let (dir, mut scan) = scan(from)?;
        let now = SystemTime::now();
        let activity = settle.map(|settle| Activity::of(&mut scan, &sizes, now - settle));
        let databases = copies::databases(dir, &scan, activity.as_ref().map(|seen| &seen.writers));

        if let (Some(activity), Some(settle)) = (&activity, settle)
            && let Some(wait) = activity.wait_for_save(&scan, &databases, settle, began.elapsed())
        {
            sizes = scan.found.iter().map(|found| (found.id, found.item.size())).collect_tree();
            std::thread::sleep(wait);
            continue;
        }

        let frozen = freeze(dir, &mut scan, &databases, activity.as_ref());
        let unsettled = activity.map(|seen| seen.unsettled(&scan, &databases)).unwrap_or_default();
        let items: Vec<_> = scan.found.into_iter().map(|found| found.item).collect();
        let source = |path: &Path| {
            frozen.get(path).map_or_else(|| dir.join(path), |copy| copy.to_path_buf())
        };
        let sources: Vec<_> = items.iter().map(|item| source(item.path())).collect();
        let scratch = settle.map(|_| dir.join(".."));
        let listing = Listing { items, unsettled, now };
        return send(&listing, &sources, scratch.as_deref(), input, output);
    }
}

impl Activity {
    /// Also marks the files that are open for appending. `sizes` are those of the previous scan.
    fn of(scan: &mut Scan, sizes: &BTreeMap<FileId, u64>, recent: SystemTime) -> Self {
        let writers = Writers::find();
        let mut growing = BTreeSet::new();
        for Found { item, id, .. } in &mut scan.found {
            item.is_log = writers.append_to(*id);
            if sizes.get(id).is_some_and(|before| *before < item.size()) {
                growing.insert(*id);
            }
        }
        Self { writers, growing, recent }
    }

    /// `None` if no save seems to go on, or if the fetch has `waited` long enough.
    fn wait_for_save(
        &self,
        scan: &Scan,
        databases: &BTreeSet<PathBuf>,
        settle: Duration,
        waited: Duration,
    ) -> Option<Duration> {
        if waited >= settle * WAITS_MAX {
            return None;
        }

        // A log never rests. The second half of the time is for a quiet moment among the other files.
        let waits_for_all = waited < settle * WAITS_MAX / 2;
        let mut last = scan.folders.values().copied().max()?;
        for Found { item, id, changed_at } in &scan.found {
            let path = item.path();
            if item.is_log || databases.contains(copies::database_of(path).unwrap_or(path)) {
                continue;
            }

            if !self.writers.have(*id) && !self.growing.contains(id) {
                last = last.max(*changed_at);
            } else if waits_for_all {
                return Some(settle);
            }
        }
        Some((last + settle).duration_since(SystemTime::now()).ok()?.min(settle))
    }

    /// The items that may be part of a save.
    fn unsettled(&self, scan: &Scan, databases: &BTreeSet<PathBuf>) -> BTreeMap<usize, Unsettled> {
        let mut unsettled = BTreeMap::new();
        for (position, Found { item, id, changed_at }) in scan.found.iter().enumerate() {
            let is_written = self.writers.have(*id) || self.growing.contains(id);
            let state = match (is_written, *changed_at > self.recent) {
                _ if databases.contains(item.path()) => continue,
                (true, true) => Unsettled::Busy,
                (true, false) => Unsettled::Open,
                (false, true) => Unsettled::Unfinished,
                (false, false) => continue,
            };
            unsettled.insert(position, state);
        }
        unsettled
    }
}

/// Copies the databases, and the files that are overwritten all the time. One that cannot be copied
/// is sent in place, and the driver reports it if that keeps failing.
fn freeze(
    dir: &Path,
    scan: &mut Scan,
    databases: &BTreeSet<PathBuf>,
    activity: Option<&Activity>,
) -> BTreeMap<PathBuf, TempPath> {
    let mut frozen = BTreeMap::new();
    let until = Instant::now() + COPY_TIME;
    for found in &mut scan.found {
        let path = found.item.path().to_owned();
        let is_busy = activity.is_some_and(|seen| {
            found.changed_at > seen.recent && !seen.growing.contains(&found.id)
        });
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
