//! Limits on liveness restarts: the budget of a slot and the brake of a group.

use proptest::prelude::*;
use reconciler_core::{
    desired::{ClusterShape, Policy, ProbeKind},
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    limits,
    observed::{ClusterState, NodeRecord, ProbeAnswer, StageName},
    reconcile::{Rule, outlook, reconcile, standing},
    time::{Millis, Timestamp},
};

use super::results::{answer, decided, failed, probed, ready, step, unknown, web};
use crate::{
    properties::invariants::journaled,
    rollout::budget::rule,
    support::{
        builders::{T0, at, group, of, slot, state},
        world::{Fate, World},
    },
};

fn fails(state: &mut ClusterState, text: &str, now: Timestamp) {
    for _ in 0..3 {
        let _counted = answer(state, text, ProbeKind::Liveness, failed(), now);
    }
}

fn hold(state: &ClusterState) -> Option<HoldCode> {
    state.group(&group("web")).and_then(|seen| seen.hold()).map(|hold| hold.code)
}

/// Folds every give-up transition of one pass.
fn pass(state: &mut ClusterState, shape: &ClusterShape, now: Timestamp) {
    let mut plan = reconcile(state, shape, now);
    for (slot, transition) in plan.take_transitions() {
        let gives_up = matches!(transition, Transition::GiveUp(_));
        if gives_up {
            let verdict = state.fold(Fact::Decided { slot, transition }, now);
            assert_eq!(verdict, Verdict::Applied);
        }
    }
}

#[test]
fn node_is_replaced_until_its_budget_is_used_up_and_then_held() {
    let mut policy = probed(&[ProbeKind::Liveness]);
    policy.restart.attempts = 1_000;
    policy.probes.budget.restarts = 2;
    // The test world advances by hours.
    policy.probes.budget.window = Millis::from_secs(1_000_000_000);
    let mut world = World::new(web(3, &policy), T0);
    assert!(world.settle().is_some());
    for n in 0..3 {
        fails(&mut world.state, "web-0", world.now);
        let was = of(&world.state, "web-0").attempt.ordinal;
        if n < 2 {
            assert!(world.settle().is_some());
        } else {
            // `settle` would release the hold, so run single passes.
            let _plan = world.pass();
        }
        let record = of(&world.state, "web-0");
        let replaced = record.attempt.ordinal > was;
        assert_eq!(replaced, n < 2, "{record:?}");
    }
    let record = of(&world.state, "web-0");
    let hold = record.hold.as_ref().expect("a hold");
    assert_eq!(hold.code, HoldCode::CrashLoop);
    let text =
        "its liveness probe failed: connection refused; the limit of 2 liveness restarts within";
    assert!(hold.text.as_str().starts_with(text), "{}", hold.text);
    assert_eq!(record.stage.name(), StageName::Dormant, "a held node keeps running");
    assert!(!world.is_settled(), "a run with a held node is not converged");
    assert_eq!(world.resources.len(), 3, "the other nodes are unaffected");
    world.restart();
    let _nothing = world.pass();
    assert!(of(&world.state, "web-0").hold.is_some(), "it survives a restart");
    let released = world.state.fold(Fact::ReleasedSlot(slot("web-0")), world.now);
    assert_eq!(released, Verdict::Applied);
    assert!(world.settle().is_some());
    assert_eq!(of(&world.state, "web-0").attempt.ordinal.get(), 4, "the release replaces the node");
}

