//! Sort orders of the fleet table.

use std::cmp::Reverse;

use driver_protocol::NodeView;
use tui_kit::style::{badge::Badge, stage};

use super::{ages::Ages, usage::Usage};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SortKey {
    /// By slot, under group headings.
    #[default]
    Slot,
    /// By stage, in lifecycle order.
    Stage,
    /// Most recently changed first.
    Age,
    /// Held and failing nodes first.
    Trouble,
    /// Highest first, like `Memory` and `Restarts`.
    Cpu,
    Memory,
    Restarts,
    /// The statuses that need most attention first.
    Status,
    Address,
}

impl SortKey {
    pub const ALL: [Self; 9] = [
        Self::Slot,
        Self::Stage,
        Self::Age,
        Self::Trouble,
        Self::Cpu,
        Self::Memory,
        Self::Restarts,
        Self::Status,
        Self::Address,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Slot => "slot",
            Self::Stage => "stage",
            Self::Age => "age",
            Self::Trouble => "trouble",
            Self::Cpu => "cpu",
            Self::Memory => "memory",
            Self::Restarts => "restarts",
            Self::Status => "status",
            Self::Address => "address",
        }
    }

    /// The next key for the sort key, wrapping around. The last two are left to the `:sort` command.
    #[must_use]
    pub const fn next(self) -> Self {
        match self {
            Self::Slot => Self::Stage,
            Self::Stage => Self::Age,
            Self::Age => Self::Trouble,
            Self::Trouble => Self::Cpu,
            Self::Cpu => Self::Memory,
            Self::Memory => Self::Restarts,
            Self::Restarts | Self::Status | Self::Address => Self::Slot,
        }
    }

    /// True if a new reading of the usage may change the order.
    pub(crate) const fn is_usage(self) -> bool {
        matches!(self, Self::Cpu | Self::Memory | Self::Restarts)
    }
}

/// Ranks a node by the severity of its problems.
const fn trouble(node: &NodeView) -> (bool, bool, u32) {
    (node.hold.is_some(), matches!(stage::Shown::of(node).letter(), 'F' | 'X'), node.failures)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Order {
    pub key: SortKey,
    pub reversed: bool,
}

impl Order {
    /// True for the default order, the only one with group headings.
    pub fn is_grouped(self) -> bool {
        self == Self::default()
    }

    /// Sorts nodes that are in the order of their slots, which breaks ties.
    pub fn sort(self, nodes: &mut [(usize, &NodeView)], usage: &Usage, ages: &Ages) {
        match self.key {
            SortKey::Slot => {}
            SortKey::Stage => nodes.sort_by_key(|(_, it)| it.stage),
            SortKey::Age => nodes.sort_by_cached_key(|(_, node)| Reverse(ages.start_of(node))),
            SortKey::Trouble => nodes.sort_by_key(|(_, it)| Reverse(trouble(it))),
            SortKey::Cpu => nodes.sort_by_cached_key(|(_, it)| Reverse(usage.of(it).cpu)),
            SortKey::Memory => nodes.sort_by_cached_key(|(_, it)| Reverse(usage.of(it).memory)),
            SortKey::Restarts => {
                nodes.sort_by_cached_key(|(_, it)| Reverse(usage.restarts(&it.slot)));
            }
            SortKey::Status => nodes.sort_by_cached_key(|(_, it)| Badge::of(it).rank),
            SortKey::Address => nodes.sort_by_key(|&(_, it)| (it.endpoint.is_none(), &it.endpoint)),
        }
        if self.reversed {
            nodes.reverse();
        }
    }

    /// The order as shown in the footer.
    pub fn title(self) -> String {
        let reversed = if self.reversed { ", reversed" } else { "" };
        format!("by {}{reversed}", self.key.name())
    }
}
