//! Fleets that span several storage blocks.
//!
//! Records are stored 64 to a block and 64 blocks to a branch, and a pass skips whole blocks where
//! it can. That must not change any decision.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    effect::ExitStatus,
    fold::{Fact, Transition, Verdict},
    id::{AttemptOrdinal, LogicalNodeId},
    observed::{
        ClusterState, DeleteReason, GroupState, NodeRecord, ProviderMetadata, Slots, StageName,
    },
    reconcile::{ReconcilePlan, reconcile, reconcile_some},
    redact::Redacted,
    time::Millis,
};

use crate::{
    properties::invariants::counts_agree,
    support::builders::{T0, at, group, in_stage, shape, shape_with, slot, stage, state, with},
};

/// The indices at which blocks and branches begin and end.
const EDGES: [u32; 10] = [0, 1, 63, 64, 127, 128, 4_095, 4_096, 4_159, 4_160];

fn name(index: u32) -> String {
    format!("web-{index}")
}

fn node(shape: &ClusterShape, index: u32, name: StageName) -> NodeRecord {
    in_stage(shape, &self::name(index), stage(name))
}

fn settled(shape: &ClusterShape, count: u32) -> ClusterState {
    state((0..count).map(|index| node(shape, index, StageName::Dormant)))
}

fn counting(shape: &ClusterShape, count: u32) -> ClusterShape {
    shape.with_counts(&[(group("web"), count)].into()).expect("a count")
}

fn seen(state: &ClusterState) -> &GroupState {
    state.group(&group("web")).expect("the group")
}

fn decided(state: &mut ClusterState, index: u32, transition: Transition) {
    let fact = Fact::Decided { slot: slot(&name(index)), transition };
    assert_eq!(state.fold(fact, at(1)), Verdict::Applied);
}

/// Plans the fleet, and asserts that planning slot by slot gives the same result.
fn planned(state: &ClusterState, shape: &ClusterShape) -> ReconcilePlan {
    let group = shape.groups().next().expect("a group");
    let mut all: Slots =
        (0..group.count).map(|index| LogicalNodeId::new(group.group.clone(), index)).collect();
    all.extend(seen(state).records().map(|record| record.slot.clone()));
    let whole = reconcile(state, shape, T0);
    assert_eq!(whole, reconcile_some(state, shape, T0, &all));
    whole
}

#[test]
fn records_are_found_by_index_and_in_order() {
    let shape = shape(&[("web", 4_161)]);
    let state = state(EDGES.map(|index| node(&shape, index, StageName::Dormant)));
    let group = seen(&state);
    let found: Vec<u32> = group.records().map(|record| record.slot.index).collect();
    assert_eq!(found, EDGES);
    for from in EDGES.into_iter().flat_map(|index| [index, index + 1]) {
        let (before, beyond): (Vec<u32>, Vec<u32>) =
            EDGES.into_iter().partition(|index| *index < from);
        let found: Vec<u32> = group.records_from(from).map(|record| record.slot.index).collect();
        assert_eq!(found, beyond, "from {from}");
        assert_eq!(group.record(from).is_some(), EDGES.contains(&from), "at {from}");
        assert_eq!(group.ready_within(from) as usize, before.len(), "within {from}");
        assert_eq!(group.runs_beyond(from), !beyond.is_empty(), "beyond {from}");
    }
}

#[test]
fn fleet_is_decided_like_its_individual_slots() {
    let shape = shape(&[("web", 4_161)]);
    let state = state(EDGES.map(|index| node(&shape, index, StageName::Dormant)));
    // This includes the right number of nodes at the wrong indices.
    for count in [0, 1, 2, 10, 64, 65, 129, 4_096, 4_097] {
        let plan = planned(&state, &counting(&shape, count));
        let there = EDGES.into_iter().filter(|index| *index < count).count();
        assert_eq!(plan.to_start.len(), count as usize - there, "of {count}");
        assert_eq!(plan.to_destroy.len(), EDGES.len() - there, "of {count}");
    }
}

#[test]
fn full_steady_block_beyond_the_count_is_removed() {
    let shape = shape(&[("web", 128)]);
    let state = settled(&shape, 128);
    for count in [0, 1, 63, 64, 65, 127, 128] {
        let plan = planned(&state, &counting(&shape, count));
        assert_eq!(plan.to_destroy.len(), 128 - count as usize, "of {count}");
    }
}

