//! One rotation: the end of `NAME` moves to `NAME.1`, and `NAME.turn` tells who follows the file which part that is.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

/// How far the end of a line is looked for behind a cut, in bytes.
const LINE_REACH: u64 = 64 * 1024;
/// How often the lock of a file is tried, and the time between two tries.
const LOCK_TRIES: (u32, Duration) = (100, Duration::from_millis(5));

/// The last rotation of a file.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Turn {
    /// How many there were.
    pub(super) count: u64,
    /// Where in the file the part began that was kept.
    pub(super) from: u64,
}

impl Turn {
    pub(super) fn of(path: &Path) -> Self {
        let read = || {
            let bytes = part(&open(&turn_file(path)).ok()?, 0, 64).ok()?;
            let (count, from) = std::str::from_utf8(&bytes).ok()?.split_once(' ')?;
            Some(Self { count: count.parse().ok()?, from: from.parse().ok()? })
        };
        read().unwrap_or_default()
    }
}

/// Where the part of `path` is that its last rotation kept.
pub fn older(path: &Path) -> PathBuf {
    suffixed(path, ".1")
}

/// The file that describes the last rotation of `path`.
pub(crate) fn turn_file(path: &Path) -> PathBuf {
    suffixed(path, ".turn")
}

/// Whether the last rotation of `path` parted a line; nothing if there was none.
pub(crate) fn begins_within_a_line(path: &Path) -> Option<bool> {
    let file = open(&older(path)).ok()?;
    let len = file.metadata().ok()?.len();
    Some(part(&file, len.saturating_sub(1), len).ok()? != b"\n")
}

/// Keeps the last lines of `path`, `cap` bytes at most, and empties it.
pub(crate) fn rotate(path: &Path, cap: u64) -> io::Result<()> {
    let file =
        OpenOptions::new().read(true).write(true).custom_flags(libc::O_NOFOLLOW).open(path)?;
    locked(&file, || {
        let temporary = suffixed(path, ".1.new");
        let mut to = create(&temporary)?;
        let len = file.metadata()?.len();
        let from = line_from(&file, len.saturating_sub(cap), len)?;
        (&file).seek(SeekFrom::Start(from))?;
        // No more than was there: a node that writes as fast as it is copied would never be done with.
        io::copy(&mut (&file).take(len.saturating_sub(from)), &mut to)?;
        file.set_len(0)?;
        fs::rename(&temporary, older(path))?;
        let count = Turn::of(path).count.saturating_add(1);
        create(&turn_file(path))?.write_all(format!("{count} {from}").as_bytes())
    })
}

/// The first place from `cut` on that parts no secret from the word that marks it: where a line begins or, in one long
/// line, behind two words.
pub(super) fn line_from(file: &File, cut: u64, len: u64) -> io::Result<u64> {
    let Some(before) = cut.checked_sub(1) else { return Ok(0) };
    let bytes = part(file, before, len.saturating_sub(1).min(cut.saturating_add(LINE_REACH)))?;
    let behind = |sign: u8| (cut..).zip(&bytes).filter(move |(_, byte)| **byte == sign);
    Ok(behind(b'\n').next().or_else(|| behind(b' ').nth(1)).map_or(cut, |(at, _)| at))
}

/// Does `work` while nobody else rotates or reads `file`. Who keeps the lock, as a stopped reader does, is not waited
/// for: a line that is shown twice is better than a disk that fills.
#[expect(clippy::disallowed_methods, reason = "part of blocking work on files, and bounded")]
pub(super) fn locked<T>(file: &File, work: impl FnOnce() -> T) -> T {
    let (tries, pause) = LOCK_TRIES;
    for _ in 0..tries {
        if !matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            break;
        }
        std::thread::sleep(pause);
    }
    let done = work();
    // Closing alone would leave it with a child that is just being started.
    drop(file.unlock());
    done
}

/// The bytes of a file between two places.
pub(super) fn part(mut file: &File, start: u64, end: u64) -> io::Result<Vec<u8>> {
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(end.saturating_sub(start)).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The directory is the workload's, which may put a link or a pipe under any name.
pub(super) const WARY: i32 = libc::O_NOFOLLOW | libc::O_NONBLOCK;

pub(super) fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(WARY).open(path)
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .custom_flags(WARY)
        .open(path)
}

pub(super) fn suffixed(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
