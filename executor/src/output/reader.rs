//! Reads an output file and what its rotation kept as one text, each line once, and cleaned.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use super::rotate::{Turn, line_from, locked, older, open, part};
use crate::secret::{Lines, Secrets};

/// How much of what was written before the first look is read, in bytes.
const FIRST_MAX: u64 = 1 << 20;
/// How often a read is tried while the file is being rotated.
const TRIES_MAX: u32 = 50;

/// One output file, as far as it was read.
#[derive(Debug)]
pub struct OutputReader {
    path: PathBuf,
    /// How often it had been rotated at the last look, and how long it was.
    seen: Option<(u64, u64)>,
    lines: Lines,
}

/// What one look found.
#[derive(Debug, Default)]
pub struct More {
    /// Whole lines.
    pub text: String,
    /// True if a rotation dropped something before it was read.
    pub missed: bool,
}

/// What one look read, before it is cleaned.
enum Piece {
    Bytes(Vec<u8>),
    /// Something may be missing here.
    Cut,
    /// Something is missing here.
    Gap,
}

impl OutputReader {
    /// Has read nothing of `path` yet.
    pub fn new(path: PathBuf, secrets: &Secrets) -> Self {
        Self { path, seen: None, lines: secrets.cleaner() }
    }

    /// Continues with the same file under a new path.
    pub fn moved_to(&mut self, path: &Path) {
        path.clone_into(&mut self.path);
    }

    /// The lines that came since the last look; at the first one, those of the last mebibyte.
    ///
    /// # Errors
    /// Fails if the file is there and cannot be read.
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

    /// The last line, if it has no end.
    pub fn finish(&mut self) -> String {
        self.lines.finish()
    }

    /// Reads the new pieces, and starts again if the file was renamed meanwhile.
    fn consistent_pieces(&mut self) -> io::Result<Vec<Piece>> {
        let seen = self.seen;
        for _ in 0..TRIES_MAX {
            if let Some(file) = if_there(open(&self.path))? {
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
        let (turn, len) = (Turn::of(&self.path), file.metadata()?.len());
        let from = |start| part(file, start, len).map(Piece::Bytes);
        let Some((count, end)) = self.seen.replace((turn.count, len)) else {
            if len >= FIRST_MAX {
                return Ok(vec![Piece::Cut, from(line_from(file, len - FIRST_MAX, len)?)?]);
            }
            let kept =
                self.kept(|old, all| line_from(old, all.saturating_sub(FIRST_MAX - len), all))?;
            let kept = kept.into_iter().flat_map(|kept| [Piece::Cut, kept, Piece::Cut]);
            return Ok(kept.chain([from(0)?]).collect());
        };
        if turn.count <= count {
            // One that shrank was emptied by somebody else.
            return Ok(if end <= len { vec![from(end)?] } else { vec![Piece::Cut, from(0)?] });
        }
        let unread = end.checked_sub(turn.from).filter(|_| turn.count - count == 1);
        let kept = self.kept(|_, _| Ok(unread.unwrap_or(0)))?;
        let gap = unread.is_none().then_some(Piece::Gap);
        Ok(gap.into_iter().chain(kept).chain([Piece::Cut, from(0)?]).collect())
    }

    /// What the last rotation kept, from where `start` says of that file and its length.
    fn kept(&self, start: impl Fn(&File, u64) -> io::Result<u64>) -> io::Result<Option<Piece>> {
        let Some(file) = if_there(open(&older(&self.path)))? else { return Ok(None) };
        let len = file.metadata()?.len();
        Ok(Some(Piece::Bytes(part(&file, start(&file, len)?, len)?)))
    }
}

fn if_there(opened: io::Result<File>) -> io::Result<Option<File>> {
    match opened {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::output::rotate::rotate;

    fn begun() -> (tempfile::TempDir, PathBuf, impl Fn(&str), OutputReader) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stdout.log");
        let file = File::options().create(true).append(true).open(&path).unwrap();
        let reader = OutputReader::new(path.clone(), &Secrets::default());
        (dir, path, move |text: &str| (&file).write_all(text.as_bytes()).unwrap(), reader)
    }

    /// A workload cannot have another file shown with the rights of who reads its output.
    #[test]
    fn a_link_in_its_place_is_not_followed() {
        let (dir, path, write, mut reader) = begun();
        write("private\n");
        std::fs::rename(&path, dir.path().join("other")).unwrap();
        std::os::unix::fs::symlink("other", &path).unwrap();
        assert_eq!(reader.more().unwrap_err().raw_os_error(), Some(libc::ELOOP));
    }

    /// Also where lines are alike, and where the file is longer again than it was at the last look.
    #[test]
    fn each_line_is_read_once_across_rotations() {
        let (_dir, path, write, mut reader) = begun();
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
    fn a_rotation_parts_no_key_from_its_value() {
        let (_dir, path, write, mut reader) = begun();
        write("password=first\nplain\npassword=se");
        rotate(&path, 24).unwrap();
        write("cond\n");
        assert_eq!(reader.more().unwrap().text, "plain\npassword=[redacted]\n");
    }
}
