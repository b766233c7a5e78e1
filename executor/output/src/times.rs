//! The times at which a log file was written.
//!
//! `NAME.times` has a 16-byte entry for each write to `NAME`: its offset, and its time in
//! microseconds since the Unix epoch, both little-endian. The index is optional.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use super::{
    rotate::{open, suffixed},
    writer::open_log,
};

const ENTRY: u64 = 16;
/// Writes that are closer than this many microseconds share an entry.
const RESOLUTION: i64 = 250;
/// Once an index is half as large as its log may be, an entry covers at least this many bytes.
const SPARSE_BYTES: u64 = 64;
/// The number of entries that are read at once.
const PAGE: u64 = 2_048;
/// The interval at which followed logs are checked for new output.
const PERIOD: Duration = Duration::from_millis(200);

/// `time` in microseconds since the Unix epoch.
pub fn micros(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

/// Waits for the next check of followed logs. All followers wake together, so that what they find
/// can be sorted.
pub async fn next_check() {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let past = u64::try_from(now.as_micros() % PERIOD.as_micros()).unwrap_or(0);
    tokio::time::sleep(PERIOD.saturating_sub(Duration::from_micros(past))).await;
}

/// The index of the log at `path`.
pub fn times_file(path: &Path) -> PathBuf {
    suffixed(path, ".times")
}

/// The entry for a write at `offset`.
pub fn time_entry(offset: u64, time: i64) -> impl Iterator<Item = u8> {
    offset.to_le_bytes().into_iter().chain(time.to_le_bytes())
}

/// Writes the index of one log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stamper {
    offset: u64,
    time: i64,
    /// The size of the index.
    bytes: u64,
}

impl Stamper {
    /// Records that the log at `path` is about to be written at `offset`. A failure costs only the
    /// time.
    pub(crate) fn stamp(&mut self, path: &Path, offset: u64, max_bytes: u64) {
        let time = micros(SystemTime::now());
        if offset == 0 {
            // An index may be left from a log that was removed or emptied.
            drop(fs::remove_file(times_file(path)));
            self.bytes = 0;
        } else if (0..RESOLUTION).contains(&(time - self.time))
            || (self.bytes > max_bytes / 2 && offset < self.offset + SPARSE_BYTES)
        {
            return;
        }
        let entry: Vec<u8> = time_entry(offset, time).collect();
        drop(open_log(&times_file(path)).and_then(|mut index| index.write_all(&entry)));
        *self = Self { offset, time, bytes: self.bytes + ENTRY };
    }
}

/// An index, open for reading. A node can write to it, so its entries may be anything.
pub struct Index {
    file: File,
    entries: u64,
}

impl Index {
    /// Returns `None` if the log at `path` has no index.
    pub fn of(path: &Path) -> Option<Self> {
        let file = open(&times_file(path)).ok()?;
        let entries = file.metadata().ok()?.len() / ENTRY;
        (entries > 0).then_some(Self { file, entries })
    }

    /// The offset of the first write at or after `time`, if there is one.
    pub fn offset_since(&self, time: i64) -> io::Result<Option<u64>> {
        let first = self.count_while(|(_, at)| at < time)?;
        let offset = self.read(first, 1)?.first().map(|(offset, _)| *offset);
        Ok(if first == 0 { Some(0) } else { offset })
    }

    /// The write that covers `offset`, and the next ones. The flag is set if there are more.
    pub fn page(&self, offset: u64) -> io::Result<(Vec<(u64, i64)>, bool)> {
        let first = self.count_while(|(at, _)| at <= offset)?.saturating_sub(1);
        Ok((self.read(first, PAGE)?, first + PAGE < self.entries))
    }

    fn count_while(&self, holds: impl Fn((u64, i64)) -> bool) -> io::Result<u64> {
        let (mut low, mut high) = (0, self.entries);
        while low < high {
            let middle = low.midpoint(high);
            if self.read(middle, 1)?.first().copied().is_some_and(&holds) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    fn read(&self, first: u64, most: u64) -> io::Result<Vec<(u64, i64)>> {
        let len = most.min(self.entries.saturating_sub(first)) * ENTRY;
        let mut bytes = vec![0; usize::try_from(len).unwrap_or(0)];
        let len = self.file.read_at(&mut bytes, first * ENTRY)?;
        bytes.truncate(len);
        let (entries, _) = bytes.as_chunks::<8>().0.as_chunks::<2>();
        let decode =
            |[at, time]: &[[u8; 8]; 2]| (u64::from_le_bytes(*at), i64::from_le_bytes(*time));
        Ok(entries.iter().map(decode).collect())
    }
}
