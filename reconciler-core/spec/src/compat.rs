//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use alloc::string::String;

use crate::{checkpoint::CheckpointClass, desired::DesiredRunState, effect::OwnedLease};

pub(crate) mod desired {
    pub use crate::desired::{DesiredRunState as Power, GuardedAction as Deed};
}

pub(crate) mod effect {
    pub use crate::effect::{Inspection as Look, LeaseRevision as MadeOf};
}

impl CheckpointClass {
    #[doc(hidden)]
    pub const fn is_of_the_way_back(self) -> bool {
        self.is_rollback()
    }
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

impl OwnedLease {
    #[doc(hidden)]
    pub fn told(&self) -> String {
        self.description()
    }
}
