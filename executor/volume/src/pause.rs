//! Pauses the writers of a volume, and resumes them whatever is killed meanwhile.
//!
//! Each writer is listed in a note before it is paused. Three parties resume the writers in that note:
//!
//! 1. The process that paused them, when it is done.
//! 2. Its watchdog, a process in a session of its own, when that process dies or overruns its time.
//! 3. The next copy of the volume, if both were killed.

use std::{
    env,
    fs::File,
    io::{self, Read as _, Write as _},
    os::{
        fd::OwnedFd,
        unix::{
            fs::{FileExt as _, OpenOptionsExt as _},
            net::UnixStream,
        },
    },
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use executor_os::sys;
use rustix::stdio;

use crate::{backend::Part, error::cannot};

/// The watchdog's name in process listings.
const NAME: &str = "levelhead-resume";
/// The milliseconds after which a watchdog resumes the writers.
const LIMIT_VAR: &str = "LEVELHEAD_PAUSE_MS";
/// How often a watchdog tries to resume the writers once its parent is gone, and the time between two tries.
const ROUNDS_MAX: u32 = 60;
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// A process or container that may write to a volume.
#[derive(Debug, PartialEq, Eq)]
pub struct Writer {
    /// Identifies it to any process. It has no line break.
    pub id: String,
    pub is_paused: bool,
}

/// A backend's means to pause the writers of its volumes. All calls block.
pub trait Writers {
    /// The live writers of `part`, each parent before its children.
    fn list(&self, part: Part<'_>) -> io::Result<Vec<Writer>>;

    /// Returns once the writer has finished its write in progress, and cannot begin another.
    fn pause(&self, id: &str, deadline: Instant) -> io::Result<()>;

    /// Succeeds if the writer is gone, or is not paused.
    fn resume(&self, id: &str) -> io::Result<()>;

    /// The [`watchdog_command`] of a process that can resume these writers.
    fn watchdog(&self) -> io::Result<Command>;
}

/// A pause in progress. Dropping it resumes the writers.
pub(crate) struct Pause<'a> {
    writers: &'a dyn Writers,
    parts: &'a [Part<'a>],
    note: Note,
    deadline: Instant,
    paused: Vec<Writer>,
    /// The watchdog takes over when this is closed.
    _lifeline: UnixStream,
}

impl<'a> Pause<'a> {
    /// Pauses the writers of `parts`, until `deadline` at the latest.
    pub(crate) fn begin(
        writers: &'a dyn Writers,
        parts: &'a [Part<'a>],
        note: &Path,
        deadline: Instant,
    ) -> io::Result<Self> {
        let note = Note::open(note, writers)?;
        let lifeline = start_watchdog(writers, &note, deadline)?;
        let paused = Vec::new();
        let mut pause = Self { writers, parts, note, deadline, paused, _lifeline: lifeline };

        // A process may fork until it is paused. One that somebody else has paused is not ours to resume.
        loop {
            let found = pause.list()?;
            if found.iter().all(|writer| writer.is_paused) {
                pause.paused = found;
                return Ok(pause);
            }

            for writer in found.iter().filter(|writer| !writer.is_paused) {
                check_deadline(deadline)?;
                pause.note.add(&writer.id)?;
                writers.pause(&writer.id, deadline)?;
            }
        }
    }

    /// False if a writer has been resumed, started or killed since the pause began.
    pub(crate) fn has_held(&self) -> io::Result<bool> {
        let found = self.list()?;
        check_deadline(self.deadline)?;
        Ok(found == self.paused)
    }

    fn list(&self) -> io::Result<Vec<Writer>> {
        let mut all = Vec::new();
        for part in self.parts {
            all.extend(self.writers.list(*part)?);
        }
        Ok(all)
    }
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        let resumed = self.note.resume(&|id| self.writers.resume(id));
        if let Err(error) = resumed.and_then(|()| self.note.clear()) {
            tracing::warn!(%error, "cannot resume the writers of a volume; their watchdog retries");
        }
    }
}

/// Fails once the time for a pause is over.
pub fn check_deadline(deadline: Instant) -> io::Result<()> {
    if Instant::now() < deadline {
        return Ok(());
    }
    Err(too_long())
}

pub(crate) fn too_long() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the pause would last too long")
}

/// Resumes the writers that an earlier pause has left paused.
pub(crate) fn resume_abandoned(writers: &dyn Writers, note: &Path) -> io::Result<()> {
    if note.exists() { Note::open(note, writers).map(drop) } else { Ok(()) }
}

