//! Reports of the files that nodes wrote into the directories of their releases, or into their
//! containers.
#![allow(missing_docs, reason = "internal")]

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fmt,
    io::{self, Read},
    path::Path,
};

use executor_util::disk::byte_size;
use reconciler_model::{
    desired::VolumeMount,
    drift::DriftKind,
    effect::NodeRequest,
    id::{GroupId, LogicalNodeId, ResourceName},
    observed::{LeaseFacts, LeaseId},
};
use serde::{Deserialize, Serialize};

use super::Warning;

/// The most paths that a report has, and the most that its text names.
const PATHS_MAX: usize = 100;
const NAMED_MAX: usize = 5;
const SCRATCH_FOLDERS: [&str; 7] =
    [".cache", ".next", "cache", "log", "logs", "staticfiles", "tmp"];
const SCRATCH_ENDINGS: [&str; 5] = [".lock", ".log", ".pid", ".pyc", "db/schema.rb"];
/// The paths that the engine, the system and package managers write to.
const SYSTEM_PATHS: [&str; 23] = [
    "/.dockerenv",
    "/bin",
    "/dev",
    "/etc/group",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/ld.so.cache",
    "/etc/localtime",
    "/etc/mtab",
    "/etc/passwd",
    "/etc/shadow",
    "/etc/ssl/certs",
    "/lib",
    "/run",
    "/sbin",
    "/usr/bin",
    "/usr/lib",
    "/usr/local/bin",
    "/usr/local/lib",
    "/usr/sbin",
    "/var/lib/apt",
    "/var/lib/dpkg",
    "/var/run",
];
/// These are left out even inside a folder with data.
const CACHES: [&str; 8] = [
    ".ash_history",
    ".bash_history",
    ".cache",
    ".npm",
    "__pycache__",
    "cache",
    "node_modules",
    "site-packages",
];
/// The bytes that the formats of embedded databases have at an offset.
const DATABASE_SIGNATURES: [(usize, &[u8]); 10] = [
    (0, b"SQLite format 3\0"),
    // SQLite's write-ahead log, in either byte order. It may have all changes to a shipped database.
    (0, b"\x37\x7f\x06\x82"),
    (0, b"\x37\x7f\x06\x83"),
    (8, b"DUCK"),
    (0, b"REDIS0"),
    // H2
    (0, b"H:2,"),
    // Bolt
    (16, b"\xed\xda\x0c\xed"),
    // LMDB
    (16, b"\xde\xc0\xef\xbe"),
    // The file `CURRENT` of LevelDB and RocksDB
    (0, b"MANIFEST-0"),
    // MongoDB
    (0, b"WiredTiger\n"),
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Written {
    /// The files in the release that a node runs from.
    InUse(WrittenFiles),
    /// The size of those in all releases of a machine that no node runs from.
    LeftBehind {
        bytes: u64,
    },
    InContainer(ContainerFiles),
    /// The files that a Pod wrote outside its volumes. They are not kept.
    InPod(WrittenFiles),
    /// The databases among a node's files that no volume will get, by their own paths.
    Databases(WrittenFiles),
    /// The node's machine did not answer, or could not read its files.
    Unknown,
    Missing(MissingFiles),
}

/// A node that is asked for the files which its successor would lack.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Replaced {
    pub request: NodeRequest,
    /// A container always has one.
    pub lease: Option<LeaseFacts>,
    /// The places whose files get into the volumes of its successor.
    pub volumes: Vec<KeptPath>,
    /// The `boot.scratch` of its successor.
    #[serde(default)]
    pub scratch: Vec<String>,
}

impl Replaced {
    /// True if the user has declared that the file at `path` need not be kept.
    pub fn gives_up(&self, path: &Path) -> bool {
        let mut names = WrittenFiles::database_of(path).ancestors().map(Path::to_string_lossy);
        names.any(|name| self.scratch.iter().any(|pattern| matches(pattern, &name)))
    }

    /// The reports for `nodes` if they cannot be asked.
    pub fn unknown(nodes: &[Self]) -> Vec<Warning> {
        nodes.iter().map(|node| node.report(Written::Unknown)).collect()
    }

    pub fn report(&self, written: Written) -> Warning {
        let lease = self.lease.as_ref().map_or_else(|| LeaseId::new(""), |lease| lease.id.clone());
        let warning = Warning::new(self.request.slot.clone(), lease, DriftKind::Unhealthy);
        Warning { written: Some(written), ..warning }
    }
}

/// A `*` in `pattern` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => name == pattern,
    }
}

/// The place in a node whose files a volume has.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum KeptPath {
    Folder(String),
    /// One file, with those that `SQLite` keeps beside it.
    File(String),
}

impl KeptPath {
    pub fn of(mount: &VolumeMount) -> Option<Self> {
        match (&mount.file, &mount.path) {
            (Some(file), _) => Some(Self::File(file.clone())),
            (None, path) => path.clone().map(Self::Folder),
        }
    }

    pub fn path(&self) -> &Path {
        let (Self::Folder(path) | Self::File(path)) = self;
        Path::new(path)
    }

    pub fn contains(&self, path: &Path) -> bool {
        match self {
            Self::Folder(folder) => path.starts_with(folder),
            Self::File(file) => WrittenFiles::database_of(path) == Path::new(file),
        }
    }
}

/// A volume that the desired containers of a group write to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WantedMount {
    pub group: GroupId,
    pub is_job: bool,
    pub volume: ResourceName,
    /// The mount point.
    pub path: String,
    pub kept: KeptPath,
}

/// The files that a container wrote outside its mounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerFiles {
    /// Those at the paths of its successor's volumes.
    pub for_volumes: WrittenFiles,
    pub folders: WrittenFiles,
    pub beside_code: WrittenFiles,
    /// True if there may be more.
    pub is_partial: bool,
}

