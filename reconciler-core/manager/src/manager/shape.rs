//! Prepares a shape for a manager, and refuses the parts that it would otherwise ignore.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    desired::{
        ClusterShape, DeclaredGroup, GroupKind, JoinMode, Origin, RunNodeGroupSpec, ShapeError,
        UpdateWatch,
    },
    id::GroupId,
    time::Millis,
};

/// How long each new node of an update is observed, unless its policy says.
const OBSERVATION: Millis = Millis::from_secs(5);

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

/// Returns the shape to manage, if `shape` has nothing but groups.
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
    guarded(&plain.redigested())
}

/// Makes updates as careful as those of a cluster file: a new node that crashes early rolls them back.
///
/// A driver sees each exit at once, and a manager only when it inspects. So every new node gets an
/// observation, which ends with an inspection, before the next old node is stopped.
fn guarded(shape: &ClusterShape) -> Result<ClusterShape, ManagerError> {
    let mut origin = Origin::default();
    let mut groups = Vec::new();

    for group in shape.groups() {
        let mut group = RunNodeGroupSpec::clone(group);

        if group.policy.kind == GroupKind::Service {
            let mut declared = DeclaredGroup::default();
            declared.count = group.count;
            declared.watch = UpdateWatch::Stable;
            origin.groups.insert(group.group.clone(), declared);

            if group.policy.update.observation == Millis::ZERO {
                Arc::make_mut(&mut group.policy).update.observation = OBSERVATION;
            }
        }
        groups.push(group);
    }

    let shape = ClusterShape::new(shape.run.clone(), shape.uuid, shape.generation, groups)?;
    Ok(shape.with_origin(origin))
}
