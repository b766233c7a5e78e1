//! Reads one log file in chunks, with their times, across rotations.
//!
//! No file stays open between reads, so following a large fleet takes no file descriptors.

use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use executor_output::{
    rotate::{Rotation, locked, older, open},
    times::{Index, micros},
};
use executor_plugin::{ChunkStart, LogChunk};

/// The size of one read.
const CHUNK: u64 = 64 * 1024;
/// How often a read is tried while the file is being rotated.
const TRIES_MAX: u32 = 50;

/// The place of the next byte to read.
#[derive(Clone, Copy, Debug)]
struct Position {
    /// The number of rotations before the file that has the byte was started.
    turn: i128,
    offset: u64,
    start: ChunkStart,
}

/// The current or the rotated part of a log.
struct Part {
    file: File,
    path: PathBuf,
    facts: Metadata,
}

/// A reader of one log.
#[derive(Debug)]
pub(super) struct Cursor {
    pub(super) path: PathBuf,
    /// True to stop at the present end, even if the log keeps growing.
    pub(super) is_final: bool,
    /// The turn and offset of that end.
    end: Option<(i128, u64)>,
    tail: Option<usize>,
    since: Option<i64>,
    /// `None` before the first read.
    position: Option<Position>,
    /// The inode, length and change time of the file when it was last read to its end.
    at_end: Option<(u64, u64, i64)>,
}

impl Cursor {
    pub(super) const fn new(path: PathBuf, tail: Option<usize>, since: Option<i64>) -> Self {
        Self { path, is_final: false, end: None, tail, since, position: None, at_end: None }
    }

    /// Returns the next chunk, without its labels, or `None` at the end of the log.
    pub(super) fn read(&mut self) -> io::Result<Option<LogChunk>> {
        let state = |facts: &Metadata| (facts.ino(), facts.len(), facts.ctime_nsec());
        if self.at_end.is_some_and(|seen| self.facts().is_some_and(|now| state(&now) == seen)) {
            return Ok(None);
        }
        let before = (self.position, self.end);
        for _ in 0..TRIES_MAX {
            if let Some(part) = Part::open(self.path.clone())? {
                let chunk = locked(&part.file, || self.read_from(&part))?;
                if self.facts().is_some_and(|now| now.ino() == part.facts.ino()) {
                    self.at_end = chunk.is_none().then(|| state(&part.facts));
                    return Ok(chunk);
                }
                (self.position, self.end) = before;
            } else if !older(&self.path).exists() {
                break;
            }
            std::thread::park_timeout(Duration::from_millis(1));
        }
        Ok(None)
    }

    fn facts(&self) -> Option<Metadata> {
        fs::symlink_metadata(&self.path).ok()
    }

    fn read_from(&mut self, current: &Part) -> io::Result<Option<LogChunk>> {
        let rotation = Rotation::of(&self.path);
        let turn = i128::from(rotation.count);
        let mut at = match self.position {
            Some(position) => position,
            None => self.first_position(current, rotation)?,
        };
        if self.is_final
            && (at.turn, at.offset) >= *self.end.get_or_insert((turn, current.facts.len()))
        {
            return Ok(None);
        }
        let mut chunk = None;
        if at.turn < turn {
            // The rotated part starts at `rotation.from` of the file that it was.
            if at.turn < turn - 1 || at.offset < rotation.from {
                at = Position { turn: turn - 1, offset: rotation.from, start: ChunkStart::Lost };
            }
            if let Some(part) = Part::open(older(&self.path))? {
                chunk = part.read(at.offset - rotation.from)?;
            }
            if chunk.is_none() {
                let start = if at.start == ChunkStart::Lost { at.start } else { ChunkStart::Cut };
                at = Position { turn, offset: 0, start };
            }
        } else if at.offset > current.facts.len() {
            // Another program has emptied or replaced the file.
            at = Position { turn, offset: 0, start: ChunkStart::Cut };
        }
        if chunk.is_none() {
            chunk = current.read(at.offset)?;
        }
        if let Some(chunk) = &mut chunk {
            chunk.start = std::mem::take(&mut at.start);
            at.offset += chunk.bytes.len() as u64;
        }
        self.position = Some(at);
        Ok(chunk)
    }

    fn first_position(&self, current: &Part, rotation: Rotation) -> io::Result<Position> {
        let (turn, mut lines) = (i128::from(rotation.count), self.tail);
        let offset = current.first_offset(&mut lines, self.since)?;
        let rotated = if offset == 0 { Part::open(older(&self.path))? } else { None };
        let Some(rotated) = rotated else {
            let start = if offset == 0 { ChunkStart::Continues } else { ChunkStart::Cut };
            return Ok(Position { turn, offset, start });
        };
        // A line that the rotation split was already counted.
        let is_split = current.facts.len() > 0 && self.tail != Some(0) && !rotated.ends_a_line()?;
        lines = lines.map(|lines| lines.saturating_add(is_split.into()));
        let offset = rotation.from.saturating_add(rotated.first_offset(&mut lines, self.since)?);
        Ok(Position { turn: turn - 1, offset, start: ChunkStart::Cut })
    }
}

