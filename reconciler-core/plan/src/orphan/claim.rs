//! Decides whether an orphan can become an attempt of its slot, and which.

use alloc::{string::ToString as _, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{Obstacle, identity};
use crate::{
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, Hooks, JoinMode, Location, LogicalNodeSpec,
        NodeSpec, Policy, Probes, RunNodeGroupSpec,
    },
    effect::OwnedLease,
    id::{Fence, ProviderName},
    observed::{AttemptSide, ClusterState, NodeRecord, NodeStage, ProviderMetadata},
    plan::{Change, ChangeKind, LifecyclePlan},
    time::Timestamp,
};

/// What to do with an orphan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OrphanAction {
    /// Stop its workload and release its lease.
    Destroy,
    /// Make it the node of its slot.
    Adopt,
}

/// An orphan with the attempt that it becomes.
#[derive(Clone, Debug)]
pub struct Claim {
    action: OrphanAction,
    side: AttemptSide,
    spec: LogicalNodeSpec,
    owned: OwnedLease,
    /// True if it follows the attempts that its slot has, which are gone or unreachable.
    is_successor: bool,
}

impl Claim {
    /// Decides how `action` applies to the orphan `owned`. `fence` is that of the journal.
    ///
    /// # Errors
    ///
    /// Fails with the reason that it does not.
    pub fn new(
        action: OrphanAction,
        (provider, owned): (&ProviderName, &OwnedLease),
        observed: &ClusterState,
        shape: &ClusterShape,
        fence: Fence,
    ) -> Result<Self, Obstacle> {
        let record = observed.record(&owned.slot).map(AsRef::as_ref);
        check_identity(owned, record, observed, fence)?;
        let present = record.filter(|record| !is_vacant(record));
        let (side, group) = match action {
            OrphanAction::Adopt => {
                (AttemptSide::Present, adopter(provider, owned, present, shape)?)
            }
            OrphanAction::Destroy => remover(provider, owned, present, shape)?,
        };
        Ok(Self::of_group(action, side, group, (provider, owned), record, shape))
    }

    /// Adopts `owned` with the spec of `group`, in place of the attempts that its slot has.
    pub(super) fn of_successor(
        group: RunNodeGroupSpec,
        orphan: (&ProviderName, &OwnedLease),
        record: Option<&NodeRecord>,
        shape: &ClusterShape,
    ) -> Self {
        let claim =
            Self::of_group(OrphanAction::Adopt, AttemptSide::Present, group, orphan, record, shape);
        Self { is_successor: true, ..claim }
    }

    fn of_group(
        action: OrphanAction,
        side: AttemptSide,
        mut group: RunNodeGroupSpec,
        (provider, owned): (&ProviderName, &OwnedLease),
        record: Option<&NodeRecord>,
        shape: &ClusterShape,
    ) -> Self {
        if group.spec.provider != *provider || shape.placement().places(&group.group, &group.spec) {
            let host = owned.lease.handle.get(ProviderMetadata::SITE).map(Into::into);
            group.spec = Arc::new(group.spec.at(&Location::new(provider.clone(), host)));
        }
        let attempt = identity::attempt(shape, owned);
        let born = record.map_or(shape.generation, |record| record.born);
        let spec = shape.stamp(&group, owned.slot.clone(), born, attempt.ordinal);
        let spec = LogicalNodeSpec { attempt, ..spec };
        Self { action, side, spec, owned: owned.clone(), is_successor: false }
    }

    /// The orphan.
    pub const fn orphan(&self) -> &OwnedLease {
        &self.owned
    }

    /// True if it is adopted, and false if it is destroyed.
    pub fn is_adoption(&self) -> bool {
        self.action == OrphanAction::Adopt
    }

    /// The provider that has it.
    pub fn provider(&self) -> &ProviderName {
        &self.spec.spec.provider
    }

    /// Ends the attempts that the orphan follows. A journal must see that before it gets the orphan.
    #[doc(hidden)]
    pub fn end_predecessors(&self, observed: &mut ClusterState, now: Timestamp) {
        if self.is_successor {
            observed.end_predecessors(&self.owned.slot, now);
        }
    }

    /// Gives the orphan its record in `observed`.
    pub fn apply(&self, observed: &mut ClusterState, now: Timestamp) {
        if self.is_successor {
            observed.end_predecessors(&self.owned.slot, now);
            observed.expect_ready(&self.owned.slot, now);
        }
        let attempt = (self.spec.clone(), self.owned.clone());
        match self.action {
            OrphanAction::Adopt => observed.adopt_orphan(attempt, now),
            OrphanAction::Destroy => observed.delete_orphan(attempt, self.side, now),
        }
    }

