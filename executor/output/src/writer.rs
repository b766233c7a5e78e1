//! Appends to a log file and rotates it by renaming, for a writer that has the file to itself.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use super::{
    rotate::{Rotation, SAFE_OPEN_FLAGS, older, suffixed, turn_file},
    times::{Stamper, times_file},
};

/// The size at which an output file is rotated, unless `log_max_bytes` is set.
pub const LOG_BYTES_DEFAULT: u64 = 10 * 1024 * 1024;

/// Opens a log for appending, and creates it if needed.
pub fn open_log(path: &Path) -> io::Result<File> {
    File::options().append(true).create(true).mode(0o600).custom_flags(SAFE_OPEN_FLAGS).open(path)
}

/// Appends `bytes`. A file that would grow beyond `max_bytes` is rotated, between two lines if
/// possible.
pub fn append(
    path: &Path,
    mut bytes: &[u8],
    max_bytes: u64,
    times: &mut Stamper,
) -> io::Result<()> {
    loop {
        let mut file = open_log(path)?;
        let len = file.metadata()?.len();
        times.stamp(path, len, max_bytes);
        let room = usize::try_from(max_bytes.max(1).saturating_sub(len)).unwrap_or(usize::MAX);
        let Some(fits) = bytes.get(..room).filter(|_| bytes.len() > room) else {
            return file.write_all(bytes);
        };
        let line_end = fits.iter().rposition(|byte| *byte == b'\n').map(|at| at + 1);
        // Rotating a nearly empty file for one long line would drop most of the history.
        let is_half_full = len > max_bytes / 2;
        let cut = line_end.unwrap_or(if is_half_full { 0 } else { room });
        let (head, rest) = bytes.split_at(cut);
        file.write_all(head)?;
        if line_end.is_none() || file.metadata()?.len() > max_bytes / 2 {
            rotate(path)?;
        }
        bytes = rest;
    }
}

/// The log is missing while its other files change. A reader that finds the same file before and
/// after reading those therefore has a consistent view.
fn rotate(path: &Path) -> io::Result<()> {
    let (staged, older, turn) = (suffixed(path, ".1.new"), older(path), turn_file(path));
    let count = Rotation::of(path).count.saturating_add(1);
    fs::rename(path, &staged)?;
    // Replacing or truncating a file makes ext4 flush it to disk, so the old ones are removed
    // instead.
    drop((fs::remove_file(&older), fs::remove_file(&turn)));
    drop((fs::remove_file(times_file(&older)), fs::rename(times_file(path), times_file(&older))));
    fs::rename(&staged, &older)?;
    open_log(&turn)?.write_all(format!("{count} 0").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OutputReader;
    use executor_secret::Secrets;

    #[test]
    fn a_reader_sees_each_line_once_and_no_file_exceeds_the_limit() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stdout.log");
        let mut reader = OutputReader::new(path.clone(), &Secrets::default());
        for round in 0..200 {
            let text = format!("line {round}\n").repeat(round % 5) + &"x".repeat(round % 17) + "\n";
            append(&path, text.as_bytes(), 128, &mut Stamper::default()).unwrap();
            let more = reader.more().unwrap();
            assert_eq!((more.text, more.missed), (text, false));
        }
        append(&path, &[b'y'; 1000], 128, &mut Stamper::default()).unwrap();
        assert_eq!(fs::metadata(older(&path)).unwrap().len(), 128);
        assert!(fs::metadata(&path).unwrap().len() <= 128);
    }
}
