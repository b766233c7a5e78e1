//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use crate::{checkpoint::CheckpointClass, effect::OwnedLease};
use alloc::string::String;

pub(crate) mod effect {
    pub use crate::effect::{Inspection as Look, LeaseRevision as MadeOf};
}

impl CheckpointClass {
    #[doc(hidden)]
    pub const fn is_of_the_way_back(self) -> bool {
        self.is_rollback()
    }
}

impl OwnedLease {
    #[doc(hidden)]
    pub fn told(&self) -> String {
        self.description()
    }
}
