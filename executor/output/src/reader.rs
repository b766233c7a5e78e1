//! Follows an output file across rotations, and returns each line once, redacted.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_secret::{Lines, Secrets};

use super::rotate::{Rotation, line_from, locked, older, open, read_range};

/// Maximum bytes of existing output that the first read returns.
const FIRST_MAX: u64 = 1 << 20;
/// How often a read is tried while the file is being rotated.
const TRIES_MAX: u32 = 50;

/// Follows one output file.
#[derive(Debug)]
pub struct OutputReader {
    path: PathBuf,
    /// The rotation count and the file length at the last read.
    seen: Option<(u64, u64)>,
    lines: Lines,
}

/// The result of one read.
#[derive(Debug, Default)]
pub struct More {
    /// Complete, redacted lines.
    pub text: String,
    /// True if a rotation dropped output before it was read.
    pub missed: bool,
}

/// One part of a read, before redaction.
enum Piece {
    Bytes(Vec<u8>),
    /// Output may be missing here.
    Cut,
    /// Output is missing here.
    Gap,
}

impl OutputReader {
    /// Creates a reader for `path` that redacts the values known to `secrets`.
    pub fn new(path: PathBuf, secrets: &Secrets) -> Self {
        Self { path, seen: None, lines: secrets.cleaner() }
    }

    /// Continues with the same file under a new path.
    pub fn moved_to(&mut self, path: &Path) {
        path.clone_into(&mut self.path);
    }

    /// Returns the lines written since the last call. The first call returns up to the last 1 MiB.
    ///
    /// # Errors
    ///
    /// Fails if the file exists but cannot be read.
    pub fn more(&mut self) -> io::Result<More> {
        let mut more = More::default();
        for piece in self.consistent_pieces()? {
            match piece {
                Piece::Bytes(bytes) => more.text.push_str(&self.lines.push(&bytes)),
                Piece::Cut => self.lines.cut(),
                Piece::Gap => {
                    more.missed = true;
                    more.text.extend(self.lines.finish().lines().flat_map(|line| [line, "\n"]));
                    self.lines.cut();
                }
            }
        }
        Ok(more)
    }

    /// Returns the unterminated last line, if any.
    pub fn finish(&mut self) -> String {
        self.lines.finish()
    }

    /// Reads the new pieces, and starts again if the file was renamed meanwhile.
    fn consistent_pieces(&mut self) -> io::Result<Vec<Piece>> {
        let seen = self.seen;
        for _ in 0..TRIES_MAX {
            if let Some(file) = if_exists(open(&self.path))? {
                let pieces = locked(&file, || self.pieces(&file))?;
                let inode = file.metadata()?.ino();
                if fs::symlink_metadata(&self.path).is_ok_and(|now| now.ino() == inode) {
                    return Ok(pieces);
                }
                self.seen = seen;
            } else if !older(&self.path).exists() {
                break;
            }
            std::thread::park_timeout(Duration::from_millis(1));
        }
        Ok(Vec::new())
    }

    fn pieces(&mut self, file: &File) -> io::Result<Vec<Piece>> {
        let (rotation, len) = (Rotation::of(&self.path), file.metadata()?.len());
        let from = |start| read_range(file, start, len).map(Piece::Bytes);
        let Some((count, end)) = self.seen.replace((rotation.count, len)) else {
            if len >= FIRST_MAX {
                return Ok(vec![Piece::Cut, from(line_from(file, len - FIRST_MAX, len)?)?]);
            }
            let rotated =
                self.rotated(|old, all| line_from(old, all.saturating_sub(FIRST_MAX - len), all))?;
            let rotated = rotated.into_iter().flat_map(|rotated| [Piece::Cut, rotated, Piece::Cut]);
            return Ok(rotated.chain([from(0)?]).collect());
        };
        if rotation.count <= count {
            // If the file shrank, another program truncated it.
            return Ok(if end <= len { vec![from(end)?] } else { vec![Piece::Cut, from(0)?] });
        }
        let unread = end.checked_sub(rotation.from).filter(|_| rotation.count - count == 1);
        let rotated = self.rotated(|_, _| Ok(unread.unwrap_or(0)))?;
        let gap = unread.is_none().then_some(Piece::Gap);
        Ok(gap.into_iter().chain(rotated).chain([Piece::Cut, from(0)?]).collect())
    }

    /// Reads the rotated file from the offset that `start` computes from the file and its length.
    fn rotated(&self, start: impl Fn(&File, u64) -> io::Result<u64>) -> io::Result<Option<Piece>> {
        let Some(file) = if_exists(open(&older(&self.path)))? else { return Ok(None) };
        let len = file.metadata()?.len();
        Ok(Some(Piece::Bytes(read_range(&file, start(&file, len)?, len)?)))
    }
}

fn if_exists(opened: io::Result<File>) -> io::Result<Option<File>> {
    match opened {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::rotate::rotate;

    fn setup() -> (tempfile::TempDir, PathBuf, impl Fn(&str), OutputReader) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stdout.log");
        let file = File::options().create(true).append(true).open(&path).unwrap();
        let reader = OutputReader::new(path.clone(), &Secrets::default());
        (dir, path, move |text: &str| (&file).write_all(text.as_bytes()).unwrap(), reader)
    }

    /// A workload must not be able to expose another file through the reader's privileges.
    #[test]
    fn a_symlink_is_not_followed() {
        let (dir, path, write, mut reader) = setup();
        write("private\n");
        std::fs::rename(&path, dir.path().join("other")).unwrap();
        std::os::unix::fs::symlink("other", &path).unwrap();
        assert_eq!(reader.more().unwrap_err().raw_os_error(), Some(libc::ELOOP));
    }

    /// This holds even if lines repeat, and if the new file has outgrown the old one.
    #[test]
    fn each_line_is_read_once_across_rotations() {
        let (_dir, path, write, mut reader) = setup();
        write("same\nsame\n");
        assert_eq!(reader.more().unwrap().text, "same\nsame\n");
        for _ in 0..3 {
            write("same\nsa");
            rotate(&path, 14).unwrap();
            write("me\nsame\nsame\n");
            let more = reader.more().unwrap();
            assert_eq!((more.text, more.missed), ("same\n".repeat(4), false));
        }
        write("dropped\nkept\n");
        rotate(&path, 8).unwrap();
        let more = reader.more().unwrap();
        assert_eq!((more.text.as_str(), more.missed), ("kept\n", true));
    }

    #[test]
    fn a_rotation_does_not_separate_a_key_from_its_value() {
        let (_dir, path, write, mut reader) = setup();
        write("password=first\nplain\npassword=se");
        rotate(&path, 24).unwrap();
        write("cond\n");
        assert_eq!(reader.more().unwrap().text, "plain\npassword=[redacted]\n");
    }
}
