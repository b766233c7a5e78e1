//! Sort orders of the fleet table.

use std::cmp::{Ordering, Reverse};

use driver::view::NodeView;

use crate::console::style::stage;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SortKey {
    /// By slot, under group headings.
    #[default]
    Slot,
    /// By stage, in lifecycle order.
    Stage,
    /// Most recently changed first.
    Age,
    /// Held and failing nodes first.
    Trouble,
}

impl SortKey {
    /// All keys, in the order that `s` cycles through them.
    pub(crate) const ALL: [Self; 4] = [Self::Slot, Self::Stage, Self::Age, Self::Trouble];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Slot => "slot",
            Self::Stage => "stage",
            Self::Age => "age",
            Self::Trouble => "trouble",
        }
    }

    /// The next key, wrapping around.
    pub(crate) const fn next(self) -> Self {
        match self {
            Self::Slot => Self::Stage,
            Self::Stage => Self::Age,
            Self::Age => Self::Trouble,
            Self::Trouble => Self::Slot,
        }
    }

    fn compare(self, a: &NodeView, b: &NodeView) -> Ordering {
        match self {
            Self::Slot => Ordering::Equal,
            Self::Stage => a.stage.cmp(&b.stage),
            Self::Age => Reverse(a.since).cmp(&Reverse(b.since)),
            Self::Trouble => Reverse(trouble(a)).cmp(&Reverse(trouble(b))),
        }
    }
}

/// Ranks a node by the severity of its problems.
const fn trouble(node: &NodeView) -> (bool, bool, u32) {
    (node.hold.is_some(), matches!(stage::letter_of(node), 'F' | 'X'), node.failures)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Order {
    pub(crate) key: SortKey,
    pub(crate) reversed: bool,
}

impl Order {
    /// True for the default order, the only one with group headings.
    pub(crate) fn is_grouped(self) -> bool {
        self == Self::default()
    }

    /// Compares two nodes, breaking ties by slot.
    pub(crate) fn compare(self, a: &NodeView, b: &NodeView) -> Ordering {
        let by = self.key.compare(a, b).then_with(|| a.slot.cmp(&b.slot));
        if self.reversed { by.reverse() } else { by }
    }

    /// The order as shown in the pane's title.
    pub(crate) fn title(self) -> String {
        let reversed = if self.reversed { ", reversed" } else { "" };
        format!("by {}{reversed}", self.key.name())
    }
}
