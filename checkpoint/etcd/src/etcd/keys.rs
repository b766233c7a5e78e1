//! The keys of a run, and the JSON that they hold.
//!
//! ```text
//! PREFIX/run                        the run that the prefix belongs to, and any move
//! PREFIX/restored                   exists from a detected restore until it is accepted
//! PREFIX/leader, drivers/ID         the drivers; these end with their leases
//! PREFIX/handover                   a request to the leader; it ends with the leader's lease
//! PREFIX/head                       the position of the newest log entry
//! PREFIX/log/EPOCH/SEQ              the rows that one transaction changed
//! PREFIX/snapshot                   the position and the parts of the newest snapshot
//! PREFIX/parts/EPOCH/SEQ/DIGEST/N   the parts of snapshots and large entries
//! PREFIX/files/NAME                 shared files
//! ```

use reconciler_model::id::Uuid;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{error::EtcdError, gateway::wire::KeyValue};

/// The version of this layout. In version 1, documents are shared files instead of journal rows.
pub(super) const FORMAT: u32 = 2;

#[derive(Debug)]
pub(super) struct Keys {
    pub(super) run: String,
    pub(super) restored: String,
    pub(super) leader: String,
    pub(super) drivers: String,
    pub(super) handover: String,
    pub(super) head: String,
    pub(super) log: String,
    pub(super) snapshot: String,
    pub(super) parts: String,
    pub(super) files: String,
}

impl Keys {
    pub(super) fn new(prefix: &str) -> Self {
        let key = |name| format!("{prefix}/{name}");
        Self {
            run: key("run"),
            restored: key("restored"),
            leader: key("leader"),
            drivers: key("drivers"),
            handover: key("handover"),
            head: key("head"),
            log: key("log"),
            snapshot: key("snapshot"),
            parts: key("parts"),
            files: key("files"),
        }
    }

    /// The key of the driver that holds `lease`.
    pub(super) fn driver(&self, lease: u64) -> String {
        format!("{}/{lease:016x}", self.drivers)
    }
}

/// A key in `folder` that sorts by position.
pub(super) fn at(folder: &str, epoch: u64, seq: u64) -> String {
    format!("{folder}/{epoch:016x}/{seq:016x}")
}

/// The value of the `run` key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RunRecord {
    pub(super) format: u32,
    pub(super) run: Uuid,
    pub(super) stage: Stage,
    pub(super) mark: Option<ClusterMark>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Stage {
    /// The journal is being moved here from this place, which may still accept drivers.
    Arriving(String),
    Active,
    /// The journal was moved to this place.
    Left(String),
}

/// The properties of an etcd cluster that a restore changes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct ClusterMark {
    pub(super) cluster: u64,
    /// The Raft index minus the revision. Each revision takes a Raft entry, so this never falls,
    /// except that a restore keeps the revision and starts a new Raft log.
    pub(super) lead: i64,
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    // These types have no map with other keys than strings, so this cannot fail.
    serde_json::to_vec(value).unwrap_or_default()
}

pub(super) fn decode<T: DeserializeOwned>(found: &KeyValue) -> Result<T, EtcdError> {
    serde_json::from_slice(&found.value.0).map_err(|why| {
        EtcdError::Damaged(format!("{}: {why}", String::from_utf8_lossy(&found.key.0)))
    })
}
