//! Methods of release 0.1 that have since been renamed.

use driver_protocol::released::NodeView;
use reconciler_core::time::Timestamp;

use crate::model::filter::Filter;

impl Filter {
    #[doc(hidden)]
    pub fn lets(&self, node: &NodeView, now: Timestamp) -> bool {
        self.matches(node, now)
    }
}
