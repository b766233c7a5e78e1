//! The backup of its journal that a driver on a server keeps on other hosts.
#![allow(missing_docs, reason = "internal")]

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use reconciler_model::{
    id::{Fence, Generation, RunName, Uuid},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// Everything that a new server needs, apart from the file and the secrets. It has no `Debug`.
pub struct JournalCopy {
    pub info: CopyInfo,
    /// The backup on the driver's machine.
    pub file: PathBuf,
    /// The private keys, by their names in the state directory.
    pub keys: BTreeMap<String, Vec<u8>>,
    /// The snapshots of the releases. The driver may lack some.
    pub snapshots: Vec<String>,
}

/// Describes a copy. It is stored on hosts, so fields may only be added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyInfo {
    pub run: RunName,
    pub uuid: Uuid,
    /// The SSH address of the driver's server, as a checkout has reached it.
    pub server: Option<String>,
    pub fence: Fence,
    pub generation: Generation,
    pub made_at: Timestamp,
    /// The copies of 0.1.4 and earlier have none.
    #[serde(default)]
    pub last_event: Option<EventMark>,
}

/// Identifies an event. A journal that has gone back gives its number to another event, at another time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventMark {
    pub number: u64,
    pub at: Timestamp,
}

/// A host's answer to a copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyOutcome {
    Stored,
    /// The host is the driver's own machine, where a copy would be of no use.
    SameMachine,
    /// The host has seen a newer driver.
    Superseded,
    /// The host has this copy, and not the one that the driver meant to replace.
    HasOther(Box<CopyInfo>),
}

/// The folder of a copy on a host. Only the login can read it, and the snapshots are in its `code/`.
pub struct CopyDir(pub PathBuf);

impl CopyDir {
    /// `run_dir` is `runs/UUID` in Levelhead's directory.
    pub fn of(run_dir: &Path) -> Self {
        Self(run_dir.join("journal-copy"))
    }

    /// The [`CopyInfo`] as one line of JSON. It is written last.
    pub fn info(&self) -> PathBuf {
        self.0.join("info.json")
    }

    pub fn journal(&self) -> PathBuf {
        self.0.join("journal.db")
    }

    pub fn keys(&self) -> PathBuf {
        self.0.join("keys.json")
    }
}
