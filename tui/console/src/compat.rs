//! Methods of release 0.1 that have since been renamed.

use crate::runtime::recording::Player;

impl Player {
    #[doc(hidden)]
    pub fn told(&self) -> String {
        self.last_event()
    }
}
