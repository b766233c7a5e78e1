//! Refuses the parts of a shape that a manager would otherwise ignore.

use crate::{
    desired::{ClusterShape, JoinMode, RunNodeGroupSpec, ShapeError},
    id::GroupId,
};

/// Why a [`ClusterManager`](super::ClusterManager) cannot manage a shape.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ManagerError {
    /// The group has hooks or probes, or joins through an agent. No request could run those.
    #[error(
        "cannot manage group `{0}`: it has hooks, probes or an agent; remove them, or use the `driver` crate"
    )]
    Group(GroupId),
    /// The shape has more than [`ClusterShape::new`] gives it.
    #[error(
        "cannot manage the shape: it has guardrails, settings or resources; remove them, or use the `driver` crate"
    )]
    Settings,
    /// The shape is invalid, or belongs to another run.
    #[error(transparent)]
    Shape(#[from] ShapeError),
}

/// Returns `shape` with its groups alone, if it has nothing else.
pub(super) fn checked(shape: &ClusterShape) -> Result<ClusterShape, ManagerError> {
    for group in shape.groups() {
        let policy = &group.policy;
        if !policy.hooks.is_empty()
            || !policy.probes.is_empty()
            || group.spec.join == JoinMode::Agent
        {
            return Err(ManagerError::Group(group.group.clone()));
        }
    }

    let groups = shape.groups().map(|group| RunNodeGroupSpec::clone(group));
    let plain = ClusterShape::new(shape.run.clone(), shape.uuid, shape.generation, groups)?;
    if !plain.same_content(shape) {
        return Err(ManagerError::Settings);
    }

    // A group's fields are public. With a spec that was edited in place, no node would be replaced.
    Ok(plain.redigested())
}
