//! Released items that the console itself no longer uses.

use driver_protocol::released::NodeView;
use reconciler_core::time::Timestamp;
use tui_kit::style::layout::Tab;

use crate::model::{Model, filter::Filter};

/// The part of the run that the console lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pane {
    /// Not reported: the groups are listed with their nodes.
    Groups,
    /// The groups and their nodes, or one of the tabs that have no variant here.
    Fleet,
    /// Not reported: the passes are listed with their events.
    Passes,
    /// Recent events.
    Events,
    /// The problems, including the holds.
    Holds,
}

impl Model {
    /// The open tab.
    pub const fn pane(&self) -> Pane {
        match self.tab {
            Tab::Events => Pane::Events,
            Tab::Problems => Pane::Holds,
            Tab::Nodes | Tab::Services | Tab::Hosts | Tab::Volumes | Tab::Jobs | Tab::Releases => {
                Pane::Fleet
            }
        }
    }
}

impl Filter {
    #[doc(hidden)]
    pub fn lets(&self, node: &NodeView, now: Timestamp) -> bool {
        self.matches(node, now)
    }
}