impl ContainerFiles {
    /// The most that is kept for a slot, apart from the files that wait for a volume.
    pub const KEPT_BYTES_MAX: u64 = 1 << 30;

    pub fn is_cache(path: &Path) -> bool {
        path.iter().any(|part| CACHES.iter().any(|cache| part == *cache))
    }

    /// True for a path that a new container does not miss.
    pub fn is_disposable(path: &Path) -> bool {
        // Entrypoints fill in templates there at each start.
        let is_config =
            path.starts_with("/etc") && path.extension().is_some_and(|end| end == "conf");
        // s6 and runit keep their state beside the scripts of their services.
        let is_supervisor_state = path.starts_with("/etc")
            && path.iter().any(|part| part == "supervise" || part == ".s6-svscan");
        is_config
            || is_supervisor_state
            || Self::is_cache(path)
            || WrittenFiles::is_scratch(path)
            || SYSTEM_PATHS.iter().any(|system| path.starts_with(system))
    }
}

/// The files of a slot's removed containers that are not where a user would expect them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingFiles {
    pub slot: LogicalNodeId,
    /// The place of the slot's archives, on its machine.
    pub directory: String,
    pub deleted: WrittenFiles,
    pub not_copied: WrittenFiles,
}

impl fmt::Display for MissingFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.deleted.is_empty() {
            parts.push(format!("over the limit and deleted: {}", self.deleted));
        }
        if !self.not_copied.is_empty() {
            parts.push(format!("archived, but not copied to the volume: {}", self.not_copied));
        }
        f.write_str(&parts.join("; "))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseContent {
    /// Nodes have written nothing, or still run.
    Code,
    WrittenFiles,
}

/// The bytes in each written file, or in each folder that has only such files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenFiles(BTreeMap<String, u64>);

impl WrittenFiles {
    /// The files that `SQLite` keeps beside a database.
    pub const SQLITE_SIDE_FILES: [&str; 3] = ["-journal", "-shm", "-wal"];

    /// True for caches, logs and temporary files, which a deploy may leave behind.
    pub fn is_scratch(path: &Path) -> bool {
        let name = path.to_string_lossy();
        SCRATCH_ENDINGS.iter().any(|ending| name.ends_with(ending))
            || name.split('/').any(|part| SCRATCH_FOLDERS.contains(&part))
    }

    /// Such a folder counts as a whole, even if files were shipped in it.
    pub fn is_for_uploads(folder: &Path) -> bool {
        ["media", "uploads"].iter().any(|name| folder.ends_with(name))
    }

    /// The database that `path` is a side file of, or else `path` itself.
    pub fn database_of(path: &Path) -> &Path {
        let mut endings = Self::SQLITE_SIDE_FILES.iter();
        endings.find_map(|ending| path.to_str()?.strip_suffix(ending)).map_or(path, Path::new)
    }

    /// The number of bytes by which [`Self::is_database`] knows a file.
    pub const HEAD_BYTES: u8 = 20;

    /// True if a file with this `content` is a database. Its name does not count.
    pub fn is_database(content: impl Read) -> io::Result<bool> {
        let mut head = Vec::new();
        content.take(Self::HEAD_BYTES.into()).read_to_end(&mut head)?;

        Ok(DATABASE_SIGNATURES.iter().any(|(offset, signature)| {
            head.get(*offset..).is_some_and(|rest| rest.starts_with(signature))
        }))
    }

    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn bytes(&self) -> u64 {
        self.0.values().sum()
    }

    /// False if none of the files is in `folder`.
    pub fn may_have(&self, folder: &Path) -> bool {
        self.0.len() >= PATHS_MAX
            || self
                .0
                .keys()
                .any(|path| folder.starts_with(path) || Path::new(path).starts_with(folder))
    }

    pub fn insert(&mut self, path: String, bytes: u64) {
        if self.0.len() < PATHS_MAX || self.0.contains_key(&path) {
            *self.0.entry(path).or_default() += bytes;
        }
    }

    pub fn add(&mut self, other: Self) {
        for (path, bytes) in other.0 {
            self.insert(path, bytes);
        }
    }

    pub fn largest(&self) -> Option<&str> {
        self.0.iter().max_by_key(|(_, bytes)| **bytes).map(|(path, _)| path.as_str())
    }
}

impl fmt::Display for WrittenFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|(_, bytes)| Reverse(**bytes));
        for (position, (path, bytes)) in all.iter().take(NAMED_MAX).enumerate() {
            let separator = if position == 0 { "" } else { ", " };
            write!(f, "{separator}{} ({})", path.escape_debug(), byte_size(**bytes))?;
        }
        match all.len().saturating_sub(NAMED_MAX) {
            0 => Ok(()),
            rest => write!(f, " and {rest} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_is_known_by_its_content() {
        let is_database = |content: &[u8]| WrittenFiles::is_database(content).unwrap();
        assert!(is_database(b"SQLite format 3\0\x10\0\x01\x01"));
        assert!(is_database(b"\x37\x7f\x06\x82\0\x2d\xe2\x18"));
        assert!(is_database(b"12345678DUCK@\0"));
        for other in [&b""[..], b"SQLite format 3 is the format", b"\x89PNG\r\n", b"DUCK"] {
            assert!(!is_database(other), "{other:?}");
        }
    }

    #[test]
    fn supervisor_state_and_schema_dumps_are_no_data() {
        for path in ["/etc/sv/a/supervise/status", "/etc/s6/.s6-svscan/lock", "/app/db/schema.rb"] {
            assert!(ContainerFiles::is_disposable(Path::new(path)), "{path}");
        }
        assert!(!ContainerFiles::is_disposable(Path::new("/app/media/supervise/a.png")));
    }
}
