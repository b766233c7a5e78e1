//! Decides which nodes are changing, and keeps those in view.

use std::cmp::Reverse;

use driver_protocol::NodeView;
use reconciler_core::{
    observed::StageName,
    time::{Millis, Timestamp},
};
use tui_text::node_status::NodeStatus;

use super::{Model, rows::Row};

/// How long a node stays in view after its last step.
const LINGER: Millis = Millis::from_secs(10);
/// The most changing nodes that are considered for a place on the screen.
const CHANGING_MAX: usize = 64;

impl Model {
    /// The time from which `node` is at rest, or `None` while it has steps ahead.
    #[doc(hidden)]
    pub fn rests_from(&self, node: &NodeView) -> Option<Timestamp> {
        if self.past.is_some() || node.second.is_some() || node.deleting || node.hold.is_some() {
            return None;
        }
        let has_arrived = match NodeStatus::of(node) {
            // Becoming stable is not worth bringing it into view again.
            NodeStatus::Running | NodeStatus::NotReady | NodeStatus::Unreachable
                if node.stage == StageName::Dormant =>
            {
                return Some(
                    node.running_since.map(|since| since.after(LINGER)).unwrap_or_default(),
                );
            }
            NodeStatus::Running
            | NodeStatus::Completed
            | NodeStatus::Stopped
            | NodeStatus::Failed => true,
            NodeStatus::Pending
            | NodeStatus::Starting
            | NodeStatus::NotReady
            | NodeStatus::Backoff
            | NodeStatus::Held
            | NodeStatus::Terminating
            | NodeStatus::Unreachable => false,
        };
        has_arrived.then(|| node.since.after(LINGER))
    }

    #[doc(hidden)]
    pub fn is_moving(&self, node: &NodeView) -> bool {
        self.rests_from(node).is_none_or(|from| self.motion_time() < from)
    }

    /// The node of row `index`, if it is moving and does not wait for an operator or a lost host.
    fn changing_node(&self, index: usize) -> Option<&NodeView> {
        let node = self.rows.nodes(self.shown.as_deref()?, index, 1).next()?;
        (self.past.is_none() && !is_stuck(node) && self.is_moving(node)).then_some(node)
    }

    /// True if the row may give its place to a changing node.
    fn is_steady(&self, index: usize) -> bool {
        let Some(view) = self.shown.as_deref() else { return true };
        let has_trouble = self.rows.nodes(view, index, 1).any(is_stuck);
        !has_trouble && self.changing_node(index).is_none()
    }

    /// Failing nodes come first, and then those that changed last.
    pub(super) fn changing_rows(&self) -> Vec<usize> {
        let mut rows = Vec::new();
        for index in 0..self.rows.len() {
            if let Some(node) = self.changing_node(index) {
                rows.push((node.last_error.is_none(), Reverse(node.since), index));
            }
        }

        rows.sort_unstable();
        rows.into_iter().take(CHANGING_MAX).map(|(.., index)| index).collect()
    }

    /// The rows of a fleet table with room for `height`, each with its index.
    ///
    /// Changing nodes that are scrolled out of view take the places of the steady rows that are
    /// farthest from the cursor. They take at most half, and none if there are more of them than that
    /// while others are in view.
    #[doc(hidden)]
    pub fn visible_rows(&self, height: usize) -> Vec<(usize, Row)> {
        let top = self.fleet.top();
        let window = top..top.saturating_add(self.rows.window(top, height).len());
        let is_changing = |index: &usize| self.changing_node(*index).is_some();
        let outside = self.changing.iter().copied().filter(|index| !window.contains(index));
        let mut hidden: Vec<usize> = outside.filter(is_changing).collect();
        if hidden.len() > height / 2 && window.clone().any(|index| is_changing(&index)) {
            hidden.clear();
        }
        let cursor = self.fleet.at();
        let mut steady: Vec<usize> =
            window.clone().filter(|index| *index != cursor && self.is_steady(*index)).collect();
        steady.sort_by_key(|index| Reverse(index.abs_diff(cursor)));
        let count = hidden.len().min(steady.len()).min(height / 2);
        steady.truncate(count);
        hidden.truncate(count);
        let mut shown: Vec<usize> =
            window.filter(|index| !steady.contains(index)).chain(hidden).collect();
        shown.sort_unstable();
        shown
            .into_iter()
            .filter_map(|index| Some((index, *self.rows.window(index, 1).first()?)))
            .collect()
    }

    /// The nodes in [`Self::visible_rows`].
    #[doc(hidden)]
    pub fn visible_nodes(&self, height: usize) -> Vec<&NodeView> {
        let Some(view) = self.shown.as_deref() else { return Vec::new() };
        let rows = self.visible_rows(height).into_iter();
        rows.flat_map(|(index, _)| self.rows.nodes(view, index, 1)).collect()
    }

    /// Stands still during a pause, so that nothing leaves the screen.
    fn motion_time(&self) -> Timestamp {
        if self.paused { self.paused_at } else { self.shown_time() }
    }
}

fn is_stuck(node: &NodeView) -> bool {
    node.hold.is_some() || node.is_unreachable()
}
