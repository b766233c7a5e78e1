//! A new node counts as unavailable until its observation period is over.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    observed::{DeleteReason, Deletion, NodeRecord, StageName},
    reconcile::{Rule, reconcile},
    time::{Millis, Timestamp},
};

use super::budget::{rule, web, with};
use crate::support::builders::{T0, at, in_stage, stage, state};

/// The observation period, in milliseconds.
const OBSERVED: u64 = 30_000;

fn observing(unavailable: u32) -> Policy {
    with(|update| {
        update.observation = Millis::new(OBSERVED);
        update.max_unavailable = reconciler_core::desired::Amount::Nodes(unavailable);
    })
}

/// A node of `image` that has been ready since `T0`.
fn node(text: &str, image: &str, policy: &Policy) -> NodeRecord {
    in_stage(&web(1, 9, image, policy), text, stage(StageName::Dormant))
}

/// The slots that are replaced next.
fn replaced(records: Vec<NodeRecord>, shape: &ClusterShape, now: Timestamp) -> Vec<String> {
    let plan = reconcile(&state(records), shape, now);
    plan.transitions.iter().map(|(slot, _)| slot.to_string()).collect()
}

#[test]
fn next_node_is_replaced_when_the_observation_period_ends() {
    let policy = observing(1);
    let shape = web(2, 3, "v2", &policy);
    let records = || {
        [("web-0", "v2"), ("web-1", "v1"), ("web-2", "v1")].map(|(at, of)| node(at, of, &policy))
    };
    assert_eq!(replaced(records().to_vec(), &shape, at(0)), [""; 0]);
    assert_eq!(replaced(records().to_vec(), &shape, at(OBSERVED - 1)), [""; 0]);
    assert_eq!(replaced(records().to_vec(), &shape, at(OBSERVED)), ["web-1"]);
    let plan = reconcile(&state(records()), &shape, at(OBSERVED - 1));
    assert!(matches!(rule(&plan, "web-1"), Rule::AwaitTurn { unavailable: 0, .. }));
}

#[test]
fn old_nodes_are_not_observed() {
    let policy = observing(1);
    let records = ["web-0", "web-1"].map(|text| node(text, "v1", &policy)).to_vec();
    assert_eq!(replaced(records, &web(2, 2, "v2", &policy), T0), ["web-0"]);
}

#[test]
fn unready_new_node_counts_as_unavailable_once() {
    let policy = observing(2);
    let mut going = node("web-0", "v2", &policy);
    going.deletion = Some(Deletion { reason: DeleteReason::Failed, since: T0 });
    let old = |text: &str| node(text, "v1", &policy);
    let records = vec![going, old("web-1"), old("web-2")];
    assert_eq!(replaced(records, &web(2, 3, "v2", &policy), T0), ["web-1"]);
}

#[test]
fn new_node_beyond_the_count_is_not_waited_for() {
    let policy = observing(1);
    let records =
        [("web-0", "v1"), ("web-1", "v1"), ("web-2", "v2")].map(|(at, of)| node(at, of, &policy));
    let shape = web(2, 2, "v2", &policy);
    assert_eq!(replaced(records.to_vec(), &shape, T0), ["web-0"]);
}

#[test]
fn without_an_observation_period_a_ready_node_suffices() {
    let policy = with(|_| {});
    let records = [("web-0", "v2"), ("web-1", "v1")].map(|(at, of)| node(at, of, &policy));
    assert_eq!(replaced(records.to_vec(), &web(2, 2, "v2", &policy), T0), ["web-1"]);
}