    /// Corrects the changes of `plan`, which was made after `claims` were applied, and so takes the
    /// orphans for ordinary nodes.
    pub fn describe(claims: &[Self], plan: &mut LifecyclePlan, shape: &ClusterShape) {
        let mut added = alloc::vec::Vec::new();
        for Self { action, side, owned, spec, .. } in claims {
            let slot = &owned.slot;
            let change = |kind, why| Change { slot: slot.clone(), kind, ready: false, why };
            let is_present = *side == AttemptSide::Present;
            let is_outdated =
                shape.wanted(slot).is_some_and(|group| group.revision != spec.revision);
            let follows = |change: &Change| {
                *action == OrphanAction::Adopt && (change.kind == ChangeKind::Stop || is_outdated)
            };
            plan.changes.retain(|planned| !is_present || planned.slot != *slot || follows(planned));
            if *action == OrphanAction::Adopt {
                added.push(change(ChangeKind::Create, "already exists and is adopted"));
                continue;
            }
            added.push(change(ChangeKind::Destroy, "orphan"));
            if is_present && shape.wanted(slot).is_some() {
                added.push(change(ChangeKind::Create, "takes the place of the orphan"));
            }
        }
        plan.changes.append(&mut added);
        plan.changes.sort_by(|a, b| a.slot.cmp(&b.slot));
    }
}

/// True if the slot's record has nothing that an orphan would displace.
fn is_vacant(record: &NodeRecord) -> bool {
    matches!(record.stage, NodeStage::New | NodeStage::Destroyed { .. })
        && !record.is_open()
        && record.second.is_none()
}

pub(super) fn check_identity(
    owned: &OwnedLease,
    record: Option<&NodeRecord>,
    observed: &ClusterState,
    fence: Fence,
) -> Result<(), Obstacle> {
    if owned.site.unproven {
        return Err(Obstacle::Unproven);
    }
    if owned.fence > fence {
        return Err(Obstacle::NewerFence);
    }
    let mut attempts =
        record.into_iter().filter(|record| !is_vacant(record)).flat_map(NodeRecord::attempts);
    let orphans = observed.group(&owned.slot.group).into_iter().flat_map(|group| group.orphans());
    let same = orphans.filter(|(_, one)| one.attempt == owned.attempt && !one.site.unproven);
    if attempts.any(|one| one.attempt.uuid == owned.attempt) || same.count() > 1 {
        return Err(Obstacle::Duplicate);
    }
    Ok(())
}

/// The group that adopts `owned`. `present` is the attempt that occupies its slot.
fn adopter(
    provider: &ProviderName,
    owned: &OwnedLease,
    present: Option<&NodeRecord>,
    shape: &ClusterShape,
) -> Result<RunNodeGroupSpec, Obstacle> {
    let group = shape.wanted(&owned.slot).ok_or(Obstacle::Undeclared)?;
    if present.is_some() {
        Err(Obstacle::Taken)
    } else if !shape.placement().providers_of(&group.group, &group.spec).contains(provider) {
        Err(Obstacle::OtherProvider)
    } else if owned.is_other_than(group.revision) {
        Err(Obstacle::OtherRevision)
    } else {
        Ok(RunNodeGroupSpec::clone(group))
    }
}

/// The side on which `owned` is deleted, and a spec for it.
///
/// Its own spec is unknown. It borrows the revision of its slot, so that it starts no update, and
/// runs no hook or probe.
fn remover(
    provider: &ProviderName,
    owned: &OwnedLease,
    present: Option<&NodeRecord>,
    shape: &ClusterShape,
) -> Result<(AttemptSide, RunNodeGroupSpec), Obstacle> {
    let name = &owned.slot.group;
    let unknown = || {
        let (shape, boot) = (DesiredNodeShape::default(), BootSpec::default());
        let (role, provider) = (name.to_string(), provider.clone());
        let spec = NodeSpec { role, provider, shape, boot, join: JoinMode::None };
        RunNodeGroupSpec::new(name.clone(), 0, spec, Policy::default())
    };
    let mut group = shape.group(name).map_or_else(unknown, |it| RunNodeGroupSpec::clone(it));
    group.policy = group.policy.with_own(&Probes::default(), &Hooks::default());
    let Some(present) = present else { return Ok((AttemptSide::Present, group)) };
    if present.second.is_some() {
        return Err(Obstacle::Busy);
    }
    (group.spec, group.revision) = (present.spec.declared(), present.revision);
    Ok((AttemptSide::Second, group))
}
