//! Reads and writes the files of one lease.
//!
//! A lease is the directory `<slot>.<attempt ordinal>` in the provider's state directory:
//!
//! | File | Content |
//! |---|---|
//! | `owner.json` | The lease's identity. Always present, and never changed. |
//! | `starting` | Marks a start that is in progress or was interrupted. |
//! | `process.json` | The workload's process, and its exit in a second line. Written by the shim. |
//! | `hook.json` | The last hook, and its exit status once the driver has seen it. |
//! | `hook.exit` | That status from the shim, until the driver moves it to `hook.json`. |
//! | `stdout.log`, `stderr.log`, `verify.log`, `hook-….log` | Output. |
//!
//! Records appear by a rename, so they are whole or absent. An exit is appended as a line, which is
//! cheaper than a new file, and counts only once the line is complete.
//!
//! Nothing is synced to disk. The page cache survives a crash of the driver. After a power loss the
//! processes are gone too, and the journal holds every intent. Any of these files may then be torn:
//! empty, cut short or filled with zeros. A torn record tells nothing about its process, and
//! [`super::torn`] removes a lease whose owner file is torn.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Read, Write},
    os::unix::{
        ffi::OsStringExt,
        fs::{DirBuilderExt, OpenOptionsExt},
    },
    path::{Path, PathBuf},
};

