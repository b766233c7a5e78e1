//! The listings that a plan rests on.
//!
//! Without a listing, a plan may rent a machine beside one that the journal does not know, or destroy
//! the last live node of a group. The removal of a whole group needs none, so that an operator can
//! always stop a bill. It is listed afterwards instead.

use alloc::collections::BTreeSet;

use super::lifecycle::LifecyclePlan;
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    effect::CommandKind,
    id::{GroupId, ProviderName},
    observed::{ClusterState, NodeRecord},
    placement::{Forecast, misplaced},
    redact::Redacted,
};

/// The providers on which a plan for `target` may create or destroy nodes.
///
/// This needs no dry run, so the listings can come before the plan. Ask again when they have arrived,
/// because they may show that a node is gone.
pub fn providers_to_list(observed: &ClusterState, target: &ClusterShape) -> BTreeSet<ProviderName> {
    let groups = target.groups().filter(|group| may_create_or_destroy(observed, target, group));
    groups.flat_map(|group| providers_of_group(observed, target, &group.group)).collect()
}

/// The providers that have nodes of `group`, or that `shape` allows to have some.
pub fn providers_of_group(
    observed: &ClusterState,
    shape: &ClusterShape,
    group: &GroupId,
) -> BTreeSet<ProviderName> {
    let mut providers = BTreeSet::new();
    if let Some(wanted) = shape.group(group) {
        providers.extend(shape.placement().providers_of(group, &wanted.spec));
    }
    if let Some(state) = observed.group(group) {
        let nodes = state.records().flat_map(|record| record.attempts());
        providers.extend(nodes.map(|node| &node.spec.provider));
        providers.extend(state.orphans().map(|(provider, _)| provider));
    }
    providers.into_iter().cloned().collect()
}

fn may_create_or_destroy(
    observed: &ClusterState,
    target: &ClusterShape,
    wanted: &RunNodeGroupSpec,
) -> bool {
    if wanted.count == 0 {
        return false;
    }

    let state = observed.group(&wanted.group);
    if target.schedule(&wanted.group).is_some() {
        // A scheduled job gets new nodes for each run.
        return (0..wanted.count).any(|index| {
            let round = state.and_then(|state| state.record(index)).map(|node| node.round);
            let run = observed.open_run(target, &wanted.group, index);
            run.is_some_and(|run| Some(run.number) != round)
        });
    }

    let Some(state) = state else { return true };
    !state.records().map(|node| node.slot.index).eq(0..wanted.count)
        || state.records().any(|node| !keeps_lease(node, wanted))
        || misplaced(target, wanted, state).next().is_some()
}

/// True if `node` has a lease, and needs no other.
fn keeps_lease(node: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    let runs_again =
        wanted.policy.kind == GroupKind::Job && node.round < wanted.power.round(node.slot.index);

    node.revision == wanted.revision
        && node.second.is_none()
        && node.is_live()
        && node.stage.lease().is_some()
        && !runs_again
}

/// A provider on which `plan` creates or destroys a node although its last listing failed, with the
/// cause.
pub fn unlisted_provider<'a>(
    observed: &'a ClusterState,
    target: &'a ClusterShape,
    plan: &LifecyclePlan,
    placed: &'a Forecast,
) -> Option<(&'a ProviderName, &'a Redacted)> {
    // This is the usual case, and spares a large plan the walk over its steps.
    if observed.providers().keys().all(|name| observed.listing_failure(name).is_none()) {
        return None;
    }

    plan.steps.iter().find_map(|step| {
        let wanted = target.group(&step.slot.group).filter(|group| group.count > 0)?;
        let location = placed.placed.iter().find(|(slot, _)| *slot == step.slot);
        let planned = location.map_or(&wanted.spec.provider, |(_, at)| &at.provider);

        let provider = if step.action == CommandKind::CreateLease {
            planned
        } else if step.action == CommandKind::DestroyLease {
            let node =
                observed.record(&step.slot).and_then(|record| record.of_attempt(step.attempt));
            node.map_or(planned, |node| &node.spec.provider)
        } else {
            return None;
        };
        Some((provider, observed.listing_failure(provider)?))
    })
}

/// The groups of `base` that `target` removes, empties or stops as a whole.
pub fn ended_groups<'a>(
    base: &'a ClusterShape,
    target: &'a ClusterShape,
) -> impl Iterator<Item = &'a GroupId> {
    let ends = |before: &RunNodeGroupSpec| match target.group(&before.group) {
        Some(after) if after.count == 0 => before.count > 0,
        Some(after) => after.count_on() == 0 && before.count_on() > 0,
        None => true,
    };
    base.groups().filter(move |group| ends(group)).map(|group| &group.group)
}