/// This holds even with a budget of zero. The run is not converged while the node is held.
#[test]
fn release_replaces_a_held_node_once() {
    for restarts in [0, 1] {
        let mut policy = probed(&[ProbeKind::Liveness]);
        policy.probes.budget.restarts = restarts;
        let shape = web(1, &policy);
        let mut record = ready(&shape, "web-0");
        record.revived = (0..restarts).map(|_| T0).collect();
        let mut state = state([record]);
        assert!(standing(&state, &shape).converged);
        fails(&mut state, "web-0", T0);
        decided(&mut state, Transition::GiveUp(ProbeKind::Liveness), 0);
        assert_eq!(
            of(&state, "web-0").hold.as_ref().map(|hold| hold.code),
            Some(HoldCode::CrashLoop)
        );
        let held = standing(&state, &shape);
        assert_eq!((held.ready, held.held, held.converged), (1, 1, false));
        assert!(outlook(&state, &shape, &reconcile(&state, &shape, T0), T0).is_stuck());
        assert_eq!(state.fold(Fact::ReleasedSlot(slot("web-0")), at(1)), Verdict::Applied);

        // The node still counts as ready until the next pass.
        assert!(!standing(&state, &shape).converged);
        let open = outlook(&state, &shape, &reconcile(&state, &shape, at(1)), at(1));
        assert_eq!((open.outstanding.len(), open.is_stuck()), (1, false));

        pass(&mut state, &shape, at(1));
        let record = of(&state, "web-0");
        assert_eq!((&record.hold, record.stage.name()), (&None, StageName::Failed));
        assert_eq!(hold(&state), None, "one node does not trip the brake");
    }
}

#[test]
fn release_of_a_recovered_node_replaces_nothing() {
    let mut policy = probed(&[ProbeKind::Liveness]);
    policy.probes.budget.restarts = 0;
    let shape = web(1, &policy);
    let mut state = state([ready(&shape, "web-0")]);
    fails(&mut state, "web-0", T0);
    decided(&mut state, Transition::GiveUp(ProbeKind::Liveness), 0);
    for _ in 0..2 {
        let _counted = answer(&mut state, "web-0", ProbeKind::Liveness, ProbeAnswer::Passed, at(1));
    }
    assert_eq!(state.fold(Fact::ReleasedSlot(slot("web-0")), at(1)), Verdict::Applied);
    assert_eq!(step(&state, &shape, 1), None);
    assert!(standing(&state, &shape).converged);
    fails(&mut state, "web-0", at(2));
    decided(&mut state, Transition::GiveUp(ProbeKind::Liveness), 2);
    assert!(of(&state, "web-0").hold.is_some(), "a release does not apply to a later failure");
}

/// A new revision starts with a full budget.
#[test]
fn budget_counts_only_restarts_within_its_window() {
    let policy = probed(&[ProbeKind::Liveness]);
    let shape = web(1, &policy);
    let with = |ago: &[u64]| {
        let mut record = ready(&shape, "web-0");
        let before = |ms: &u64| Timestamp::from_millis(T0.as_millis() - ms);
        record.revived = ago.iter().map(before).collect();
        let mut state = state([record]);
        fails(&mut state, "web-0", T0);
        decided(&mut state, Transition::GiveUp(ProbeKind::Liveness), 0);
        NodeRecord::clone(&of(&state, "web-0"))
    };
    assert!(with(&[299_999, 200_000, 100_000]).hold.is_some());
    let young = with(&[300_000, 200_000, 100_000]);
    assert_eq!((young.hold, young.stage.name()), (None, StageName::Failed));
    assert_eq!(young.revived.last(), Some(&T0));
    // Restarts outside both the budget's and the brake's window are forgotten.
    let longest = limits::MASS_WINDOW.get();
    let kept = with(&[longest, longest - 1]).revived;
    assert_eq!(kept, [Timestamp::from_millis(T0.as_millis() + 1 - longest), T0]);
}

/// A probe that could not run is not a failure.
#[test]
fn only_consecutive_failures_end_a_node() {
    let shape = web(1, &probed(&[ProbeKind::Liveness]));
    let mut state = state([ready(&shape, "web-0")]);
    for n in 0..100 {
        let given = if n % 3 == 2 { ProbeAnswer::Passed } else { failed() };
        let _counted = answer(&mut state, "web-0", ProbeKind::Liveness, given, T0);
        let _nothing = answer(&mut state, "web-0", ProbeKind::Liveness, unknown(), T0);
        assert_eq!(step(&state, &shape, n), None);
    }
    fails(&mut state, "web-0", T0);
    assert_eq!(step(&state, &shape, 0), Some(Transition::GiveUp(ProbeKind::Liveness)));
}

