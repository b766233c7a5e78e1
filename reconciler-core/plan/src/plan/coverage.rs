//! Narrows the hash of a plan to the groups that the plan touches.
//!
//! A plan lists every step that the driver would take, and so also the restart of a node that has
//! crashed in some other group. Such steps come and go while a person reads the plan, and they are
//! taken whether or not it is confirmed. The hash is therefore that of the plan as it would be
//! without them, and without the generations that `autoscale` has made.

use alloc::{collections::BTreeSet, string::String, vec::Vec};

use super::{
    change::{Change, ChangeKind},
    header::{PlanHeader, PlanInput, observation_text_of, spec_digest},
    impact::Impact,
    lifecycle::LifecyclePlan,
    step::PlanStep,
    stored::{Specs, StoredPlan, hash_plan},
};
use crate::{
    desired::{ClusterShape, GroupSettings},
    id::{AttemptId, Generation, GroupId, PlanHash},
    observed::ClusterState,
    util::tree::CollectTree as _,
};

/// The effects of an edit that a comparison of its two shapes does not show.
#[derive(Clone, Debug, Default)]
pub struct OtherEffects {
    /// The groups that it acts on, such as one whose update it pauses.
    pub groups: BTreeSet<GroupId>,
    /// True if it acts on something outside the groups, such as a volume or a secret.
    pub is_beyond_groups: bool,
}

/// The part of a run that the hash of a plan covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    /// The groups that the plan edits or stops nodes of, and those that they depend on.
    pub groups: BTreeSet<GroupId>,
    /// The generation of the last change that was confirmed before the plan.
    pub requested: Generation,
}

impl Coverage {
    /// Finds the groups that `plan` touches.
    pub fn of(
        plan: &LifecyclePlan,
        observed: &ClusterState,
        input: &PlanInput<'_>,
        other: OtherEffects,
    ) -> Self {
        let PlanInput { base, target, .. } = *input;
        let mut groups = other.groups;
        groups.extend(edited(observed, base, target));

        // A count that follows the load or the clock changes without anybody's confirmation.
        let is_planned = |change: &&Change| {
            let name = &change.slot.group;
            let follows_load = target.autoscale(name).is_some()
                && matches!(change.kind, ChangeKind::Create | ChangeKind::Destroy);
            !follows_load && target.schedule(name).is_none()
        };
        // A plan that edits nothing is confirmed for its repairs.
        let only_repairs = groups.is_empty()
            && !other.is_beyond_groups
            && base.generation == target.generation
            && !plan.changes.iter().filter(is_planned).any(stops_a_node);
        for change in plan.changes.iter().filter(is_planned) {
            if only_repairs || stops_a_node(change) {
                groups.insert(change.slot.group.clone());
            }
        }

        Self {
            groups: with_dependencies(groups, base, target),
            requested: base.requested_generation(),
        }
    }

    /// Gives `plan` the digests and the hash of the covered groups.
    pub fn bind(&self, plan: &mut LifecyclePlan, observed: &ClusterState, target: &ClusterShape) {
        let mut all = plan.counts.keys().chain(observed.groups().map(|(name, _)| name));
        if self.requested == plan.header.base && all.all(|name| self.groups.contains(name)) {
            return;
        }

        plan.header.spec_digest = spec_digest(target, &|name| self.groups.contains(name));
        plan.header.observation_digest = PlanHash::of(self.observation_text(observed).as_bytes());
        plan.hash = self.hash_parts(&plan.header, &plan.specs, &plan.steps, &plan.impacts);
    }

    /// The text behind the observation digest of a plan that was [bound](Self::bind).
    pub fn observation_text(&self, observed: &ClusterState) -> String {
        observation_text_of(observed, &|name| self.groups.contains(name))
    }

    /// The hash of a saved plan that was [bound](Self::bind).
    pub fn hash(&self, plan: &StoredPlan) -> PlanHash {
        self.hash_parts(&plan.header, &plan.specs, &plan.steps, &plan.impacts)
    }

    fn hash_parts(
        &self,
        actual: &PlanHeader,
        specs: &Specs,
        steps: &[PlanStep],
        impacts: &[Impact],
    ) -> PlanHash {
        let advance = actual.target.get().saturating_sub(actual.base.get());
        let target = Generation::new(self.requested.get().saturating_add(advance));
        let header = PlanHeader { base: self.requested, target, ..actual.clone() };

        let mut steps: Vec<PlanStep> =
            steps.iter().filter(|step| self.groups.contains(&step.slot.group)).cloned().collect();
        for step in &mut steps {
            let after = step.after.iter().filter(|key| self.groups.contains(&key.slot.group));
            step.after = after.cloned().collect();

            // The attempts of a new slot are named after the generation that adds it.
            let born_in = |generation| {
                AttemptId::derive(header.run, &step.slot, generation, step.attempt.ordinal)
            };
            if target != actual.target && step.attempt == born_in(actual.target) {
                step.attempt = born_in(target);
            }
        }

        let used: BTreeSet<_> = steps.iter().map(|step| step.revision).collect_tree();
        let mut specs = specs.clone();
        specs.retain(|revision, _| used.contains(revision));
        let mut impacts = impacts.to_vec();
        impacts.retain(|impact| self.groups.contains(&impact.group));
        hash_plan(&header, &specs, &steps, &impacts)
    }
}

const fn stops_a_node(change: &Change) -> bool {
    match change.kind {
        ChangeKind::Replace | ChangeKind::Destroy | ChangeKind::Stop | ChangeKind::Restart => true,
        ChangeKind::Create | ChangeKind::Repair | ChangeKind::Start => false,
    }
}

/// The groups that `target` treats differently from `base`.
fn edited(observed: &ClusterState, base: &ClusterShape, target: &ClusterShape) -> Vec<GroupId> {
    let goes_down = target.origin().down && !base.origin().down;
    let mut groups = Vec::new();
    for name in base.groups().chain(target.groups()).map(|group| &group.group) {
        let [old, new] = [base, target].map(|shape| shape.settings(name).map(GroupSettings::canon));
        if goes_down || base.group(name) != target.group(name) || old != new {
            groups.push(name.clone());
        }
    }

    // A service that changes relies on the nodes that get its traffic.
    for (id, spec) in target.resources() {
        if base.resources().get(id) != Some(spec) {
            groups.extend(spec.as_service().map(|service| service.group.clone()));
        }
    }

    let [old, new] = [base, target].map(|shape| shape.run_settings().destroy_orphans_after);
    if goes_down || old != new {
        let with_orphans = observed.groups().filter(|(_, group)| group.orphans().next().is_some());
        groups.extend(with_orphans.map(|(name, _)| name.clone()));
    }
    groups
}

/// `groups` with every group that one of them starts after, directly or not.
fn with_dependencies(
    mut groups: BTreeSet<GroupId>,
    base: &ClusterShape,
    target: &ClusterShape,
) -> BTreeSet<GroupId> {
    let mut unvisited: Vec<GroupId> = groups.iter().cloned().collect();
    while let Some(name) = unvisited.pop() {
        let Some(group) = target.group(&name).or_else(|| base.group(&name)) else { continue };
        for dependency in group.policy.after.keys() {
            if groups.insert(dependency.clone()) {
                unvisited.push(dependency.clone());
            }
        }
    }
    groups
}
