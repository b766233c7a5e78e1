//! The change between two snapshots of a run, and how to apply it. [`diff`](super::diff()) computes
//! it.

use reconciler_core::{
    id::{Generation, GroupId, LogicalNodeId, PassNumber},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::{
    drift::DriftView,
    run::{
        EventView, FileView, GroupView, HoldView, NodeView, OrphanView, OutstandingView, PassView,
        ProviderView, RunState, RunView,
    },
};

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
    /// The generation of the last change, if only one-off commands and `autoscale` made those after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested: Option<Generation>,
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
        view.at = self.at;
        view.pass = self.pass;
        view.generation = self.generation;
        view.requested = self.requested;
        view.changed_by = self.changed_by;
        view.changed_who = self.changed_who;
        view.state = self.state;
        view.want = self.want;
        view.ready = self.ready;
        view.due = self.due;
        view.ribbon_len = self.ribbon_len;
        view.file = self.file;
        view.groups.retain(|group| !self.groups_gone.contains(&group.group));
        upsert(&mut view.groups, self.groups, |group| &group.group);
        if !self.nodes_gone.is_empty() {
            view.nodes.retain(|node| self.nodes_gone.binary_search(&node.slot).is_err());
        }
        for node in &mut view.nodes {
            shift(&mut node.ribbon, self.ribbon_shift, self.ribbon_len);
        }
        upsert(&mut view.nodes, self.nodes, |node| &node.slot);
        view.passes.splice(..0, self.passes);
        view.passes.truncate(size(self.passes_kept));
        for event in self.events {
            match view.events.iter_mut().find(|known| known.seq == event.seq) {
                Some(known) => *known = event,
                None => view.events.push(event),
            }
        }
        view.events.sort_by_key(|event| std::cmp::Reverse(event.seq));
        view.events.truncate(size(self.events_kept));
        replace(&mut view.holds, self.holds);
        replace(&mut view.outstanding, self.outstanding);
        replace(&mut view.orphans, self.orphans);
        replace(&mut view.providers, self.providers);
        replace(&mut view.drift, self.drift);
    }
}

/// Extends a ribbon by repeating its last letter `by` times, and keeps at most the last `len`
/// letters.
pub(super) fn shift(ribbon: &mut String, by: u32, len: u32) {
    let Some(last) = ribbon.chars().next_back() else { return };
    for _ in 0..by.min(len) {
        ribbon.push(last);
    }
    if ribbon.len() <= size(len) {
        return;
    }
    let over = ribbon.chars().count().saturating_sub(size(len));
    let from = ribbon.char_indices().nth(over).map_or(ribbon.len(), |(at, _)| at);
    ribbon.drain(..from);
}

/// Inserts `changed` into a list sorted by `key`, replacing items with the same key.
fn upsert<T, K: Ord>(list: &mut Vec<T>, changed: Vec<T>, key: fn(&T) -> &K) {
    let mut fresh = Vec::new();
    for one in changed {
        match list.binary_search_by(|known| key(known).cmp(key(&one))) {
            Ok(at) => list[at] = one,
            Err(_) => fresh.push(one),
        }
    }
    if !fresh.is_empty() {
        list.append(&mut fresh);
        list.sort_by(|a, b| key(a).cmp(key(b)));
    }
}

fn replace<T>(list: &mut Vec<T>, changed: Option<Vec<T>>) {
    if let Some(changed) = changed {
        *list = changed;
    }
}

fn size(n: u32) -> usize {
    usize::try_from(n).unwrap_or(usize::MAX)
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