#[test]
fn reaping_leaves_other_records_unchanged() {
    let shape = shape(&[("web", 4_161)]);
    let mut backwards = EDGES;
    backwards.reverse();
    let mut mixed = EDGES;
    mixed.sort_by_key(|index| index % 7);
    for order in [EDGES, backwards, mixed] {
        let mut state = state(EDGES.map(|index| node(&shape, index, StageName::Destroyed)));
        let mut left = EDGES.to_vec();
        for index in order {
            decided(&mut state, index, Transition::Reap);
            left.retain(|other| *other != index);
            let group = seen(&state);
            let found: Vec<u32> = group.records().map(|record| record.slot.index).collect();
            assert_eq!((&found, group.len()), (&left, left.len()), "{order:?} at {index}");
            assert_eq!(group.is_empty(), left.is_empty());
            counts_agree(group);
        }
    }
}

#[test]
fn right_count_at_wrong_indices_is_not_steady() {
    let block: Vec<u32> = (1..=64).collect();
    let rows: [(&[u32], u32, u32); 9] = [
        (&block, 65, 64),
        (&[3], 5, 1),
        (&[0], 5, 1),
        (&[64], 128, 1),
        (&[64], 65, 65),
        (&[0, 2], 5, 2),
        (&[0, 1], 5, 2),
        (&[0, 1], 5, 3),
        (&[1, 2], 0, 2),
    ];
    for (kept, gone, count) in rows {
        let shape = shape(&[("web", count)]);
        let records = kept.iter().map(|index| node(&shape, *index, StageName::Dormant));
        let mut state = state(records.chain([node(&shape, gone, StageName::Destroyed)]));
        decided(&mut state, gone, Transition::Reap);
        let steady = kept.iter().copied().eq(0..count);
        assert_eq!(planned(&state, &shape).is_empty(), steady, "{kept:?} of {count}");
    }
}

/// The records are rewritten because the clock went back.
#[test]
fn rewritten_records_at_wrong_indices_are_not_steady() {
    let shape = shape(&[("web", 3)]);
    let young = with(node(&shape, 2, StageName::Dormant), |record| record.since = at(50));
    let others = [0, 5].map(|index| node(&shape, index, StageName::Dormant));
    let gone = node(&shape, 7, StageName::Destroyed);
    let records = others.into_iter().chain([young, gone]);
    let mut state = ClusterState::restore(records, [], at(100));
    let reap = Fact::Decided { slot: slot(&name(7)), transition: Transition::Reap };
    assert_eq!(state.fold(reap, at(100)), Verdict::Applied);
    state.mark_due(at(10));
    let plan = planned(&state, &shape);
    assert_eq!((plan.to_start.len(), plan.to_destroy.len()), (1, 1), "web-1 for web-5");
}

#[test]
fn single_unsteady_node_is_found_at_any_index() {
    let shape = shape(&[("web", 129)]);
    for index in [0, 63, 64, 128] {
        let mut going = settled(&shape, 129);
        assert!(planned(&going, &shape).reasons.is_empty());
        decided(&mut going, index, Transition::BeginDelete(DeleteReason::Replaced));
        let mut failed = settled(&shape, 129);
        let attempt = failed.record(&slot(&name(index))).expect("a record").attempt;
        let (workload, status, tail) =
            (ProviderMetadata::default(), ExitStatus::Code(1), Redacted::default());
        let fact = Fact::Exited { slot: slot(&name(index)), attempt, workload, status, tail };
        assert_eq!(failed.fold(fact, at(1)), Verdict::Applied);
        for state in [going, failed] {
            let reasons: Vec<_> = planned(&state, &shape).reasons;
            assert_eq!(reasons.iter().map(|(slot, _)| slot.index).collect::<Vec<_>>(), [index]);
        }
    }
}

#[test]
fn node_that_becomes_steady_is_skipped_at_any_index() {
    let shape = shape(&[("web", 65)]);
    let mut state = state((0..65).map(|index| node(&shape, index, StageName::HandedOff)));
    for index in (0..65).rev() {
        decided(&mut state, index, Transition::Rest);
        assert_eq!(planned(&state, &shape).reasons.len(), index as usize);
    }
}

#[test]
fn policy_change_is_tracked_node_by_node() {
    let before = shape(&[("web", 65)]);
    let other = Policy { settle: Millis::new(7), ..Policy::default() };
    let after = shape_with(1, &[("web", 65, "v1")], &other);
    let group = after.group(&group("web")).expect("the group");
    let orders: [Vec<u32>; 2] = [(0..65).collect(), (0..65).rev().collect()];
    for order in orders {
        let mut state = settled(&before, 65);
        for (done, index) in (1..).zip(order) {
            let ordinal = AttemptOrdinal::new(1);
            let spec = after.stamp(group, slot(&name(index)), after.generation, ordinal);
            decided(&mut state, index, Transition::Retune(Box::new(spec)));
            assert_eq!(planned(&state, &before).transitions.len(), done, "at {index}");
            assert_eq!(planned(&state, &after).transitions.len(), 65 - done, "at {index}");
        }
    }
}