/// Many failures at once suggest a shared cause. The hold ends when the nodes recover.
#[test]
fn mass_liveness_failure_holds_the_group() {
    let shape = web(5, &probed(&[ProbeKind::Liveness]));
    let mut state = state((0..5).map(|n| ready(&shape, &format!("web-{n}"))));
    for n in 0..4 {
        fails(&mut state, &format!("web-{n}"), T0);
    }
    pass(&mut state, &shape, T0);
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
    let ended =
        |state: &ClusterState| state.group(&group("web")).map(|g| g.in_stage(StageName::Failed));
    assert_eq!(ended(&state), Some(2), "two of five failures are accepted");
    let plan = reconcile(&state, &shape, T0);
    assert_eq!(rule(&plan, "web-3"), Rule::GroupHeld(HoldCode::MassUnhealthy));
    for _ in 0..2 {
        let _counted = answer(&mut state, "web-2", ProbeKind::Liveness, ProbeAnswer::Passed, at(1));
        assert_eq!(
            hold(&state),
            Some(HoldCode::MassUnhealthy),
            "one failure is still over the limit"
        );
    }
    for _ in 0..2 {
        let _counted = answer(&mut state, "web-3", ProbeKind::Liveness, ProbeAnswer::Passed, at(1));
    }
    assert_eq!(hold(&state), None, "no failure is over the limit");
    assert_eq!(ended(&state), Some(2));
}

/// This holds even if no record shows the failures that tripped it.
#[test]
fn new_driver_keeps_the_brake() {
    let shape = web(5, &probed(&[ProbeKind::Liveness]));
    let mut state = state((0..5).map(|n| ready(&shape, &format!("web-{n}"))));
    for n in 0..4 {
        fails(&mut state, &format!("web-{n}"), at(n));
        pass(&mut state, &shape, at(n));
        state = journaled(&state, at(n));
    }
    let web = state.group(&group("web")).unwrap();
    assert_eq!(web.in_stage(StageName::Failed), 2);
    let mut records: Vec<NodeRecord> = web.records().map(|it| NodeRecord::clone(it)).collect();
    for record in &mut records {
        record.revived.clear();
    }
    let brake = [(group("web"), web.hold().unwrap().clone())];
    for mut state in [ClusterState::restore(records, brake, at(4)), state] {
        fails(&mut state, "web-3", at(5));
        assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
        fails(&mut state, "web-3", at(5).after(limits::MASS_WINDOW));
        assert_eq!(hold(&state), None, "the earlier failures have left the window");
    }
}

/// Repeated failures of one node count once.
#[test]
fn group_release_accepts_all_probe_failures() {
    let shape = web(5, &probed(&[ProbeKind::Liveness]));
    let mut state = state((0..5).map(|n| ready(&shape, &format!("web-{n}"))));
    for n in 0..5 {
        fails(&mut state, &format!("web-{n}"), T0);
    }
    pass(&mut state, &shape, T0);
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
    assert_eq!(state.fold(Fact::ReleasedGroup(group("web")), at(1)), Verdict::Applied);
    pass(&mut state, &shape, at(1));
    assert_eq!(hold(&state), None);
    assert_eq!(state.group(&group("web")).map(|g| g.in_stage(StageName::Failed)), Some(5));
    let mut one = self::state([ready(&web(1, &probed(&[ProbeKind::Liveness])), "web-0")]);
    for n in 0..3 {
        fails(&mut one, "web-0", at(n));
        decided(&mut one, Transition::GiveUp(ProbeKind::Liveness), n);
        assert_eq!(hold(&one), None, "repeated failures of one node do not trip the brake");
        let mut next = ready(&web(1, &probed(&[ProbeKind::Liveness])), "web-0");
        next.revived.clone_from(&of(&one, "web-0").revived);
        one = self::state([next]);
    }
}

/// One step of a trace.
#[derive(Clone, Debug)]
enum Input {
    Answer(u32, ProbeKind, u8),
    Pass,
    Deliver(usize),
    Tick(u64),
    Restart,
}

