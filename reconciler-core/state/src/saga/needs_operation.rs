//! Decides whether a confirmed plan opens an operation for a group that it affects.

use crate::{checkpoint::Direction, hold::HoldCode};

/// A group that a confirmed plan affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Touched {
    /// The direction of the group's open operation, if it has one.
    pub open: Option<Direction>,
    /// Whether this plan is the one that rolls the group back.
    pub taken_back: bool,
    /// Whether the plan changes the group's declaration.
    pub anew: bool,
    /// The hold on the whole group, if any.
    pub hold: Option<HoldCode>,
    /// Whether the plan leaves the group without nodes.
    pub goes: bool,
}

/// The effect of a plan on a group's operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cover {
    /// The open operation also covers this plan, and keeps its rollback target.
    GoesOn,
    /// No operation is opened, because the journal has an unreadable one that must be resolved
    /// first.
    Withheld,
    /// A new operation is opened, and supersedes any open one.
    Opens,
}

impl Touched {
    /// Decides whether the plan opens an operation.
    ///
    /// An open operation continues unless the group's declaration changes. The plan that starts a
    /// rollback does change it, but continues the operation. An unreadable operation blocks the
    /// group until an operator ends it or the group is emptied.
    pub const fn cover(self) -> Cover {
        let starts_rollback = self.taken_back && matches!(self.open, Some(Direction::Rollback));
        if self.open.is_some() && (!self.anew || starts_rollback) {
            return Cover::GoesOn;
        }
        let unreadable = match self.hold {
            Some(code) => code.is_of_operation(),
            None => false,
        };
        if unreadable && !self.goes { Cover::Withheld } else { Cover::Opens }
    }
}
