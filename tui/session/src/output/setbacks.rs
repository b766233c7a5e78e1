//! Reports the first error of a failing node, and nodes that make no progress, during a wait.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use driver_protocol::{GroupView, NodeView, RunView, SurgeView};
use reconciler_core::{
    id::{GroupId, LogicalNodeId},
    observed::StageName,
    tree::CollectTree as _,
};
use tui_text::{command_hint::CommandHints, node_status::NodeStatus};

/// The time after which a node that is not ready is reported with its reason.
const STALL: Duration = Duration::from_secs(5);
/// The age in milliseconds up to which a failure in the first view belongs to this wait.
const RECENT_MS: u64 = 1_000;
/// The most lines of each kind for one group.
const LINES_MAX: usize = 3;

const RUNNING: [StageName; 2] = [StageName::HandedOff, StageName::Dormant];

/// The setbacks that were reported so far.
pub(crate) struct Setbacks {
    hints: CommandHints,
    /// The groups whose failures are not reported.
    pub(super) ignored: Vec<GroupId>,
    /// The failures that each slot had before this wait. `None` until the first view.
    earlier: Option<BTreeMap<LogicalNodeId, u32>>,
    failed: BTreeSet<LogicalNodeId>,
    errors: BTreeMap<GroupId, BTreeSet<String>>,
    /// The time since which each node has been seen starting.
    starting: BTreeMap<LogicalNodeId, Instant>,
    stalls: BTreeMap<GroupId, BTreeSet<String>>,
}

impl Setbacks {
    pub(crate) fn new(hints: &CommandHints) -> Self {
        Self {
            hints: hints.clone(),
            ignored: Vec::new(),
            earlier: None,
            failed: BTreeSet::new(),
            errors: BTreeMap::new(),
            starting: BTreeMap::new(),
            stalls: BTreeMap::new(),
        }
    }

    /// The lines for whatever is new in `view`.
    pub(crate) fn news(&mut self, view: &RunView) -> Vec<String> {
        self.earlier.get_or_insert_with(|| {
            let is_old = |node: &&NodeView| view.at.since(node.since).get() > RECENT_MS;
            let old = view.nodes.iter().filter(|node| node.failures > 0).filter(is_old);
            old.map(|node| (node.slot.clone(), node.failures)).collect_tree()
        });
        let mut lines = Vec::new();
        for node in view.nodes.iter().filter(|node| !node.off) {
            if let Some(error) = self.first_error(node)
                && !self.ignored.contains(&node.slot.group)
            {
                // The node that still serves is not the one that failed.
                let previous = if node.ready { " --previous" } else { "" };
                let logs = self.hints.command(&format!("logs {}{previous}", node.slot));
                lines.push(format!("{} failed: {}", node.slot, self.hints.text(error)));
                lines.push(format!("  to see its output: {logs}"));
            }
            let is_gated = |it: &GroupView| it.group == node.slot.group && !it.waits_for.is_empty();
            let reason = replacement(node).map_or(&node.reason, |second| &second.reason);
            if self.has_stalled(node)
                && !view.groups.iter().any(is_gated)
                && is_new(&mut self.stalls, node, reason)
            {
                lines.push(format!("waiting for {}: {}", node.slot, self.hints.text(reason)));
            }
        }
        lines
    }

    /// The error of `node` or of its replacement, unless it or its like was reported.
    fn first_error<'v>(&mut self, node: &'v NodeView) -> Option<&'v str> {
        let earlier = self.earlier.as_mut()?.get_mut(&node.slot).map_or(0, |earlier| {
            // A fix resets the count.
            *earlier = node.failures.min(*earlier);
            *earlier
        });
        let is_failing = node.failures > earlier && !node.ready && !node.completed;
        let own = node.last_error.as_deref().filter(|_| is_failing && !node.deleting);
        let error = own.or_else(|| node.second.as_ref()?.last_error.as_deref())?;
        let is_first = self.failed.insert(node.slot.clone());
        (is_first && is_new(&mut self.errors, node, error)).then_some(error)
    }

    fn has_stalled(&mut self, node: &NodeView) -> bool {
        let slow = [NodeStatus::Pending, NodeStatus::Starting, NodeStatus::NotReady];
        if !slow.contains(&NodeStatus::of(node)) && replacement(node).is_none() {
            self.starting.remove(&node.slot);
            return false;
        }
        self.starting.entry(node.slot.clone()).or_insert_with(Instant::now).elapsed() >= STALL
    }
}

/// The attempt that an update starts beside the node, until it runs.
fn replacement(node: &NodeView) -> Option<&SurgeView> {
    node.second.as_ref().filter(|second| !second.deleting && !RUNNING.contains(&second.stage))
}

/// Records `text` for the group of `node`. False if the group has had it, or has had enough.
fn is_new(seen: &mut BTreeMap<GroupId, BTreeSet<String>>, node: &NodeView, text: &str) -> bool {
    let texts = seen.entry(node.slot.group.clone()).or_default();
    texts.len() < LINES_MAX && texts.insert(text.to_owned())
}
