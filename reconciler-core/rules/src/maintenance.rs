//! Decides when a change may begin. The caller turns windows into times, which needs a time zone
//! database.

use alloc::vec::Vec;

use crate::{
    desired::{Disruptions, Window},
    time::Timestamp,
};

/// One occurrence of a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Opening<'a> {
    /// The window.
    pub window: &'a Window,
    /// The first moment at which it is open.
    pub start: Timestamp,
    /// The first moment at which it is closed again.
    pub end: Timestamp,
}

impl Opening<'_> {
    /// True if the window is open at `at`.
    pub fn contains(&self, at: Timestamp) -> bool {
        self.start <= at && at < self.end
    }
}

/// The occurrences of a run's windows that have not ended, in order of their start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule<'a> {
    now: Timestamp,
    openings: Vec<Opening<'a>>,
}

impl<'a> Schedule<'a> {
    /// The schedule at `now` of windows that open at `starts`.
    pub fn new(starts: impl IntoIterator<Item = (&'a Window, Timestamp)>, now: Timestamp) -> Self {
        let all = starts.into_iter();
        let all =
            all.map(|(window, start)| Opening { window, start, end: start.after(window.length) });
        let mut openings: Vec<_> = all.filter(|opening| now < opening.end).collect();
        openings.sort_by_key(|opening| opening.start);
        Self { now, openings }
    }

    /// The current or else the next occurrence of `window`.
    pub fn next_of(&self, window: &Window) -> Option<&Opening<'a>> {
        self.openings.iter().find(|opening| opening.window == window)
    }

    /// True if the windows allow a change of `kinds` now.
    pub(crate) fn allows_now(&self, kinds: &Disruptions) -> bool {
        self.first_allowing(kinds) == Some(self.now)
    }

    /// The first time, from now on, at which each of `kinds` is allowed by some open window.
    pub fn first_allowing(&self, kinds: &Disruptions) -> Option<Timestamp> {
        let allows = |at: &Timestamp| {
            let open = || self.openings.iter().filter(|opening| opening.contains(*at));
            kinds.iter().all(|kind| open().any(|opening| opening.window.allow.contains(kind)))
        };
        let starts = self.openings.iter().map(|opening| opening.start);
        core::iter::once(self.now).chain(starts.filter(|at| *at > self.now)).find(allows)
    }
}
