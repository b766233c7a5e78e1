//! Images are checked before an update or a restart stops a node.

use proptest::prelude::*;
use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, DesiredRunState, Policy},
    effect::FailureClass,
    fold::{Fact, RolloutChange},
    hold::HoldCode,
    observed::{ClusterState, StageName},
    reconcile::{Wait, WaitsFor, decide, reconcile},
    run::{ImageCheck, RunDecision, RunReconciler, RunRule},
    time::{Millis, Timestamp},
};

use super::support::{explained, projected};
use crate::{
    properties::traces::config,
    rollout::{budget::web, outcomes::run},
    support::{
        builders::{FENCE, T0, at, group, in_stage, powered, slot, stage, state},
        checks::{checked, verdict},
        trace::{Input, RunRequest, apply, begin, input},
        world::Fate,
    },
};

fn at_image(image: &str, count: u32) -> ClusterShape {
    checked(web(1, count, image, &Policy::default()))
}

fn restarted() -> ClusterShape {
    powered(&at_image("v1", 2), "web", DesiredRunState::restarted)
}

/// Ready nodes that run `images`.
fn running(images: [&str; 2]) -> ClusterState {
    state(
        images
            .into_iter()
            .zip(["web-0", "web-1"])
            .map(|(image, name)| in_stage(&at_image(image, 2), name, stage(StageName::Dormant))),
    )
}

fn update_to(shape: &ClusterShape) -> ImageCheck {
    ImageCheck::Update(group("web"), shape.group(&group("web")).expect("the group").revision)
}

/// Applies the rule, and returns its decisions.
fn follow(state: &mut ClusterState, shape: &ClusterShape, now: Timestamp) -> Vec<RunDecision> {
    let ledger = Ledger::default();
    let run = RunReconciler::new(state, shape, &ledger, FENCE);
    let decisions = run.decide_by(RunRule::SupplyCheck, now);
    for decision in &decisions {
        state.fold_run(decision, now);
    }
    decisions
}

/// The indices of the slots that wait for a check.
fn withheld(state: &ClusterState, shape: &ClusterShape) -> Vec<u32> {
    let pass = decide(state, shape, T0);
    let waits = pass.waits.iter().filter(|(.., wait)| **wait == Wait::SupplyCheck);
    waits.map(|(slot, ..)| slot.index).collect()
}

#[test]
fn only_a_change_that_stops_a_node_to_start_another_is_checked() {
    let (update, restart) = (update_to(&at_image("v2", 2)), ImageCheck::Restart(group("web")));
    let one_restarted = powered(&at_image("v1", 2), "web", |power| power.restarted_slot(1));
    let stopped = powered(&at_image("v2", 2), "web", |power| power.switched(true));
    let table: Vec<(_, _, _, &[u32])> = vec![
        (["v1", "v1"], at_image("v1", 2), None, &[]),
        (["v1", "v1"], at_image("v1", 1), None, &[]),
        (["v1", "v1"], at_image("v2", 0), None, &[]),
        (["v1", "v1"], stopped, None, &[]),
        (["v1", "v1"], web(1, 2, "v2", &Policy::default()), None, &[]),
        (["v1", "v1"], at_image("v2", 2), Some(&update), &[0, 1]),
        (["v2", "v1"], at_image("v2", 2), Some(&update), &[1]),
        (["v1", "v1"], restarted(), Some(&restart), &[0, 1]),
        (["v1", "v1"], one_restarted, Some(&restart), &[1]),
    ];
    for (row, (images, shape, check, waiting)) in table.into_iter().enumerate() {
        let mut state = running(images);
        let unchecked = reconcile(&state, &shape, T0);
        let expected = Vec::from_iter(check.cloned().map(RunDecision::CheckImages));
        assert_eq!(follow(&mut state, &shape, T0), expected, "row {row}");
        assert_eq!(withheld(&state, &shape), waiting, "row {row}");
        let Some(check) = check else { continue };

        let plan = reconcile(&state, &shape, T0);
        assert!(plan.is_empty() && plan.rollouts.is_empty(), "row {row}: {plan:?}");
        assert_eq!(plan.waiting, [], "a pass does not pay for the slots that wait");
        assert_eq!(follow(&mut state, &shape, T0), [], "a check is started once");

        state.fold_verdicts(check, &[verdict(true)], T0);
        assert_eq!(follow(&mut state, &shape, T0), []);
        assert_eq!(state.take_dirty().len(), 2, "the slots are decided again");
        assert!(!unchecked.is_empty() && reconcile(&state, &shape, T0) == unchecked, "row {row}");
    }
}

