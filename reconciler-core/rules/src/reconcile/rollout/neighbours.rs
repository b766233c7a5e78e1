//! Lets groups that share a domain switch together, because the pages of one name the assets of another.
//!
//! For example, `web` takes a minute to start, and `files` serves its style sheets at `/static`. The last
//! old node of `files` then stays until `web` has given up its own.

use alloc::vec::Vec;

use reconciler_model::routing::serving;

use super::errors::Judgement;
use crate::{
    desired::{ClusterShape, HttpRoute, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
    observed::{ClusterState, Freeze},
    time::{Millis, Timestamp},
};

fn routes<'a>(
    desired: &'a ClusterShape,
    group: &'a GroupId,
) -> impl Iterator<Item = &'a HttpRoute> {
    let own = desired.services().filter(move |(_, service)| service.group == *group);
    own.filter_map(|(_, service)| service.http.as_ref())
}

/// True if `group` serves the assets of `pages`, and nothing else.
fn has_assets_of(desired: &ClusterShape, group: &GroupId, pages: &GroupId) -> bool {
    routes(desired, group).next().is_some()
        && routes(desired, group)
            .all(|own| routes(desired, pages).any(|theirs| own.has_assets_of(theirs)))
}

/// True if an `after` between the two must not order their updates, because either order loses assets.
pub(crate) fn switch_together(desired: &ClusterShape, one: &GroupId, other: &GroupId) -> bool {
    has_assets_of(desired, one, other) || has_assets_of(desired, other, one)
}

/// The group whose paused update still serves old pages with the assets of `group`.
pub(crate) fn frozen_pages<'a>(
    observed: &ClusterState,
    desired: &'a ClusterShape,
    group: &GroupId,
) -> Option<&'a GroupId> {
    observed.update_of(group)?;
    let mut updated = observed.rollouts().filter_map(|(name, _)| desired.group(name));
    let pages = updated.find(|pages| {
        observed.freeze(&pages.group, pages.revision) == Some(Freeze::Paused)
            && has_assets_of(desired, group, &pages.group)
            && has_old_node(observed, pages)
    })?;
    Some(&pages.group)
}

/// True if the update of `wanted` may wait for a neighbour. That takes at most half of its deadline.
fn has_time(observed: &ClusterState, wanted: &RunNodeGroupSpec, now: Timestamp) -> bool {
    let half = Millis::new(wanted.policy.update.progress_deadline.get() / 2);
    let update = observed.rollout(&wanted.group).filter(|update| update.target == wanted.revision);
    update.is_none_or(|update| {
        update.deadline > Some(now.after(half)) || update.respite.left > Some(half)
    })
}

/// True while no old node of `wanted` may make way, because its successor's pages would lack their assets.
pub(super) fn lacks_new_assets(
    observed: &ClusterState,
    desired: &ClusterShape,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> bool {
    let mut others = desired.services().filter_map(|(_, service)| desired.group(&service.group));
    has_time(observed, wanted, now)
        && others.any(|other| {
            has_assets_of(desired, &other.group, &wanted.group)
                && other.count_on() > 0
                && has_old_node(observed, other)
                && serving(observed, &other.group).all(|(node, _)| node.revision != other.revision)
        })
}

/// The groups on a domain of `route` whose updates can advance without that of `group`.
fn updating<'a>(
    observed: &ClusterState,
    desired: &'a ClusterShape,
    group: &GroupId,
    route: &HttpRoute,
) -> Vec<(&'a RunNodeGroupSpec, &'a HttpRoute)> {
    let mut found = Vec::new();
    for (_, service) in desired.services().filter(|(_, service)| service.group != *group) {
        if let (Some(other), Some(theirs)) = (desired.group(&service.group), &service.http)
            && theirs.domains.iter().any(|domain| route.domains.contains(domain))
            && observed.update_of(&other.group).is_some()
            && observed.freeze(&other.group, other.revision).is_none()
            && other.count_on() > 0
            && (!other.policy.after.contains_key(group)
                || switch_together(desired, group, &other.group))
        {
            found.push((other.as_ref(), theirs));
        }
    }
    found
}

fn has_old_node(observed: &ClusterState, group: &RunNodeGroupSpec) -> bool {
    serving(observed, &group.group).any(|(node, _)| node.revision != group.revision)
}

/// True if every slot has a new node whose observation has ended `by` a time.
fn has_successors(observed: &ClusterState, group: &RunNodeGroupSpec, by: Timestamp) -> bool {
    let new = serving(observed, &group.group).filter(|(node, _)| node.revision == group.revision);
    let ready = new.filter_map(|(node, _)| node.ready_since());
    ready.filter(|since| since.after(group.policy.update.observation) <= by).count()
        >= group.count_on() as usize
}

fn can_switch(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &RunNodeGroupSpec,
    now: Timestamp,
) -> bool {
    let cleared = match Judgement::of(observed, desired, group, now) {
        None => now,
        Some(Judgement::ClearedUntil(cleared)) => cleared,
        Some(Judgement::Fail) => return false,
    };
    !has_old_node(observed, group) || has_successors(observed, group, cleared)
}

/// True while the last old nodes of `wanted` stay for a neighbour.
pub(crate) fn keeps_old_nodes(
    observed: &ClusterState,
    desired: &ClusterShape,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> bool {
    let name = &wanted.group;
    let mut neighbours =
        routes(desired, name).flat_map(|route| updating(observed, desired, name, route));

    // Old pages are served until their successors are proven, which may take long after those are ready.
    let has_old_pages = |other: &RunNodeGroupSpec| {
        has_assets_of(desired, name, &other.group) && has_old_node(observed, other)
    };
    let is_awaited = neighbours
        .any(|(other, _)| has_old_pages(other) || !can_switch(observed, desired, other, now))
        && has_time(observed, wanted, now);

    (is_awaited || frozen_pages(observed, desired, name).is_some())
        && has_old_node(observed, wanted)
        && has_successors(observed, wanted, Timestamp::MAX)
}

/// True while a group below the path of `route` has no new node, so that new pages would lack their assets.
pub fn awaits_assets(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    route: &HttpRoute,
) -> bool {
    updating(observed, desired, group, route).into_iter().any(|(other, theirs)| {
        theirs.path.len() > route.path.len()
            && serving(observed, &other.group).all(|(node, _)| node.revision != other.revision)
    })
}

/// The revision that gets all visitors of `group` during its rollback, because the assets of the other may be
/// gone. It needs half of the nodes for that.
pub fn only_with_assets(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Option<RevisionDigest> {
    let target = observed.rollout(group).filter(|rollout| rollout.reverts)?.target;
    let nodes = serving(observed, group).filter(|(node, _)| node.revision == target).count();
    let has_assets_elsewhere =
        desired.services().any(|(_, service)| has_assets_of(desired, &service.group, group));
    (has_assets_elsewhere && nodes.saturating_mul(2) >= desired.group(group)?.count_on() as usize)
        .then_some(target)
}
