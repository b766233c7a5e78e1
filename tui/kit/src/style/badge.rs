//! The name, symbol and colour that summarise a node's state.

use driver_protocol::NodeView;
use tui_text::node_status::NodeStatus;

use super::palette::Role;

/// A node's status, as it is displayed.
#[derive(Clone, Copy, Debug)]
pub struct Badge {
    /// The sort position, below [`Self::RANKS`]. The states that need most attention come first.
    pub rank: usize,
    pub name: &'static str,
    /// The character for the node in the overview map.
    pub symbol: char,
    pub role: Role,
}

impl Badge {
    pub const RANKS: usize = 10;

    pub fn of(node: &NodeView) -> Self {
        let status = NodeStatus::of(node);
        let (rank, symbol, role) = match status {
            NodeStatus::Held => (0, '?', Role::Hold),
            NodeStatus::Unreachable => (1, '~', Role::Bad),
            NodeStatus::Backoff | NodeStatus::Failed => (2, '!', Role::Bad),
            NodeStatus::NotReady => (3, 'o', Role::Draft),
            NodeStatus::Terminating => (4, 'x', Role::Busy),
            NodeStatus::Pending => (5, '.', Role::Busy),
            NodeStatus::Starting => (6, '+', Role::Busy),
            NodeStatus::Stopped => (7, '-', Role::Plain),
            NodeStatus::Completed => (8, '=', Role::Good),
            NodeStatus::Running => (9, '#', Role::Good),
        };
        Self { rank, name: status.as_str(), symbol, role }
    }
}