/// The writers that may be paused, one in each line. It is not synced, because a power loss ends them too.
struct Note(File);

impl Note {
    /// Opens the note, and resumes the writers that it still has.
    fn open(path: &Path, writers: &dyn Writers) -> io::Result<Self> {
        let opened = File::options().read(true).append(true).create(true).mode(0o600).open(path);
        let note = Self(opened.map_err(cannot("open", path))?);

        // A watchdog shares the lock until it exits, so an earlier one cannot end this pause.
        note.0.lock().map_err(cannot("lock", path))?;
        note.resume(&|id| writers.resume(id))?;
        note.clear()?;
        Ok(note)
    }

    fn add(&mut self, id: &str) -> io::Result<()> {
        self.0.write_all(format!("{id}\n").as_bytes())
    }

    fn clear(&self) -> io::Result<()> {
        self.0.set_len(0)
    }

    /// Resumes children first, so that a shell with job control does not see them stopped.
    fn resume(&self, resume: &dyn Fn(&str) -> io::Result<()>) -> io::Result<()> {
        let length = usize::try_from(self.0.metadata()?.len()).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, 0)?;

        // A power loss may leave zeros. One failure must not keep the other writers paused.
        let mut result = Ok(());
        for id in String::from_utf8_lossy(&bytes).lines().rev().filter(|id| !id.contains('\0')) {
            result = result.and(resume(id));
        }
        result
    }
}

/// The command that runs this program as a watchdog. `constructor` must call [`watch`] if
/// [`sys::is_watchdog`] is true for `mode`.
pub fn watchdog_command(mode: &str, constructor: &'static extern "C" fn()) -> io::Result<Command> {
    if !sys::runs_on_start(constructor) {
        return Err(io::Error::other("a shared library cannot run the watchdog of a pause"));
    }
    Ok(sys::helper_command(NAME, mode, Path::new("/")))
}

/// Returns the lifeline of the watchdog, once that would survive this process.
fn start_watchdog(writers: &dyn Writers, note: &Note, deadline: Instant) -> io::Result<UnixStream> {
    let (mut lifeline, other_end) = UnixStream::pair()?;
    let limit = deadline.saturating_duration_since(Instant::now()) + Duration::from_millis(1);
    let mut child = writers
        .watchdog()?
        .env(LIMIT_VAR, limit.as_millis().to_string())
        .stdin(OwnedFd::from(other_end))
        .stdout(note.0.try_clone()?)
        .stderr(Stdio::null())
        .spawn()?;
    thread::Builder::new().name("watchdog-reaper".to_owned()).spawn(move || child.wait())?;

    lifeline.set_read_timeout(Some(limit))?;
    lifeline.read_exact(&mut [0]).map_err(cannot("start", Path::new(NAME)))?;
    Ok(lifeline)
}

/// Runs the watchdog. Standard input is its lifeline, and standard output is the note.
pub fn watch(resume: &dyn Fn(&str) -> io::Result<()>) -> ! {
    sys::exit_now(i32::from(resume_in_time(resume).is_err()))
}

fn resume_in_time(resume: &dyn Fn(&str) -> io::Result<()>) -> io::Result<()> {
    // A signal that is meant for its parent, such as Ctrl-C, must not end it.
    sys::prepare_runtime();
    drop(sys::block_signals()?);
    rustix::process::setsid()?;

    let mut lifeline = UnixStream::from(stdio::stdin().try_clone_to_owned()?);
    let note = Note(stdio::stdout().try_clone_to_owned()?.into());
    let limit = env::var(LIMIT_VAR).map_err(io::Error::other)?.parse().map_err(io::Error::other)?;
    lifeline.set_read_timeout(Some(Duration::from_millis(limit)))?;
    lifeline.write_all(&[0])?;

    // A parent that has overrun its time may still pause another writer, so this goes on until it is done.
    while lifeline
        .read_exact(&mut [0])
        .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    {
        drop(note.resume(resume));
        // macOS refuses this once the other end is closed.
        drop(lifeline.set_read_timeout(Some(ROUND_INTERVAL)));
    }
    if note.0.metadata()?.len() == 0 {
        return Ok(());
    }

    // The parent's last request to pause may still be on its way, so the first round proves nothing.
    drop(note.resume(resume));
    for _ in 0..ROUNDS_MAX {
        thread::park_timeout(ROUND_INTERVAL);
        if note.resume(resume).is_ok() {
            return note.clear();
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}
