//! The reasons why a shape is refused.

use super::GateError;
use crate::{
    id::{Generation, GroupId, Uuid},
    limits,
};

/// A shape is invalid, or may not follow the current one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShapeError {
    /// Two groups have the same name.
    #[error("group `{0}` is declared twice")]
    DuplicateGroup(GroupId),
    /// The run has too many groups.
    #[error("{0} groups are declared; at most {max} are allowed", max = limits::GROUPS_MAX)]
    TooManyGroups(usize),
    /// A group has too many nodes.
    #[error("group `{group}` declares {count} nodes; at most {max} are allowed", max = limits::GROUP_COUNT_MAX)]
    CountTooLarge {
        /// The group.
        group: GroupId,
        /// The requested count.
        count: u32,
    },
    /// The run has too many nodes.
    #[error("{0} nodes are declared in total; at most {max} are allowed", max = limits::NODES_MAX)]
    TooManyNodes(u64),
    /// The dependencies between groups are invalid.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// The shape belongs to another run.
    #[error("the shape is for run {found}, but this is run {expected}")]
    WrongRun {
        /// The current run.
        expected: Uuid,
        /// The run that the shape names.
        found: Uuid,
    },
    /// The generation is lower than the current one.
    #[error("generation {found} is older than the current generation {present}")]
    GenerationRegressed {
        /// The current generation.
        present: Generation,
        /// The generation that was given.
        found: Generation,
    },
    /// The content changed, but the generation did not.
    #[error("the shape has changed, but its generation is still {0}")]
    SilentChange(Generation),
}