fn input() -> impl Strategy<Value = Input> {
    let kind = prop::sample::select(ProbeKind::ALL.to_vec());
    prop_oneof![
        6 => (0..3_u32, kind, 0..5_u8).prop_map(|(n, kind, what)| Input::Answer(n, kind, what)),
        4 => Just(Input::Pass),
        4 => (0..4_usize).prop_map(Input::Deliver),
        2 => (0..400_000_u64).prop_map(Input::Tick),
        1 => Just(Input::Restart),
    ]
}

/// Answers every probe that is due.
fn answer_probes(world: &mut World, n: u32, kind: ProbeKind, what: u8) {
    let text = format!("web-{n}");
    let Some(record) = world.state.record(&slot(&text)) else { return };
    let given = match what {
        0 => unknown(),
        1 | 2 => failed(),
        _ => ProbeAnswer::Passed,
    };
    if record.probes().any(|(asked, ..)| asked == kind) {
        let _counted = answer(&mut world.state, &text, kind, given, world.now);
    }
}

fn pass_all_probes(world: &mut World) {
    for n in 0..3 {
        for kind in ProbeKind::ALL.into_iter().flat_map(|kind| [kind, kind]) {
            answer_probes(world, n, kind, 4);
        }
    }
}

fn policy() -> Policy {
    let mut policy = probed(&ProbeKind::ALL);
    policy.restart.attempts = 1_000;
    policy.stable = Millis::from_secs(1);
    policy
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// Every pass keeps the invariants, and the journaled state decides the same.
    #[test]
    fn run_converges_or_holds_after_any_probe_results(
        inputs in prop::collection::vec(input(), 1..80),
    ) {
        let mut world = World::new(web(3, &policy()), T0);
        for input in inputs {
            match input {
                Input::Answer(n, kind, what) => answer_probes(&mut world, n, kind, what),
                Input::Pass => drop(world.pass()),
                Input::Deliver(at) => world.deliver(at, Fate::Succeed),
                Input::Tick(length) => world.advance(Millis::new(length)),
                Input::Restart => world.restart(),
            }
        }
        let again = journaled(&world.state, world.seen);
        prop_assert_eq!(of_all(&again), of_all(&world.state));
        for _ in 0..40 {
            pass_all_probes(&mut world);
            let _plan = world.pass();
            while !world.flights.is_empty() {
                world.deliver(0, Fate::Succeed);
            }
            world.advance(Millis::from_secs(60));
        }
        let records = world.state.groups().flat_map(|(_, group)| group.records());
        let held = records.filter(|record| record.hold.is_some()).count();
        let seen = world.state.group(&group("web")).expect("the group");
        let ready = usize::try_from(seen.ready()).expect("few");
        prop_assert_eq!(ready + held, 3, "{:?}", seen);
        prop_assert!(seen.hold().is_none());
    }
}

fn of_all(state: &ClusterState) -> Vec<Option<Box<reconciler_core::observed::Health>>> {
    state.groups().flat_map(|(_, group)| group.records()).map(|r| r.health.clone()).collect()
}

#[test]
fn slot_counts_once_per_brake_window() {
    let window = limits::MASS_WINDOW.get();
    for (ago, braked) in [(1, false), (window - 1, false), (window, true), (window + 1, true)] {
        let shape = web(5, &probed(&[ProbeKind::Liveness]));
        let mut record = ready(&shape, "web-0");
        record.revived = vec![Timestamp::from_millis(T0.as_millis() - ago)];
        let mut state = state((1..5).map(|n| ready(&shape, &format!("web-{n}"))).chain([record]));
        // Two of five failures are accepted, less the earlier one if it is still in the window.
        for text in ["web-2", "web-1", "web-0"].into_iter().skip(usize::from(ago < window)) {
            fails(&mut state, text, T0);
            pass(&mut state, &shape, T0);
        }
        assert_eq!(hold(&state).is_some(), braked, "{ago} ms ago");
        let ended = of(&state, "web-0").stage.name() == StageName::Failed;
        assert_eq!(ended, !braked, "{ago} ms ago");
    }
}
