//! The faults of steps, and the seeded bugs.

use super::invariants;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepFault {
    /// The command ends before the step has had any effect.
    Before,
    /// It ends between two of the step's writes, if there are several.
    Within,
    /// It ends before it learns that the step has succeeded.
    After,
    Twice,
}

impl StepFault {
    pub const ALL: [Self; 4] = [Self::Before, Self::Within, Self::After, Self::Twice];
}

/// A seeded bug in the way that a command observes or performs the steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelocationDefect {
    /// A command does not notice that another has cancelled its move.
    CancelIgnored,
    /// The search for the run does not compare the fences of marked journals.
    FencesNotCompared,
    /// A recovered journal continues from the fence of its copy.
    FenceNotRaised,
    /// The plan of a recovery installs the copy for good.
    PreviewInstalls,
    /// A retirement goes on although a node could not be removed.
    FailedRemovalIgnored,
    /// A server counts as retired as soon as it is marked.
    MarkedServerSkipped,
    /// The mark of a cancelled move stays.
    MarkKept,
}

impl RelocationDefect {
    pub const ALL: [Self; 7] = [
        Self::CancelIgnored,
        Self::FencesNotCompared,
        Self::FenceNotRaised,
        Self::PreviewInstalls,
        Self::FailedRemovalIgnored,
        Self::MarkedServerSkipped,
        Self::MarkKept,
    ];

    /// The invariant that it violates.
    pub const fn invariant(self) -> &'static str {
        match self {
            Self::CancelIgnored => invariants::ONE_HOME,
            Self::FencesNotCompared => invariants::HISTORY_KEPT,
            Self::FenceNotRaised => invariants::FENCE_RISES,
            Self::PreviewInstalls => invariants::NEEDS_CONSENT,
            Self::FailedRemovalIgnored => invariants::NODES_KNOWN,
            Self::MarkedServerSkipped => invariants::RETIRED,
            Self::MarkKept => invariants::UP_FINISHES,
        }
    }
}