/// A deadline that stayed due would keep the driver from ever running the check.
#[test]
fn the_deadline_of_an_update_is_not_due_while_its_rollback_is_checked() {
    let (mut state, back) = (running(["v2", "v1"]), at_image("v1", 2));
    for (group, change) in reconcile(&state, &at_image("v2", 2), T0).rollouts {
        let _begun = state.fold(Fact::Rollout { group, change }, T0);
    }
    let deadline = state.rollout(&group("web")).and_then(|it| it.deadline).expect("a deadline");
    state.mark_due(deadline);
    assert_eq!(state.next_due(), Some(deadline));

    follow(&mut state, &back, deadline);
    assert_eq!(state.next_due(), None);
    state.fold_verdicts(&update_to(&back), &[verdict(true)], deadline);
    assert_eq!(state.next_due(), Some(deadline));
}

#[test]
fn a_withheld_slot_is_explained_and_its_plan_assumes_that_the_check_passes() {
    let (mut state, shape) = (running(["v1", "v1"]), at_image("v2", 2));
    let plan = |state: &_| projected(state, &shape, &shape, &Ledger::default(), T0).plan;
    let before = plan(&state);
    follow(&mut state, &shape, T0);
    assert!(!before.steps.is_empty() && plan(&state) == before);

    let pass = decide(&state, &shape, T0);
    let line = pass.explain(&slot("web-0"), &state, &shape, T0).line;
    assert_eq!(line, format!("waiting for {}", Wait::SupplyCheck));
    let fact = "supply check: the update continues once its images have passed";
    assert_eq!(explained(&state, &shape, "web-0"), [fact]);
    let outstanding = pass.outlook(&state, &shape, T0).outstanding;
    assert!(
        matches!(&outstanding[..], [row] if (row.count, row.waits_for) == (2, WaitsFor::Itself))
    );
}

#[test]
fn a_refused_update_is_held_and_checked_again_after_its_release() {
    let (mut state, shape) = (running(["v1", "v1"]), at_image("v2", 2));
    follow(&mut state, &shape, T0);
    state.fold_verdicts(&update_to(&shape), &[verdict(true), verdict(false)], T0);
    assert_eq!(withheld(&state, &shape), [0, 1]);
    let decisions = follow(&mut state, &shape, T0);
    let [RunDecision::HoldUpdate { begin: Some(RolloutChange::Begin { .. }), .. }] = &decisions[..]
    else {
        panic!("{decisions:?}")
    };
    let hold = state.group(&group("web")).and_then(|web| web.hold()).expect("a hold");
    assert_eq!(
        (hold.code, hold.text.as_str()),
        (HoldCode::UpdateStalled, &*verdict(false).summary())
    );
    assert_eq!(follow(&mut state, &shape, T0), []);
    assert!(reconcile(&state, &shape, T0).is_empty() && withheld(&state, &shape).is_empty());
    let fact = "supply check: holds the update; `levelhead release web` checks again";
    assert_eq!(explained(&state, &shape, "web-0"), [fact]);
    assert_eq!(reconcile(&state, &at_image("v2", 1), T0).to_destroy, [slot("web-1")]);

    let _released = state.fold(Fact::ReleasedGroup(group("web")), T0);
    assert_eq!(follow(&mut state, &shape, T0), [RunDecision::CheckImages(update_to(&shape))]);
    state.fold_verdicts(&update_to(&shape), &[verdict(false)], T0);
    let decisions = follow(&mut state, &shape, T0);
    assert!(matches!(&decisions[..], [RunDecision::HoldUpdate { begin: None, .. }]));
}

#[test]
fn the_verdict_on_a_superseded_revision_frees_nothing() {
    let (mut state, first, second) = (running(["v1", "v1"]), at_image("v2", 2), at_image("v3", 2));
    follow(&mut state, &first, T0);
    let expected =
        [RunDecision::ForgetCheck(update_to(&first)), RunDecision::CheckImages(update_to(&second))];
    assert_eq!(follow(&mut state, &second, T0), expected);
    state.fold_verdicts(&update_to(&first), &[verdict(true)], T0);
    assert_eq!(withheld(&state, &second), [0, 1]);
    assert!(follow(&mut state, &first, T0).contains(&RunDecision::CheckImages(update_to(&first))));
}

