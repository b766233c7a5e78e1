//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use crate::desired::DesiredRunState;

pub(crate) mod desired {
    pub use crate::desired::{DesiredRunState as Power, GuardedAction as Deed};
}

impl DesiredRunState {
    #[doc(hidden)]
    #[must_use]
    pub fn anew(&self) -> Self {
        self.restarted()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn anew_slot(&self, index: u32) -> Self {
        self.restarted_slot(index)
    }
}
