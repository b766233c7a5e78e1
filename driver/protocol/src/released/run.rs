//! The state of a run as it was released. These types cannot gain a field, so their methods have
//! only the text to go by.

use reconciler_core::{
    effect::ActionKind,
    hold::HoldCode,
    id::{Generation, GroupId, LogicalNodeId, PassNumber, ProviderName, RunName, Uuid},
    observed::StageName,
    reconcile::WaitCode,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::{
    BlockerView, DriftView, DriverView, EventView, FactView, GroupView, HoldView, OrphanView,
    OutstandingKind, PassView, RunState, SurgeView, WaitsForView, legacy,
};

/// The config file, compared with the live shape.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileView {
    /// The path of the file.
    pub path: String,
    /// The error in its current content, if any.
    pub problem: Option<String>,
    /// Groups whose count differs, as (group, file count, live count).
    pub differs: Vec<(GroupId, u32, u32)>,
    /// Groups whose number of stopped nodes differs, as (group, file number, live number).
    #[serde(default)]
    pub off_differs: Vec<(GroupId, u32, u32)>,
    /// Groups whose revision differs, such as after a rollback, as (group, short file revision,
    /// short live revision).
    #[serde(default)]
    pub revised: Vec<(GroupId, String, String)>,
}

/// The state of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent JSON field")]
pub struct NodeView {
    /// The slot's name.
    pub slot: LogicalNodeId,
    /// The stage of its current attempt.
    pub stage: StageName,
    /// The furthest stage that this attempt has reached.
    pub reached: StageName,
    /// True if the node is ready.
    pub ready: bool,
    /// True if the node is being deleted.
    pub deleting: bool,
    /// True if the node is stopped.
    #[serde(default)]
    pub off: bool,
    /// True if the node belongs to a job and its workload succeeded.
    #[serde(default)]
    pub completed: bool,
    /// The code of its hold, if any.
    pub hold: Option<HoldCode>,
    /// The attempt number within the slot.
    pub attempt: u64,
    /// When it entered the stage.
    pub since: Timestamp,
    /// The effect in flight, if any.
    pub pending: Option<ActionKind>,
    /// The number of consecutive failures.
    pub failures: u32,
    /// When its next timer is due, if it has one.
    pub due: Option<Timestamp>,
    /// A one-line explanation of its state.
    pub reason: String,
    /// The last error, redacted.
    pub last_error: Option<String>,
    /// The node's address, as `host:port` with named ports.
    pub endpoint: Option<String>,
    /// The provider's ID for the lease.
    pub lease: Option<String>,
    /// The slot's other attempt during an update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<SurgeView>,
    /// Recent history, with one letter per pass, oldest first. See [`RunView::ribbon_len`].
    pub ribbon: String,
}

impl NodeView {
    /// Splits the reason of a placed node, which starts with `on LOCATION: `, into the location and
    /// the rest. A location is `PROVIDER` or `PROVIDER/HOST`.
    pub fn location_and_reason(&self) -> (Option<&str>, &str) {
        legacy::run::location_and_reason(&self.reason)
    }

    /// True if the node waits for an unreachable host.
    pub fn is_unreachable(&self) -> bool {
        legacy::run::wait(&self.reason) == Some(WaitCode::Host)
    }
}

/// A reason why the run has not converged. It applies to a group, or to some of its slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutstandingView {
    /// The first affected slot, or the group.
    pub subject: String,
    /// The number of affected slots or orphans.
    pub count: u32,
    /// The reason, on one line.
    pub why: String,
    /// The kind of event that resolves it.
    pub waits_for: WaitsForView,
    /// The command that resolves it, if there is one.
    pub way_out: Option<String>,
}

impl OutstandingView {
    /// Returns true if the group was rolled back after a failed update.
    pub fn is_rollback(&self) -> bool {
        legacy::run::outstanding_kind(&self.why) == OutstandingKind::RolledBack
    }

    /// Returns true if the group has no nodes because it reached its `ttl` or the run's `max_total`.
    pub fn is_expiry(&self) -> bool {
        legacy::run::outstanding_kind(&self.why) == OutstandingKind::Expired
    }

    /// Returns the label to print before [`line`](Self::line).
    pub fn heading(&self) -> &'static str {
        crate::OutstandingView::from(self.clone()).heading()
    }

    /// Formats the item on one line.
    pub fn line(&self) -> String {
        crate::OutstandingView::from(self.clone()).line()
    }
}

/// The state of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderView {
    /// The provider's name.
    pub name: ProviderName,
    /// The time of the last complete listing.
    pub listed_at: Option<Timestamp>,
    /// The error of the last listing, if it failed.
    pub trouble: Option<String>,
    /// The time until which calls to it are paused.
    pub paused_until: Option<Timestamp>,
}

impl ProviderView {
    /// The lines of its `trouble` that are about an unreachable host: `host NAME is unreachable
    /// since TIME: ERROR`.
    pub fn unreachable_hosts(&self) -> impl Iterator<Item = &str> {
        self.trouble.iter().flat_map(|trouble| legacy::run::unreachable_lines(trouble))
    }
}

