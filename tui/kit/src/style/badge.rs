//! The name, symbol and colour that summarise a node's state.

use driver_protocol::NodeView;
use tui_text::node_status::NodeStatus;

use super::{palette::Role, stage};

/// A node's status, or in history mode its stage, as it is displayed.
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

    /// Returns the badge of `node`. Past passes record only stages, so `past` selects those.
    pub fn of(node: &NodeView, past: bool) -> Self {
        if past {
            Self::of_letter(stage::Shown::of(node).letter())
        } else {
            Self::of_status(NodeStatus::of(node))
        }
    }

    const fn of_status(status: NodeStatus) -> Self {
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

    const fn of_letter(letter: char) -> Self {
        let (rank, role) = match letter {
            '?' => (0, Role::Hold),
            'F' => (1, Role::Bad),
            'X' => (2, Role::Busy),
            'N' => (3, Role::Busy),
            'L' => (4, Role::Busy),
            'E' => (5, Role::Busy),
            'B' => (6, Role::Busy),
            'H' => (7, Role::Good),
            _ => (8, Role::Good),
        };
        Self { rank, name: stage::letter_name(letter), symbol: letter, role }
    }
}
