//! Rotates an output file by copying and truncating it.
//!
//! The end of `NAME` is copied to `NAME.1`, and `NAME.turn` records for readers which part that
//! was.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

/// Maximum bytes searched for a line ending after a cut.
const LINE_REACH: u64 = 64 * 1024;
/// The number of attempts to lock a file, and the delay between them.
const LOCK_TRIES: (u32, Duration) = (100, Duration::from_millis(5));

/// The last rotation of a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rotation {
    /// The number of rotations so far.
    pub count: u64,
    /// The offset in the original file at which the rotated part began.
    pub from: u64,
}

impl Rotation {
    pub fn of(path: &Path) -> Self {
        let read = || {
            let bytes = read_range(&open(&turn_file(path)).ok()?, 0, 64).ok()?;
            let (count, from) = std::str::from_utf8(&bytes).ok()?.split_once(' ')?;
            Some(Self { count: count.parse().ok()?, from: from.parse().ok()? })
        };
        read().unwrap_or_default()
    }
}

/// The path of the rotated part of `path`.
pub fn older(path: &Path) -> PathBuf {
    suffixed(path, ".1")
}

/// The file that describes the last rotation of `path`.
pub fn turn_file(path: &Path) -> PathBuf {
    suffixed(path, ".turn")
}

/// Whether the last rotation of `path` split a line. `None` if it was never rotated.
pub fn begins_within_a_line(path: &Path) -> Option<bool> {
    let file = open(&older(path)).ok()?;
    let len = file.metadata().ok()?.len();
    Some(read_range(&file, len.saturating_sub(1), len).ok()? != b"\n")
}

/// Copies the last lines of `path`, at most `cap` bytes, to the rotated file, and truncates `path`.
pub fn rotate(path: &Path, cap: u64) -> io::Result<()> {
    let file =
        OpenOptions::new().read(true).write(true).custom_flags(libc::O_NOFOLLOW).open(path)?;
    locked(&file, || {
        let temporary = suffixed(path, ".1.new");
        let mut to = create(&temporary)?;
        let len = file.metadata()?.len();
        let from = line_from(&file, len.saturating_sub(cap), len)?;
        (&file).seek(SeekFrom::Start(from))?;
        // Copy a fixed length, or a fast writer could keep the copy from ever finishing.
        io::copy(&mut (&file).take(len.saturating_sub(from)), &mut to)?;
        file.set_len(0)?;
        // The offsets in the indexes of times no longer apply.
        drop([path, &older(path)].map(|log| fs::remove_file(super::times::times_file(log))));
        fs::rename(&temporary, older(path))?;
        let count = Rotation::of(path).count.saturating_add(1);
        create(&turn_file(path))?.write_all(format!("{count} {from}").as_bytes())
    })
}

/// The first offset from `cut` that does not separate a secret from its key: the start of a line
/// or, within a long line, after two words.
pub(crate) fn line_from(file: &File, cut: u64, len: u64) -> io::Result<u64> {
    let Some(before) = cut.checked_sub(1) else { return Ok(0) };
    let bytes =
        read_range(file, before, len.saturating_sub(1).min(cut.saturating_add(LINE_REACH)))?;
    let after = |separator: u8| (cut..).zip(&bytes).filter(move |(_, byte)| **byte == separator);
    Ok(after(b'\n').next().or_else(|| after(b' ').nth(1)).map_or(cut, |(at, _)| at))
}

/// Runs `work` while `file` is locked against other readers and rotations.
///
/// If the lock stays taken, as by a suspended reader, `work` runs anyway: a duplicated line is
/// better than a full disk.
#[expect(clippy::disallowed_methods, reason = "part of blocking work on files, and bounded")]
pub fn locked<T>(file: &File, work: impl FnOnce() -> T) -> T {
    let (tries, pause) = LOCK_TRIES;
    for _ in 0..tries {
        if !matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            break;
        }
        std::thread::sleep(pause);
    }
    let done = work();
    // Unlock explicitly: a child that is being forked shares the descriptor and would keep the
    // lock.
    drop(file.unlock());
    done
}

/// Reads the bytes from `start` to `end`.
pub(crate) fn read_range(mut file: &File, start: u64, end: u64) -> io::Result<Vec<u8>> {
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(end.saturating_sub(start)).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The workload can write to this directory, so any name may be a symlink or a FIFO.
pub(crate) const SAFE_OPEN_FLAGS: i32 = libc::O_NOFOLLOW | libc::O_NONBLOCK;

pub fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(SAFE_OPEN_FLAGS).open(path)
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .custom_flags(SAFE_OPEN_FLAGS)
        .open(path)
}

pub(crate) fn suffixed(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
