//! Records, shapes, holds and used plans: the state that a pass starts from.

use std::sync::Arc;

use reconciler_core::{
    desired::ClusterShape,
    hold::Hold,
    id::{GroupId, LogicalNodeId, PlanHash, PlanSerial},
    observed::{NodeRecord, Rollout, Shared},
    redact::Redacted,
    time::Timestamp,
};

/// What happens to a slot's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordWrite {
    /// It is this now.
    Put(Shared<NodeRecord>),
    /// The slot is gone for good.
    Remove(LogicalNodeId),
}

impl RecordWrite {
    /// Whose record it is.
    pub(crate) fn slot(&self) -> &LogicalNodeId {
        match self {
            Self::Put(record) => &record.slot,
            Self::Remove(slot) => slot,
        }
    }
}

/// What happens to the hold of a whole group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupWrite {
    /// The group.
    pub group: GroupId,
    /// Its hold now.
    pub hold: Option<Hold>,
}

/// What becomes of the row of a group's update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RolloutWrite {
    /// The group.
    pub group: GroupId,
    /// Its update now; none if it is over.
    pub rollout: Option<Rollout>,
}

/// A plan that is confirmed by this commit; a second use of its hash is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsedPlan {
    /// Its hash.
    pub hash: PlanHash,
    /// The serial that went into the hash.
    pub serial: PlanSerial,
}

/// Where a shape came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ShapeSource {
    /// The declared file.
    File,
    /// An edit in the console.
    Console,
    /// A verb of the command line.
    Cli,
    /// The driver itself, as when an update failed.
    Driver,
}

impl ShapeSource {
    /// Every source.
    pub const ALL: [Self; 4] = [Self::File, Self::Console, Self::Cli, Self::Driver];

    /// The stable text.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Console => "console",
            Self::Cli => "cli",
            Self::Driver => "driver",
        }
    }
}

/// One generation of the desired shape, with who made it (D14).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShapeRow {
    /// The shape; it knows its generation.
    pub shape: Arc<ClusterShape>,
    /// Where it came from.
    pub source: ShapeSource,
    /// Who changed it.
    pub who: Redacted,
    /// The plan by which it was confirmed.
    pub plan: Option<PlanHash>,
    /// The digest of the file as it was last applied; carried on by edits that are not of the file.
    pub file_digest: Option<String>,
    /// When.
    pub at: Timestamp,
}