/// A snapshot of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunView {
    /// The version of this JSON format.
    pub schema: u32,
    /// The run's name.
    pub run: RunName,
    /// The run's UUID.
    pub uuid: Uuid,
    /// The driver, if one is running.
    pub driver: Option<DriverView>,
    /// The generation of the live shape.
    pub generation: Generation,
    /// The source of the last change to the shape: `file`, `console`, `cli` or `driver`.
    #[serde(default)]
    pub changed_by: Option<String>,
    /// The user who made that change, or the driver's reason for it.
    #[serde(default)]
    pub changed_who: Option<String>,
    /// The last pass that did some work.
    pub pass: PassNumber,
    /// When this snapshot was taken.
    pub at: Timestamp,
    /// The overall state.
    pub state: RunState,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    /// The number of those that are ready.
    pub ready: u32,
    /// When the next timer is due.
    pub due: Option<Timestamp>,
    /// The length of each node's `ribbon`.
    pub ribbon_len: u32,
    /// The config file, if the driver watches one.
    pub file: Option<FileView>,
    /// The groups in order.
    pub groups: Vec<GroupView>,
    /// Every slot, in order.
    pub nodes: Vec<NodeView>,
    /// Open holds.
    pub holds: Vec<HoldView>,
    /// The reasons why the run has not converged. Empty once it has.
    #[serde(default)]
    pub outstanding: Vec<OutstandingView>,
    /// Recent passes that did some work, newest first.
    pub passes: Vec<PassView>,
    /// Recent events, newest first.
    pub events: Vec<EventView>,
    /// Provider resources that belong to the run but have no record.
    pub orphans: Vec<OrphanView>,
    /// The providers.
    pub providers: Vec<ProviderView>,
    /// The differences between the desired and the observed state, in a stable order.
    #[serde(default)]
    pub drift: Vec<DriftView>,
}

/// A full explanation of a slot: its node, the rule that applied, and the inputs of that rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainView {
    /// The node. Its `reason` is the one-line explanation, and its `due` is when that next changes
    /// without input.
    #[serde(flatten)]
    pub node: NodeView,
    /// The name of the rule that applied.
    pub rung: String,
    /// The facts that the rule read.
    pub facts: Vec<FactView>,
    /// Everything that blocks the slot.
    pub blockers: Vec<BlockerView>,
    /// The slot's drift.
    pub drift: Vec<DriftView>,
    /// The slot's lines in the fixture format, which contain every input of the decision.
    #[serde(default)]
    pub text: Vec<String>,
    /// True if a running driver produced this. Otherwise it comes from the journal and may be out
    /// of date.
    pub driven: bool,
}

/// The change from one snapshot of a driver to a later one.
///
/// Scalar fields hold the values of the later snapshot. A list that is absent did not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunDelta {
    /// When the later snapshot was taken.
    pub at: Timestamp,
    /// The last pass that did some work.
    pub pass: PassNumber,
    /// The generation of the live shape.
    pub generation: Generation,
    /// The source of the last change to the shape.
    #[serde(default)]
    pub changed_by: Option<String>,
    /// The user who made that change, or the driver's reason for it.
    #[serde(default)]
    pub changed_who: Option<String>,
    /// The overall state of the run.
    pub state: RunState,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    /// The number of those that are ready.
    pub ready: u32,
    /// When the next timer is due.
    #[serde(default)]
    pub due: Option<Timestamp>,
    /// The current length of each node's `ribbon`.
    pub ribbon_len: u32,
    /// The number of letters by which each ribbon advanced. A node that is not in `nodes` repeats
    /// its last letter that many times.
    pub ribbon_shift: u32,
    /// The config file, if the driver watches one.
    #[serde(default)]
    pub file: Option<FileView>,
    /// Groups that are new or changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupView>,
    /// Groups that were removed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups_gone: Vec<GroupId>,
    /// Slots that are new or changed, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeView>,
    /// Slots that were removed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes_gone: Vec<LogicalNodeId>,
    /// New passes, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passes: Vec<PassView>,
    /// The number of passes to keep. Older ones are dropped.
    pub passes_kept: u32,
    /// Events that are new or were repeated, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<EventView>,
    /// The number of events to keep.
    pub events_kept: u32,
    /// All open holds, if they changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holds: Option<Vec<HoldView>>,
    /// All outstanding items, if they changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outstanding: Option<Vec<OutstandingView>>,
    /// All orphans, if they changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orphans: Option<Vec<OrphanView>>,
    /// All providers, if they changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub providers: Option<Vec<ProviderView>>,
    /// All drift, if it changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<Vec<DriftView>>,
}

impl RunDelta {
    /// Updates `view`, which must be the earlier snapshot, to the later one.
    pub fn apply(self, view: &mut RunView) {
        let mut later = view.clone().into();
        crate::RunDelta::from(self).apply(&mut later);
        *view = later.into();
    }
}

/// The result of comparing two snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// They differ only in the time at which they were taken.
    Still,
    /// They come from different drivers or runs, so the later one must be sent in full.
    Unrelated,
    /// They differ by this delta.
    Changed(Box<RunDelta>),
}

/// Compares two snapshots, in time proportional to their size.
pub fn diff(old: RunView, new: &RunView) -> Difference {
    match crate::diff(old.into(), &new.clone().into()) {
        crate::Difference::Still => Difference::Still,
        crate::Difference::Unrelated => Difference::Unrelated,
        crate::Difference::Changed(delta) => Difference::Changed(Box::new((*delta).into())),
    }
}

/// One line of a watch stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum WatchLine {
    /// The full state of the run. It replaces everything received before.
    Snapshot {
        /// The cursor for resuming the watch after this line.
        cursor: String,
        /// The run.
        view: Box<RunView>,
    },
    /// The change since the previous line.
    Delta {
        /// The cursor for resuming the watch after this line.
        cursor: String,
        /// The change.
        delta: Box<RunDelta>,
    },
    /// Some changes were missed. A snapshot follows.
    Gap {
        /// The reason, on one line.
        why: String,
    },
    /// A heartbeat: nothing has changed.
    Alive {
        /// The driver's time.
        at: Timestamp,
    },
    /// The driver is shutting down. This is the last line.
    End {
        /// The reason, on one line.
        why: String,
    },
}
