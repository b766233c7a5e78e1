//! Messages and streams of bytes on one pair of pipes.
//!
//! A message is a line of JSON with a value or a failure. A stream is a series of chunks, each after
//! its length.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, BufWriter, Read, Write},
    path::Path,
};

use executor_plugin::atomic_file;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tui_session::output::exit::{Exit, Failure};

/// Precedes the output of Levelhead, since a login shell may print first.
pub(crate) const MARK: &[u8] = b"\nlevelhead-output-begins\n";
/// The most that a login shell may print.
const NOISE_BYTES_MAX: u64 = 1 << 20;
/// Well above the size of the largest shape.
const LINE_BYTES_MAX: u64 = 256 << 20;
const CHUNK_BYTES_MAX: usize = 1 << 16;
/// In place of a length, these end a stream.
const END: u32 = 0;
const BROKEN: u32 = u32::MAX;

pub(crate) type Outcome<T = ()> = Result<T, Failure>;

/// Turns an error of this machine into a failure that says what was being done.
pub(crate) fn cannot(what: impl std::fmt::Display) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::new(Exit::Unavailable, format!("cannot {what}: {error}"))
}

#[derive(Serialize, Deserialize)]
struct Fault {
    exit: u8,
    message: String,
    details: Vec<String>,
    hint: Option<String>,
}

pub(crate) struct Wire {
    from: BufReader<Box<dyn Read>>,
    to: BufWriter<Box<dyn Write>>,
    /// The other side, for messages.
    peer: String,
}

impl Wire {
    pub(crate) fn new(from: impl Read + 'static, to: impl Write + 'static, peer: String) -> Self {
        Self { from: BufReader::new(Box::new(from)), to: BufWriter::new(Box::new(to)), peer }
    }

    fn lost(&self, error: &io::Error) -> Failure {
        Failure::new(Exit::Unavailable, format!("lost the connection to {}: {error}", self.peer))
            .hint("`levelhead status` shows the current state; the command is safe to repeat")
    }

    pub(crate) fn send_mark(&mut self) -> Outcome {
        self.to.write_all(MARK).and_then(|()| self.to.flush()).map_err(|it| self.lost(&it))
    }

    pub(crate) fn expect_mark(&mut self) -> Outcome {
        skip_to_mark(&mut self.from).map_err(|it| self.lost(&it))
    }

    pub(crate) fn send(&mut self, message: &impl Serialize) -> Outcome {
        self.write(&Ok::<_, Fault>(message))
    }

    pub(crate) fn fail(&mut self, failure: Failure) -> Outcome {
        let Failure { exit, message, details, hint, .. } = failure;
        self.write(&Err::<(), _>(Fault { exit: exit as u8, message, details, hint }))
    }

    fn write(&mut self, message: &impl Serialize) -> Outcome {
        let mut line = serde_json::to_vec(message)
            .map_err(|error| Failure::internal("cannot serialize a request", &error))?;
        line.push(b'\n');
        self.to.write_all(&line).and_then(|()| self.to.flush()).map_err(|it| self.lost(&it))
    }

    pub(crate) fn receive<T: DeserializeOwned>(&mut self) -> Outcome<T> {
        let mut line = Vec::new();
        let read = (&mut self.from).take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
        read.map_err(|it| self.lost(&it))?;
        // The parser's message may quote a secret.
        let message: Result<T, Fault> = serde_json::from_slice(&line).map_err(|_error| {
            let why = if line.is_empty() { "it was closed" } else { "its response is not valid" };
            self.lost(&io::Error::other(why))
        })?;
        message.map_err(|Fault { exit, message, details, hint }| {
            let known = [Exit::Usage, Exit::Invalid, Exit::Journal, Exit::Refused, Exit::Partial];
            let exit = known.into_iter().find(|it| *it as u8 == exit).unwrap_or(Exit::Unavailable);
            Failure { details, hint, ..Failure::new(exit, message) }
        })
    }

    /// Sends `request`, and receives its response.
    pub(crate) fn ask<T: DeserializeOwned>(&mut self, request: &impl Serialize) -> Outcome<T> {
        self.send(request)?;
        self.receive()
    }

    /// Sends what `write` writes. If that fails, so does the receiver.
    pub(crate) fn send_stream(
        &mut self,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let written = write(&mut Chunks(&mut self.to));
        self.to.write_all(&if written.is_ok() { END } else { BROKEN }.to_be_bytes())?;
        self.to.flush().and(written)
    }