use reconciler_model::{
    desired::HookPoint,
    effect::LeaseRevision,
    id::{AttemptOrdinal, Fence, IdempotencyKey, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

pub(crate) use super::records::{Ended, HookRecord, ShimFacts, Started, StopSettings};
use crate::error::Problem;
use executor_kit::ledger::DataSet;
pub(crate) use executor_os::identity::Process;

/// The log files of a workload's standard output and standard error.
pub(crate) const STREAMS: [&str; 2] = ["stdout.log", "stderr.log"];
/// The record of the workload's process and its exit.
const PROCESS: &str = "process.json";
/// The exit status of the last hook.
const HOOK_EXIT: &str = "hook.exit";

/// The format version of these files. Any other version is rejected.
const FORM: u32 = 1;
/// Room for a usual record.
const FILE_LEN: usize = 1_000;

/// A bound on reads, far above the size of any file that this provider writes.
const FILE_LEN_MAX: u64 = 64 * 1024;
const HOST: &str = "127.0.0.1";

/// The identity of a lease, as stored in `owner.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Owner {
    pub(crate) form: u32,
    pub(crate) run: Uuid,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: Uuid,
    pub(crate) ordinal: AttemptOrdinal,
    pub(crate) fence: Fence,
    pub(crate) request: IdempotencyKey,
    pub(crate) revision: Option<LeaseRevision>,
    pub(crate) ports: BTreeMap<String, u16>,
    /// `None` in a lease made by release 0.1, which works in its own directory.
    pub(crate) data: Option<DataSet>,
    /// True if the data directory had files when the lease was made.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_files: bool,
}

impl Owner {
    /// The format version that is written.
    pub(crate) const FORM: u32 = FORM;

    pub(crate) fn lease(&self) -> LeaseFacts {
        let facts = BTreeMap::from([("attempt".to_owned(), self.attempt.to_string())]);
        let handle = ProviderMetadata::new(facts);
        LeaseFacts {
            id: LeaseId::new(&lease_name(&self.slot, self.ordinal)),
            fence: self.fence,
            handle: if self.has_files { handle.with_files() } else { handle },
        }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint { host: HOST.into(), ports: self.ports.clone().into() }
    }
}

/// The name of a hook's log file.
pub(crate) fn hook_log_name(point: HookPoint) -> String {
    format!("hook-{}.log", point.as_str())
}

/// The name of a lease's directory, which is also its id.
pub(crate) fn lease_name(slot: &LogicalNodeId, ordinal: AttemptOrdinal) -> String {
    format!("{slot}.{ordinal}")
}

/// Parses a lease name. It accepts only the canonical form, so no id can lead outside the
/// provider's directory.
pub(crate) fn parse_lease_name(name: &str) -> Option<(LogicalNodeId, AttemptOrdinal)> {
    let (slot, ordinal) = name.rsplit_once('.')?;
    let slot: LogicalNodeId = slot.parse().ok()?;
    let ordinal = AttemptOrdinal::new(ordinal.parse().ok()?);
    (lease_name(&slot, ordinal) == name).then_some((slot, ordinal))
}

/// The directory of one lease.
#[derive(Clone, Debug)]
pub(crate) struct LeaseDir(PathBuf);

impl LeaseDir {
    pub(crate) const fn new(path: PathBuf) -> Self {
        Self(path)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// The name of the directory, which is the lease's id.
    pub(crate) fn name(&self) -> &str {
        self.0.file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }

    /// The path as it appears in the environment and the tag of the lease's processes.
    pub(crate) fn mark(&self) -> Vec<u8> {
        self.0.clone().into_os_string().into_vec()
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// The name and size of each file in the directory.
    pub(crate) fn files(&self) -> Result<Vec<(String, u64)>, Problem> {
        let read = || -> io::Result<Vec<_>> {
            let entries = fs::read_dir(&self.0)?;
            let named = |entry: fs::DirEntry| {
                let len = entry.metadata()?.len();
                Ok((entry.file_name().to_string_lossy().into_owned(), len))
            };
            entries.map(|entry| entry.and_then(named)).collect()
        };
        read().map_err(Problem::io("read", &self.0))
    }

    /// Reads the owner. `None` if the directory does not exist.
    pub(crate) fn owner(&self) -> Result<Option<Owner>, Problem> {
        let path = self.file("owner.json");
        let owner: Option<Owner> = read(&path)?;
        match owner {
            Some(owner) if owner.form != FORM => Err(Problem::Corrupt {
                path,
                source: io::Error::other(format!(
                    "its format version is {}, not {FORM}",
                    owner.form
                )),
            }),
            Some(owner) => Ok(Some(owner)),
            None if exists(&self.0)? => {
                Err(Problem::Corrupt { path, source: io::Error::from(io::ErrorKind::NotFound) })
            }
            None => Ok(None),
        }
    }

    pub(crate) fn started(&self) -> Result<Option<Started>, Problem> {
        let path = self.file(PROCESS);
        let Some(bytes) = read_bytes(&path)? else { return Ok(None) };
        parse_unless_torn(&path, lines(&bytes).0)
    }

    /// True if a workload was recorded, even if the record is torn.
    pub(crate) fn was_started(&self) -> Result<bool, Problem> {
        exists(&self.file(PROCESS))
    }

    /// True if the owner file is missing or torn.
    pub(crate) fn has_lost_owner(&self) -> Result<bool, Problem> {
        Ok(read_bytes(&self.file("owner.json"))?.is_none_or(|bytes| is_torn(&bytes)))
    }

    /// The exit of `process`, if it was recorded.
    pub(crate) fn ended(&self, process: &Process) -> Result<Option<Ended>, Problem> {
        let path = self.file(PROCESS);
        let Some(bytes) = read_bytes(&path)? else { return Ok(None) };
        let Some(line) = lines(&bytes).1 else { return Ok(None) };
        let ended: Option<Ended> = parse_unless_torn(&path, line)?;
        Ok(ended.filter(|ended| ended.process == *process))
    }

    /// True if a start is in progress or was interrupted.
    pub(crate) fn is_starting(&self) -> Result<bool, Problem> {
        exists(&self.file("starting"))
    }

    /// Creates the `starting` marker.
    pub(crate) fn mark_starting(&self) -> Result<(), Problem> {
        write_private(&self.file("starting"), &[])
    }

    pub(crate) fn unmark_starting(&self) -> Result<(), Problem> {
        remove(&self.file("starting"))
    }

    /// Writes the record of a workload into the empty `starting` marker.
    pub(crate) fn write_starting(&self, started: &impl Serialize) -> Result<(), Problem> {
        append_line(&self.file("starting"), started)
    }

    /// The record in a `starting` marker that was never confirmed.
    pub(crate) fn unconfirmed(&self) -> Option<Started> {
        read(&self.file("starting")).ok()?
    }

    /// Renames the `starting` marker to `process.json`.
    pub(crate) fn confirm_started(&self) -> Result<(), Problem> {
        let path = self.file("starting");
        fs::rename(&path, self.file(PROCESS)).map_err(Problem::io("rename", path))
    }

    /// How the last hook ended, if the shim recorded it and the driver has not taken it yet.
    pub(crate) fn hook_exit(&self) -> Option<Ended> {
        read(&self.file(HOOK_EXIT)).ok()?
    }

    pub(crate) fn record_hook_exit(&self, ended: &Ended) -> Result<(), Problem> {
        let path = self.file(HOOK_EXIT);
        write_private(&path, &to_json(ended, &path)?)
    }

    pub(crate) fn forget_hook_exit(&self) -> Result<(), Problem> {
        remove(&self.file(HOOK_EXIT))
    }

    /// The record of the hook that was started last.
    pub(crate) fn hook(&self) -> Result<Option<HookRecord>, Problem> {
        let path = self.file("hook.json");
        let Some(bytes) = read_bytes(&path)? else { return Ok(None) };
        parse_unless_torn(&path, &bytes)
    }

    /// True if a hook was recorded, even if the record is torn.
    pub(crate) fn had_hook(&self) -> Result<bool, Problem> {
        exists(&self.file("hook.json"))
    }

    pub(crate) fn record_hook(&self, record: &HookRecord) -> Result<(), Problem> {
        self.replace("hook.json", record)
    }

    /// The log of a hook's last run. The run creates it, so it also shows that there was one.
    pub(crate) fn hook_log(&self, point: HookPoint) -> PathBuf {
        self.file(&hook_log_name(point))
    }

    pub(crate) fn forget_hook_log(&self, point: HookPoint) -> Result<(), Problem> {
        let log = self.hook_log(point);
        remove(&executor_output::older(&log)).and_then(|()| remove(&log))
    }

    /// Records how the workload ended.
    pub(crate) fn record_ended(&self, ended: &Ended) -> Result<(), Problem> {
        append_line(&self.file(PROCESS), ended)
    }

    fn replace(&self, name: &str, value: &impl Serialize) -> Result<(), Problem> {
        let path = self.file(name);
        let temporary = self.file(&format!("{name}.new"));
        let bytes = to_json(value, &path)?;
        write_private(&temporary, &bytes)?;
        match fs::rename(&temporary, &path) {
            // Two writers that saw the same exit write the same content, so one rename is enough.
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(Problem::io("rename", temporary)(error))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Creates the directory with its owner file. It must not be visible as a lease yet.
    pub(crate) fn fill(&self, owner: &Owner) -> Result<(), Problem> {
        make_private_dir(&self.0)?;
        let path = self.file("owner.json");
        write_private(&path, &to_json(owner, &path)?)
    }
}

/// Makes a directory that only its owner can enter.
pub(crate) fn make_private_dir(path: &Path) -> Result<(), Problem> {
    DirBuilder::new().mode(0o700).create(path).map_err(Problem::io("create", path))
}

/// True if `path` exists. Does not follow links.
pub(crate) fn exists(path: &Path) -> Result<bool, Problem> {
    match fs::symlink_metadata(path) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(Problem::io("inspect", path)(error)),
    }
}

fn remove(path: &Path) -> Result<(), Problem> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Problem::io("remove", path)(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

fn write_private(path: &Path, bytes: &[u8]) -> Result<(), Problem> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(path).map_err(Problem::io("create", path))?;
    file.write_all(bytes).map_err(Problem::io("write", path))
}

fn to_json(value: &impl Serialize, path: &Path) -> Result<Vec<u8>, Problem> {
    serde_json::to_vec(value).map_err(|source| Problem::io("write", path)(source.into()))
}

/// Appends one line to a file that exists.
fn append_line(path: &Path, value: &impl Serialize) -> Result<(), Problem> {
    let mut line = to_json(value, path)?;
    line.push(b'\n');
    let file =
        File::options().append(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path);
    file.and_then(|mut file| file.write_all(&line)).map_err(Problem::io("write", path))
}

/// The first line, and the second one if it is complete.
fn lines(bytes: &[u8]) -> (&[u8], Option<&[u8]>) {
    let mut rest = bytes.splitn(3, |byte| *byte == b'\n');
    let first = rest.next().unwrap_or_default();
    let second = rest.next().filter(|_| rest.next().is_some());
    (first, second)
}

fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Problem> {
    read_bytes(path)?.map(|bytes| parse(path, &bytes)).transpose()
}

fn parse<T: DeserializeOwned>(path: &Path, bytes: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(bytes)
        .map_err(|source| Problem::Corrupt { path: path.to_owned(), source: source.into() })
}

fn parse_unless_torn<T: DeserializeOwned>(path: &Path, bytes: &[u8]) -> Result<Option<T>, Problem> {
    match parse(path, bytes) {
        Err(_) if is_torn(bytes) => {
            tracing::debug!(path = %path.display(), "ignoring a torn record");
            Ok(None)
        }
        parsed => parsed.map(Some),
    }
}

/// JSON with other fields is not torn: another version may have written it.
fn is_torn(bytes: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(bytes).is_err()
}

fn read_bytes(path: &Path) -> Result<Option<Vec<u8>>, Problem> {
    let mut file = match OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Problem::io("read", path)(error)),
    };
    let mut bytes = vec![0; FILE_LEN];
    let len = file.read(&mut bytes).map_err(Problem::io("read", path))?;
    bytes.truncate(len);
    // A short read of a regular file has reached its end.
    if len == FILE_LEN {
        file.take(FILE_LEN_MAX).read_to_end(&mut bytes).map_err(Problem::io("read", path))?;
    }
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer that dies while it appends the exit leaves the process record intact.
    #[test]
    fn an_incomplete_exit_line_is_ignored() {
        assert_eq!(lines(b"{1}"), (&b"{1}"[..], None));
        assert_eq!(lines(b"{1}\n"), (&b"{1}"[..], None));
        assert_eq!(lines(b"{1}\n{2"), (&b"{1}"[..], None));
        assert_eq!(lines(b"{1}\n{2}\n"), (&b"{1}"[..], Some(&b"{2}"[..])));
        assert_eq!(lines(b"{1}\n{2}\n{3}\n"), (&b"{1}"[..], Some(&b"{2}"[..])));
    }
}
