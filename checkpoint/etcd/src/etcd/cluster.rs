//! One machine's access to one run in etcd.

use std::{
    fmt,
    path::Path,
    sync::{Arc, Mutex},
    time::Instant,
};

use reconciler_model::id::Uuid;

use super::{
    denials::Denials,
    error::EtcdError,
    gateway::{client::Client, wire::KeyValue},
    keys::{self, FORMAT, Keys, RunRecord, Stage},
    settings::Settings,
};
use crate::{
    local::paths::StatePaths,
    sqlite::{
        position::Position,
        replica::{copy, copy::Local},
    },
    store::OpenError,
};

/// Where the journal of a state directory is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Location {
    /// The directory has no journal yet.
    Nowhere,
    /// In the directory itself.
    Sqlite,
    /// In etcd, under this prefix. The directory has a copy.
    Etcd(String),
}

/// Reads where the journal of the state directory `dir` is kept, without contacting etcd.
///
/// # Errors
///
/// Fails if the directory has a journal that cannot be read.
pub fn location(dir: &Path) -> Result<Location, OpenError> {
    Ok(match copy::inspect(&StatePaths::new(dir))? {
        Local::Absent => Location::Nowhere,
        Local::Primary => Location::Sqlite,
        Local::Copy(prefix, _) => Location::Etcd(prefix),
    })
}

/// A run in etcd, with its copy in a state directory. Clones share their connections.
#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

struct Inner {
    client: Client,
    keys: Keys,
    settings: Settings,
    paths: StatePaths,
    run: Uuid,
    denials: Mutex<Option<(Instant, Denials)>>,
}

/// The small keys of a run, at one revision.
pub(super) struct Stored {
    pub(super) revision: u64,
    /// The run and the revision that last changed it. `None` for an unused prefix.
    pub(super) run: Option<(RunRecord, u64)>,
    pub(super) head: Option<Position>,
    pub(super) head_revision: u64,
    pub(super) snapshot: Option<KeyValue>,
    pub(super) restored: Option<String>,
}

impl Stored {
    /// Fails unless drivers may use the journal.
    pub(super) fn check_active(&self) -> Result<(), EtcdError> {
        match (self.run.as_ref().map(|(run, _)| &run.stage), &self.restored) {
            (Some(Stage::Arriving(from)), _) => Err(EtcdError::MoveUnfinished(from.clone())),
            (Some(Stage::Left(to)), _) => Err(EtcdError::MovedAway(to.clone())),
            (_, Some(why)) => Err(EtcdError::Restored(why.clone())),
            (Some(Stage::Active) | None, None) => Ok(()),
        }
    }
}

impl Cluster {
    /// Prepares access to the run `run`, whose copy is in the state directory `dir`. It does not
    /// connect yet.
    ///
    /// # Errors
    ///
    /// Fails if a certificate or key cannot be read.
    pub fn new(settings: Settings, run: Uuid, dir: &Path) -> Result<Self, EtcdError> {
        let (client, keys) = (Client::new(&settings)?, Keys::new(&settings.prefix));
        let (paths, denials) = (StatePaths::new(dir), Mutex::default());
        Ok(Self(Arc::new(Inner { client, keys, settings, paths, run, denials })))
    }

    /// The settings that it was made with.
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// The state directory of the copy.
    pub fn paths(&self) -> &StatePaths {
        &self.0.paths
    }

    pub(super) fn client(&self) -> &Client {
        &self.0.client
    }

    pub(super) fn keys(&self) -> &Keys {
        &self.0.keys
    }

    pub(super) fn run(&self) -> Uuid {
        self.0.run
    }

    /// The last result of [`denials`](Self::denials), with its time.
    pub(super) fn known_denials(&self) -> &Mutex<Option<(Instant, Denials)>> {
        &self.0.denials
    }

    /// Names the state directory to people on other machines.
    pub(super) fn place(&self) -> String {
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        format!("{host}:{}", self.paths().dir().display())
    }

    pub(super) fn stored(&self) -> Result<Stored, EtcdError> {
        let Keys { run, head, snapshot, restored, .. } = self.keys();
        let (revision, [run, head, snapshot, restored]) =
            self.client().get([run.as_str(), head, snapshot, restored])?;
        let run = run.map(|found| Ok::<_, EtcdError>((self.own(&found)?, found.mod_revision.0)));
        Ok(Stored {
            revision,
            run: run.transpose()?,
            head: head.as_ref().map(keys::decode).transpose()?,
            head_revision: head.map_or(0, |found| found.mod_revision.0),
            snapshot,
            restored: restored.map(|found| String::from_utf8_lossy(&found.value.0).into_owned()),
        })
    }

    fn own(&self, found: &KeyValue) -> Result<RunRecord, EtcdError> {
        // A newer format may have other fields.
        let fields: serde_json::Value = keys::decode(found)?;
        if fields.get("format").and_then(serde_json::Value::as_u64) > Some(FORMAT.into()) {
            return Err(EtcdError::Newer);
        }
        let record: RunRecord = keys::decode(found)?;
        if record.run == self.run() { Ok(record) } else { Err(EtcdError::OtherRun(record.run)) }
    }

    /// The position of the local copy, if there is one.
    pub(super) fn local(&self) -> Result<Option<Position>, EtcdError> {
        match copy::inspect(self.paths())? {
            Local::Absent => Ok(None),
            Local::Primary => Err(EtcdError::NotMoved),
            Local::Copy(prefix, at) if prefix == self.settings().prefix => Ok(Some(at)),
            Local::Copy(prefix, _) => Err(EtcdError::OtherPrefix(prefix)),
        }
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("settings", self.settings()).finish_non_exhaustive()
    }
}