    /// Passes a stream to `read`, and skips whatever that leaves.
    pub(crate) fn receive_stream<T>(
        &mut self,
        read: impl FnOnce(&mut dyn Read) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut stream = Stream { from: &mut self.from, left: Some(0) };
        let result = read(&mut stream);
        let rest = io::copy(&mut stream, &mut io::sink());
        result.and_then(|value| rest.map(|_| value))
    }

    pub(crate) fn send_file(&mut self, path: &Path) -> Outcome {
        let sent = self.send_stream(|to| io::copy(&mut File::open(path)?, to).map(drop));
        sent.map_err(cannot(format!("send {}", path.display())))
    }

    /// Writes a stream to `path`, which exists only once it is complete.
    pub(crate) fn receive_file(&mut self, path: &Path, mode: u32) -> Outcome {
        let received = self.receive_stream(|from| {
            path.parent().map(executor_plugin::volume::create_private_dir).transpose()?;
            atomic_file::replace(path, from, mode)
        });
        received.map_err(cannot(format!("write {}", path.display())))
    }
}

/// Reads up to the end of [`MARK`].
pub(crate) fn skip_to_mark(from: &mut impl io::BufRead) -> io::Result<()> {
    let (mut from, mut line) = (from.take(NOISE_BYTES_MAX), Vec::new());
    while from.read_until(b'\n', &mut line)? > 0 {
        if MARK.strip_prefix(b"\n") == Some(&line) {
            return Ok(());
        }
        line.clear();
    }
    Err(io::Error::other("Levelhead did not start there"))
}

struct Chunks<W>(W);

impl<W: Write> Write for Chunks<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(chunk) = bytes.chunks(CHUNK_BYTES_MAX).next() else { return Ok(0) };
        self.0.write_all(&u32::try_from(chunk.len()).map_err(io::Error::other)?.to_be_bytes())?;
        self.0.write_all(chunk).map(|()| chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

struct Stream<R> {
    from: R,
    /// The rest of the current chunk. `None` after the end.
    left: Option<u64>,
}

impl<R: Read> Read for Stream<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(mut left) = self.left.take() else { return Ok(0) };
        if left == 0 {
            let mut length = [0; 4];
            self.from.read_exact(&mut length)?;
            left = match u32::from_be_bytes(length) {
                END => return Ok(0),
                BROKEN => return Err(io::Error::other("the other side could not read it")),
                length => length.into(),
            };
        }
        let count = (&mut self.from).take(left).read(buffer)?;
        if count == 0 && !buffer.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.left = Some(left - count as u64);
        Ok(count)
    }
}

/// A wire that reads what is written to the result's file.
#[cfg(test)]
pub(crate) fn looped() -> Wire {
    let file = tempfile::NamedTempFile::new().unwrap();
    Wire::new(file.reopen().unwrap(), file, "the test".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_follow_a_banner_and_a_stream_that_was_not_read() {
        let mut wire = looped();
        wire.to.write_all(b"Welcome!\nno newline").unwrap();
        wire.send_mark().unwrap();
        wire.send_stream(|to| to.write_all(&vec![7; 3 * CHUNK_BYTES_MAX + 1])).unwrap();
        wire.fail(Failure::new(Exit::Refused, "no").hint("wait")).unwrap();
        wire.send(&5).unwrap();

        wire.expect_mark().unwrap();
        wire.receive_stream(|from| from.read_exact(&mut [0; 9])).unwrap();
        let failure = wire.receive::<u8>().unwrap_err();
        assert_eq!((failure.exit, failure.hint.as_deref()), (Exit::Refused, Some("wait")));
        assert_eq!(wire.receive::<u8>().unwrap(), 5);
        assert_eq!(wire.receive::<u8>().unwrap_err().exit, Exit::Unavailable);
    }

    #[test]
    fn a_stream_that_breaks_or_is_cut_off_leaves_no_file() {
        let (mut wire, dir) = (looped(), tempfile::tempdir().unwrap());
        let broken = |to: &mut dyn Write| to.write_all(b"half").and(Err(io::Error::other("disk")));
        wire.send_stream(broken).unwrap_err();
        Chunks(&mut wire.to).write_all(b"half").unwrap();
        wire.to.flush().unwrap();
        for _ in 0..2 {
            wire.receive_file(&dir.path().join("backup"), 0o600).unwrap_err();
            assert_eq!(dir.path().read_dir().unwrap().count(), 0);
        }
    }
}
