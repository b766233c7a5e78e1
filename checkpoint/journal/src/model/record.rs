//! Node records, shapes, holds and confirmed plans: the state that a pass starts from.

use std::sync::Arc;

use reconciler_model::{
    desired::ClusterShape,
    hold::Hold,
    id::{GroupId, LogicalNodeId, PlanHash, PlanSerial},
    observed::{NodeRecord, Rollout, Shared},
    redact::Redacted,
    time::Timestamp,
};

/// A change to a slot's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordWrite {
    /// Inserts or replaces the record.
    Put(Shared<NodeRecord>),
    /// Deletes the record of a slot that no longer exists.
    Remove(LogicalNodeId),
}

impl RecordWrite {
    #[doc(hidden)]
    pub fn slot(&self) -> &LogicalNodeId {
        match self {
            Self::Put(record) => &record.slot,
            Self::Remove(slot) => slot,
        }
    }
}

/// A change to a group's hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupWrite {
    /// The group.
    pub group: GroupId,
    /// The new hold. `None` clears it.
    pub hold: Option<Hold>,
}

/// A change to a group's rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RolloutWrite {
    /// The group.
    pub group: GroupId,
    /// The rollout's new state. `None` if it has ended.
    pub rollout: Option<Rollout>,
}

/// A plan that a commit confirms. The store rejects a second use of the same hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsedPlan {
    /// The plan's hash.
    pub hash: PlanHash,
    /// The serial number that is part of the hash.
    pub serial: PlanSerial,
}

/// The origin of a shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ShapeSource {
    /// The config file.
    File,
    /// An edit in the console.
    Console,
    /// A CLI command.
    Cli,
    /// The driver itself, for example in a rollback.
    Driver,
}

impl ShapeSource {
    /// Every source.
    pub const ALL: [Self; 4] = [Self::File, Self::Console, Self::Cli, Self::Driver];

    /// The stable name, as stored.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Console => "console",
            Self::Cli => "cli",
            Self::Driver => "driver",
        }
    }
}

/// One generation of the desired shape, and who changed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShapeRow {
    /// The shape, including its generation.
    pub shape: Arc<ClusterShape>,
    /// Where it came from.
    pub source: ShapeSource,
    /// The user or program that changed it.
    pub who: Redacted,
    /// The plan that confirmed it.
    pub plan: Option<PlanHash>,
    /// The digest of the config file when it was last applied. Edits from other sources keep it.
    pub file_digest: Option<String>,
    /// When it was written.
    pub at: Timestamp,
}
