//! Decides when the beginning and the end of a problem are reported.

use alloc::vec::Vec;

use super::{Problem, ProblemKind};
use crate::time::{Millis, Timestamp};

/// A restart or a reconnection that is quicker than this is not worth a message, nor is a recovery that is
/// shorter.
const GRACE: Millis = Millis::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Began(Problem),
    Ended(Problem),
}

impl Change {
    pub const fn problem(&self) -> &Problem {
        let (Self::Began(problem) | Self::Ended(problem)) = self;
        problem
    }

    /// Updates the problems that were reported.
    pub fn apply_to(&self, reported: &mut Vec<Problem>) {
        reported.retain(|known| !known.is_same(self.problem()));
        if let Self::Began(problem) = self {
            reported.push(problem.clone());
        }
    }

    const fn grace(&self) -> Millis {
        let is_certain =
            matches!(
                self.problem().kind,
                ProblemKind::ForwardingRefused | ProblemKind::BackupFailed
            ) || matches!(self, Self::Began(Problem { kind: ProblemKind::JournalUnwritable, .. }));
        if is_certain { Millis::ZERO } else { GRACE }
    }
}

/// The differences between the present and the reported problems, each with the time since which it lasts.
#[derive(Debug, Default)]
pub struct Watch {
    pending: Vec<(Change, Timestamp)>,
}

impl Watch {
    /// Returns the changes to report now.
    pub fn advance(
        &mut self,
        present: &[Problem],
        reported: &[Problem],
        now: Timestamp,
    ) -> Vec<Change> {
        let began = only_in(present, reported).map(Change::Began);
        let ended = only_in(reported, present).map(Change::Ended);
        let earlier = core::mem::take(&mut self.pending);
        let mut due = Vec::new();
        for change in began.chain(ended) {
            let known = earlier.iter().find(|(known, _)| known.problem().is_same(change.problem()));
            let since = known.map_or(now, |(_, since)| now.min(*since));
            if now.since(since) >= change.grace() {
                due.push(change);
            } else {
                self.pending.push((change, since));
            }
        }
        due
    }

    /// True if a change may become due without a new fact.
    pub const fn is_waiting(&self) -> bool {
        !self.pending.is_empty()
    }
}

fn only_in(list: &[Problem], other: &[Problem]) -> impl Iterator<Item = Problem> {
    list.iter().filter(|problem| !other.iter().any(|known| known.is_same(problem))).cloned()
}
