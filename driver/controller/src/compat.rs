//! Methods of release 0.1 that have since been renamed.

impl crate::Snapshot {
    #[doc(hidden)]
    pub const fn has_looked(&self) -> bool {
        self.has_observed()
    }
}
