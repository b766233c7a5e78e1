//! Counts how often the precondition of each invariant holds.
//!
//! An invariant about a lost server passes in every simulation that loses none. So each check says when
//! it meets the situation that it is about, and the tests fail if no fixed seed ever does.

use std::{cell::Cell, collections::BTreeMap};

/// The number of events in which each invariant's precondition held. Those with none are absent.
pub type Counts = BTreeMap<&'static str, u64>;

#[derive(Default)]
pub(crate) struct Coverage {
    /// True if the precondition of the running check has held.
    has_held: Cell<bool>,
    pub(crate) counts: Counts,
}

impl Coverage {
    /// Counts the event for the invariant that is being checked.
    pub(crate) fn count(&self) {
        self.has_held.set(true);
    }

    pub(crate) fn count_if(&self, precondition: bool) {
        if precondition {
            self.count();
        }
    }

    /// Ends the check of the invariant `name`.
    pub(crate) fn finish(&mut self, name: &'static str) {
        if self.has_held.get() {
            self.has_held.set(false);
            *self.counts.entry(name).or_default() += 1;
        }
    }
}
