//! Deletes log files and archived output that are beyond their limits.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
    time::SystemTime,
};

use super::archive::{self, PREFIX};

/// The end of the output of destroyed machines, below a provider's directory: one file per slot.
pub const OF_MACHINES: &str = "ssh/logs";

/// Deletes the archived attempts in a provider's directory that ended before `before`.
///
/// # Errors
/// Fails if one cannot be deleted.
pub fn prune_archives(provider_dir: &Path, before: SystemTime) -> io::Result<()> {
    let of_machines = entries(&provider_dir.join(OF_MACHINES), |name| !name.starts_with('.'));
    of_machines.iter().filter(|file| is_before(file, before)).try_for_each(fs::remove_file)?;
    let slots = entries(provider_dir, |name| name.starts_with(PREFIX));
    // An attempt whose name begins with a dot is still being archived.
    let attempts = slots.iter().flat_map(|slot| entries(slot, |name| !name.starts_with('.')));
    attempts.filter(|dir| is_before(dir, before)).try_for_each(|dir| archive::remove(&dir))
}

/// Limits the daily files `PREFIX.DATE.log` in `dir` by their last write and by their total size.
///
/// The oldest go first. The newest may be open, so it stays, and is shortened if it alone is too
/// large.
///
/// # Errors
/// Fails if a file cannot be deleted or shortened.
pub fn prune_daily_logs(
    dir: &Path,
    prefix: &str,
    before: Option<SystemTime>,
    max_bytes: Option<u64>,
) -> io::Result<()> {
    let is_log = |name: &str| {
        let date = name.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(".log"));
        let date = date.and_then(|date| date.strip_prefix('.'));
        date.is_some_and(|it| it.len() == 10 && it.bytes().all(|b| b.is_ascii_digit() || b == b'-'))
    };
    let (mut files, max) = (entries(dir, is_log), max_bytes.unwrap_or(u64::MAX));
    files.sort_unstable();
    let size = |path: &Path| fs::symlink_metadata(path).map_or(0, |found| found.len());
    let Some(newest) = files.pop() else { return Ok(()) };
    let mut total = size(&newest);
    for path in files.iter().rev() {
        total = total.saturating_add(size(path));
        if total > max || before.is_some_and(|before| is_before(path, before)) {
            fs::remove_file(path)?;
        }
    }
    if size(&newest) > max { keep_end(&newest, max / 2) } else { Ok(()) }
}

/// Leaves the whole lines in the last `bytes` of a file that its writers append to.
fn keep_end(path: &Path, bytes: u64) -> io::Result<()> {
    let (mut file, mut end) = (File::options().read(true).append(true).open(path)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(bytes)))?;
    file.read_to_end(&mut end)?;
    file.set_len(0)?;
    file.write_all(end.splitn(2, |byte| *byte == b'\n').nth(1).unwrap_or_default())
}

fn entries(dir: &Path, wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let all = fs::read_dir(dir).into_iter().flatten().flatten();
    let all = all.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_symlink()));
    all.filter(|it| it.file_name().to_str().is_some_and(&wanted)).map(|it| it.path()).collect()
}

fn is_before(path: &Path, time: SystemTime) -> bool {
    fs::metadata(path).and_then(|found| found.modified()).is_ok_and(|at| at < time)
}