#[test]
fn a_refused_restart_keeps_waiting_and_is_checked_every_ten_seconds() {
    let (shape, check) = (restarted(), ImageCheck::Restart(group("web")));
    for (now, is_due) in [(5_000, false), (14_999, false), (15_000, true), (4_999, true)] {
        let mut state = running(["v1", "v1"]);
        follow(&mut state, &shape, T0);
        state.fold_verdicts(&check, &[verdict(false)], at(5_000));
        let due = RunReconciler::new(&state, &shape, &Ledger::default(), FENCE).next_due();
        assert_eq!(due, Some(at(15_000)));
        let expected = Vec::from_iter(is_due.then(|| RunDecision::CheckImages(check.clone())));
        assert_eq!(follow(&mut state, &shape, at(now)), expected, "at {now}");
        assert_eq!(withheld(&state, &shape), [0, 1]);
        let why = verdict(false).summary();
        let fact =
            format!("supply check: the restart waits, and is checked again every 10s: {why}");
        assert_eq!(explained(&state, &shape, "web-0"), [fact]);
    }
}

/// The hold of a failed rollback lets repairs go on, and keeps the check of the next update from starting.
#[test]
fn recreate_after_a_failed_rollback_waits_for_its_check() {
    let mut world = begin();
    world.settle().expect("the first nodes start");
    world.checks.is_on = true;
    let inputs = [
        (Input::Shape(1, 0, true, 1), 0, None),
        (Input::SetRunState(0, RunRequest::On), 1, Some(true)),
        (Input::Tick(1), 1, None),
        (Input::Deliver(0, Fate::Refuse(FailureClass::Capacity)), 3, Some(true)),
        (Input::Shape(2, 3, false, 0), 3, Some(true)),
        (Input::Tick(334_246), 1, Some(false)),
        (Input::Shape(4, 2, true, 3), 2, None),
    ];
    for (input, seconds, is_allowed) in inputs {
        apply(&mut world, &input);
        run(&mut world, seconds, |_, _| Fate::Succeed);
        if let Some(is_allowed) = is_allowed {
            world.end_checks(is_allowed);
        }
    }

    let waits = decide(&world.state, &world.shape, world.now).waits;
    assert!(waits.iter().any(|(.., wait)| *wait == Wait::SupplyCheck));
}

/// The world compares each pass with the reference model.
#[test]
fn observation_that_is_set_to_zero_during_an_update_ends_at_once() {
    let mut world = begin();
    world.settle().expect("the first nodes start");
    world.checks.is_on = true;
    let inputs = [
        (Input::ListEnded(1), 2, None),
        (Input::Shape(4, 0, true, 4), 1, Some(true)),
        (Input::Pass(usize::MAX), 0, None),
        (Input::SetRunState(0, RunRequest::On), 2, None),
        (Input::Tick(1), 3, None),
        (Input::Shape(3, 0, true, 0), 0, None),
    ];
    for (input, seconds, is_allowed) in inputs {
        apply(&mut world, &input);
        run(&mut world, seconds, |_, _| Fate::Succeed);
        if let Some(is_allowed) = is_allowed {
            world.end_checks(is_allowed);
        }
    }

    for _ in 0..2 {
        world.release_all();
        world.advance(Millis::from_secs(3_600));
        world.follow_checks();
        world.end_checks(true);
    }
    run(&mut world, 3, |_, _| Fate::Succeed);
}

proptest! {
    #![proptest_config(config(32))]

    /// The world asserts in every pass that no ready node is stopped for an image that has not
    /// passed, and that every slot with a step to take is on the worklist.
    #[test]
    fn no_node_stops_before_its_images_pass_and_none_waits_afterwards(
        inputs in prop::collection::vec((input(), 0_usize..4, any::<Option<bool>>()), 0..40),
    ) {
        let mut world = begin();
        prop_assert!(world.settle().is_some());
        world.checks.is_on = true;
        for (input, seconds, is_allowed) in &inputs {
            apply(&mut world, input);
            run(&mut world, *seconds, |_, _| Fate::Succeed);
            if let Some(is_allowed) = is_allowed {
                world.end_checks(*is_allowed);
            }
        }
        // The first round may only turn a refusal into a hold.
        for _ in 0..2 {
            world.release_all();
            world.advance(Millis::from_secs(3_600));
            world.follow_checks();
            world.end_checks(true);
        }
        let waits = decide(&world.state, &world.shape, world.now).waits;
        prop_assert!(waits.iter().all(|(.., wait)| *wait != Wait::SupplyCheck));
        run(&mut world, 3, |_, _| Fate::Succeed);
    }
}
