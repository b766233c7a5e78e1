//! Methods of release 0.1 that have since been renamed.

use crate::{AvailablePermits, Dispatcher};

impl Dispatcher {
    #[doc(hidden)]
    pub fn room(&self) -> AvailablePermits {
        self.available_permits()
    }
}