impl Part {
    fn open(path: PathBuf) -> io::Result<Option<Self>> {
        match open(&path) {
            Ok(file) => Ok(Some(Self { facts: file.metadata()?, file, path })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The time of output that has no index.
    fn modified(&self) -> i64 {
        self.facts.modified().map_or(0, micros)
    }

    fn bytes(&self, from: u64, to: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(to.saturating_sub(from)).unwrap_or(0)];
        let len = self.file.read_at(&mut bytes, from)?;
        bytes.truncate(len);
        Ok(bytes)
    }

    fn ends_a_line(&self) -> io::Result<bool> {
        let len = self.facts.len();
        Ok(len == 0 || self.bytes(len - 1, len)? == b"\n")
    }

    /// The start of the first line that is wanted. Subtracts the lines from there on from `lines`.
    fn first_offset(&self, lines: &mut Option<usize>, since: Option<i64>) -> io::Result<u64> {
        let len = self.facts.len();
        let by_time = match since.map(|since| (since, Index::of(&self.path))) {
            Some((since, Some(index))) => index.offset_since(since)?.unwrap_or(len).min(len),
            Some((since, None)) if self.modified() < since => len,
            None | Some((_, None)) => 0,
        };
        // A line is never entered in the middle, which could separate a secret from its key.
        let by_time = self.line_start(by_time, &mut 1)?;
        let by_count = match lines {
            None => 0,
            Some(0) => self.line_start(len, &mut 1)?,
            Some(_) if len == 0 => 0,
            Some(lines) => self.line_start(len - 1, lines)?,
        };
        Ok(by_time.max(by_count))
    }

    /// Goes back from `end` to the start of a line, `lines` times, and counts them down.
    fn line_start(&self, mut end: u64, lines: &mut usize) -> io::Result<u64> {
        while end > 0 {
            let from = end.saturating_sub(CHUNK);
            for at in memchr::memrchr_iter(b'\n', &self.bytes(from, end)?) {
                *lines -= 1;
                if *lines == 0 {
                    return Ok(from + at as u64 + 1);
                }
            }
            end = from;
        }
        *lines -= 1;
        Ok(0)
    }

    fn read(&self, offset: u64) -> io::Result<Option<LogChunk>> {
        let mut end = self.facts.len().min(offset.saturating_add(CHUNK));
        if end <= offset {
            return Ok(None);
        }
        let (writes, has_more) =
            Index::of(&self.path).map(|index| index.page(offset)).transpose()?.unwrap_or_default();
        if let Some((last, _)) = writes.last().filter(|(at, _)| has_more && *at > offset) {
            end = end.min(*last);
        }
        let mut bytes = self.bytes(offset, end)?;
        // Whole lines need no copying later.
        if let Some(at) = memchr::memrchr(b'\n', &bytes).filter(|_| end < self.facts.len()) {
            bytes.truncate(at + 1);
        }
        let time = writes.first().map_or_else(|| self.modified(), |(_, time)| *time);
        let (mut later, mut last) = (Vec::new(), 0);
        for (at, time) in writes.into_iter().skip(1) {
            let at = usize::try_from(at.saturating_sub(offset)).unwrap_or(usize::MAX);
            if at >= bytes.len() {
                break;
            }
            if at > last {
                later.push((at, time));
                last = at;
            }
        }
        Ok((!bytes.is_empty()).then(|| LogChunk { time, later, bytes, ..LogChunk::default() }))
    }
}

/// The log that `path` is, or is the rotated part of.
pub(super) fn unrotated(path: &Path) -> PathBuf {
    let is_rotated = path.as_os_str().as_encoded_bytes().ends_with(b".log.1");
    if is_rotated { path.with_extension("") } else { path.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use executor_output::{Stamper, append, rotate};

    fn rest(cursor: &mut Cursor) -> (String, bool) {
        let chunks: Vec<_> = std::iter::from_fn(|| cursor.read().unwrap()).collect();
        let bytes = chunks.iter().flat_map(|chunk| chunk.bytes.clone()).collect();
        (String::from_utf8(bytes).unwrap(), chunks.iter().any(|it| it.start == ChunkStart::Lost))
    }

    #[test]
    fn output_and_its_times_survive_rotation() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stdout.log");
        let write =
            |text: &str| append(&path, text.as_bytes(), 64, &mut Stamper::default()).unwrap();
        let mut follower = Cursor::new(path.clone(), None, None);
        let mut times = Vec::new();
        for round in 10..40 {
            std::thread::park_timeout(Duration::from_millis(1));
            times.push(micros(std::time::SystemTime::now()));
            write(&format!("line {round}\n"));
            assert_eq!(rest(&mut follower), (format!("line {round}\n"), false));
        }
        for back in 0..10 {
            let want: Vec<_> = (40 - back..40).map(|round| format!("line {round}\n")).collect();
            assert_eq!(rest(&mut Cursor::new(path.clone(), Some(back), None)).0, want.concat());
            let since = times.get(30 - back).copied().or(Some(i64::MAX));
            assert_eq!(rest(&mut Cursor::new(path.clone(), None, since)).0, want.concat());
        }
        let mut once = Cursor { is_final: true, ..Cursor::new(path.clone(), Some(1), None) };
        assert!(once.read().unwrap().is_some());
        write(&"flood\n".repeat(100));
        assert_eq!(rest(&mut once).0, "", "a flood cannot keep a reader from finishing");
        assert!(rest(&mut follower).1, "the loss is reported");
    }

    /// Nodes of release 0.1 write to the file themselves.
    #[test]
    fn a_log_without_an_index_has_the_time_of_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stdout.log");
        fs::write(&path, "one\ntwo\n").unwrap();
        let mut cursor = Cursor::new(path.clone(), None, None);
        let modified = micros(fs::metadata(&path).unwrap().modified().unwrap());
        assert_eq!(cursor.read().unwrap().unwrap().time, modified);
        assert_eq!(rest(&mut Cursor::new(path.clone(), None, Some(modified + 1))).0, "");
        fs::write(&path, "one\ntwo\nthree\n").unwrap();
        rotate::rotate(&path, 10).unwrap();
        fs::write(&path, "four\n").unwrap();
        assert_eq!(rest(&mut cursor), ("three\nfour\n".to_owned(), false));
    }
}
