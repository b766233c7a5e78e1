//! The progress of the supply checks that updates and restarts wait for. It is not journaled.

use alloc::collections::BTreeMap;

use crate::{
    desired::ClusterShape,
    id::{GroupId, RevisionDigest},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// The delay before an image that holds up a restart is checked again.
#[doc(hidden)]
pub const RECHECK: Millis = Millis::from_secs(10);

/// A check of the images of one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ImageCheck {
    /// Before an update or a rollback to this revision. No slot of the group takes a step meanwhile.
    Update(GroupId, RevisionDigest),
    /// Before a restart. The ready nodes that it has not reached keep running meanwhile.
    Restart(GroupId),
}

impl ImageCheck {
    /// The group whose images are checked.
    pub const fn group(&self) -> &GroupId {
        match self {
            Self::Update(group, _) | Self::Restart(group) => group,
        }
    }
}

#[derive(Clone, Debug)]
#[doc(hidden)]
pub enum Progress {
    /// The verdicts are awaited. A check that is repeated keeps the last refusal.
    Running(Option<Redacted>),
    Refused {
        why: Redacted,
        at: Timestamp,
    },
    /// The refusal has become the hold of the update.
    Held,
    Passed,
}

impl Progress {
    pub(crate) const fn withholds(&self) -> bool {
        matches!(self, Self::Running(_) | Self::Refused { .. })
    }

    #[doc(hidden)]
    pub const fn refusal(&self) -> Option<&Redacted> {
        match self {
            Self::Running(last) => last.as_ref(),
            Self::Refused { why, .. } => Some(why),
            Self::Held | Self::Passed => None,
        }
    }
}

/// The slots of a group that wait for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Withheld {
    /// All that have a step to take.
    All,
    /// Those that await a restart.
    Restarts,
}

/// The checks of the updates and restarts in progress.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct ImageChecks(pub BTreeMap<ImageCheck, Progress>);

impl ImageChecks {
    /// The slots of `group` that wait, where `desired` has its revision.
    pub fn withheld(&self, desired: &ClusterShape, group: &GroupId) -> Option<Withheld> {
        if self.0.is_empty() {
            return None;
        }
        let withholds = |check| self.0.get(&check).is_some_and(Progress::withholds);
        if withholds(ImageCheck::Update(group.clone(), desired.group(group)?.revision)) {
            return Some(Withheld::All);
        }
        withholds(ImageCheck::Restart(group.clone())).then_some(Withheld::Restarts)
    }

    /// True while an update of `group` waits for a check, whatever its revision.
    pub(crate) fn withholds_update(&self, group: &GroupId) -> bool {
        self.0.iter().any(|(check, progress)| {
            matches!(check, ImageCheck::Update(of, _) if of == group) && progress.withholds()
        })
    }

    #[doc(hidden)]
    pub fn next_due(&self) -> Option<Timestamp> {
        let due = |entry: (&ImageCheck, &Progress)| match entry {
            (ImageCheck::Restart(_), Progress::Refused { at, .. }) => Some(at.after(RECHECK)),
            (_, Progress::Refused { at, .. }) => Some(*at),
            (_, Progress::Running(_) | Progress::Held | Progress::Passed) => None,
        };
        self.0.iter().filter_map(due).min()
    }
}
