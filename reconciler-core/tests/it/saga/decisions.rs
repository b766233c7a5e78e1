//! Saga decisions: retry or roll back, priorities within a wave, and rollback targets.

use reconciler_core::{
    desired::{ClusterShape, Hooks, OnFailure, Policy, ProbeKind, Probes, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind, ExitStatus, FailureClass},
    fold::{Fact, Verdict},
    hold::HoldCode,
    id::{AttemptOrdinal, Generation, LogicalNodeId, StepId},
    observed::{
        AttemptSide, ClusterState, Failing, Prior, ProbeAnswer, ProviderMetadata, Rollout,
        StageName,
    },
    reconcile::{RolloutChange, reconcile, standing},
    redact::Redacted,
    saga::{
        Answer, Compensation, Decision, EffectEvidence, HoldMark, WrittenStep, audit, decide,
        is_retry_safe, of_wave,
    },
    time::Millis,
};

use crate::{
    probes::results::{answer, probed},
    rollout::{
        budget::{policy, web, with},
        outcomes::{refuse, run},
    },
    support::{
        builders,
        builders::{RUN, T0, group, in_stage, node_spec, of, slot, stage},
        world::{Fate, Flight, World},
    },
};

#[test]
fn decision_table_covers_every_result_evidence_and_try() {
    for nth in 1..=4 {
        for answer in Answer::ALL {
            for evidence in EffectEvidence::ALL {
                let wanted = match (answer, evidence) {
                    (_, EffectEvidence::Satisfied) => Decision::Verified,
                    (_, EffectEvidence::Unmet) => Decision::CompensateThis,
                    (_, EffectEvidence::Ambiguous) => Decision::Hold(HoldMark::AmbiguousEffect),
                    (Answer::Accepted, EffectEvidence::NoEffect) => {
                        Decision::Hold(HoldMark::AcceptedWithoutEffect)
                    }
                    (Answer::Cancelled, EffectEvidence::NoEffect) => Decision::Interrupt,
                    (Answer::Failed { retry_safe: true }, EffectEvidence::NoEffect) if nth < 3 => {
                        Decision::Retry
                    }
                    (Answer::Failed { .. }, EffectEvidence::NoEffect) => {
                        Decision::CompensateEarlier
                    }
                };
                assert_eq!(decide(answer, evidence, nth), wanted, "{answer:?} {evidence:?} {nth}");
            }
        }
    }
}

/// The order is unknown outcome, effect present, definite failure, cancelled, retry.
#[test]
fn wave_takes_its_most_severe_result() {
    let order = [
        Decision::Hold(HoldMark::AmbiguousEffect),
        Decision::Hold(HoldMark::AcceptedWithoutEffect),
        Decision::CompensateThis,
        Decision::CompensateEarlier,
        Decision::Interrupt,
        Decision::Retry,
        Decision::Verified,
    ];
    for n in 0..order.len() {
        let mut rest = order[n..].to_vec();
        assert_eq!(of_wave(rest.clone()), Some(order[n]));
        rest.reverse();
        assert_eq!(of_wave(rest), Some(order[n]));
    }
    assert_eq!(of_wave([]), None);
}

#[test]
fn only_transient_failures_are_retried() {
    for class in [FailureClass::Auth, FailureClass::Invalid, FailureClass::Fenced] {
        assert!(!is_retry_safe(class), "{class:?}");
    }
    for class in [FailureClass::Capacity, FailureClass::Unavailable, FailureClass::Workload] {
        assert!(is_retry_safe(class), "{class:?}");
    }
    assert_eq!(Answer::failed(FailureClass::Withdrawn), Answer::Cancelled);
}

fn updating(policy: &Policy) -> World {
    let mut world = World::new(web(1, 3, "v1", policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.log.clear();
    world.reshape(web(2, 3, "v2", policy));
    world
}

/// The number of starts of the new revision that were sent for the slot `text`.
fn starts(world: &World, text: &str) -> usize {
    let of = |(at, ordinal, kind): &&(LogicalNodeId, AttemptOrdinal, ActionKind)| {
        at.to_string() == text && ordinal.get() > 1 && *kind == CommandKind::StartBootstrap
    };
    world.log.iter().filter(of).count()
}

fn failing(world: &World) -> Option<String> {
    let failing = world.state.rollout(&group("web"))?.failing.as_ref()?;
    Some(format!("{}: {}", failing.slot, failing.why))
}

/// Fails every start of the new revision with `class`, without an effect.
fn refused(world: &mut World, class: FailureClass) {
    for _ in 0..200 {
        run(world, 1, |ordinal, kind| {
            let new = ordinal > 1 && kind == CommandKind::StartBootstrap;
            if new { Fate::Refuse(class) } else { Fate::Succeed }
        });
        if world.reverts > 0 {
            return;
        }
    }
}

/// A transient failure gets three tries and a permanent one gets one. No other node is started.
#[test]
fn update_rolls_back_when_its_tries_are_used_up() {
    for (class, tries) in [(FailureClass::Workload, 3), (FailureClass::Invalid, 1)] {
        let mut world = updating(&policy(1, 0));
        refused(&mut world, class);
        assert_eq!((world.reverts, starts(&world, "web-0")), (1, tries), "{class:?}");
        assert_eq!(starts(&world, "web-1") + starts(&world, "web-2"), 0, "a further wave began");
        run(&mut world, 60, |_, _| Fate::Succeed);
        assert!(standing(&world.state, &world.shape).converged);
    }
}

#[test]
fn workload_that_exits_before_it_is_ready_rolls_back_at_once() {
    let mut world = updating(&policy(1, 0));
    let running = |world: &World| {
        let second = world.state.record(&slot("web-0"))?.side(AttemptSide::Second)?;
        Some((second.attempt, second.stage.workload()?.clone()))
    };
    for _ in 0..20 {
        if running(&world).is_none() {
            run(&mut world, 1, |_, _| Fate::Succeed);
        }
    }
    let (attempt, workload) = running(&world).expect("a candidate runs");
    let (status, tail) = (ExitStatus::Code(1), Redacted::new("no such option"));
    let fact = Fact::Exited { slot: slot("web-0"), attempt, workload, status, tail };
    let _verdict = world.state.fold(fact, world.now);
    let why = failing(&world).expect("the update is failing");
    assert!(why.contains("web-0: the workload exited with status 1"), "{why}");
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert_eq!((world.reverts, starts(&world, "web-0")), (1, 1));
    assert!(standing(&world.state, &world.shape).converged);
}

/// An expired deadline does not wait for the inspection.
#[test]
fn rollback_waits_for_ambiguous_steps_to_be_inspected() {
    let mut world = updating(&policy(2, 0));
    for _ in 0..20 {
        let _plan = world.pass();
        let starts = |flight: &Flight| {
            flight.attempt.ordinal.get() > 1 && flight.action.kind() == CommandKind::StartBootstrap
        };
        while let Some(at) = world.flights.iter().position(|flight| !starts(flight)) {
            world.deliver(at, Fate::Succeed);
        }
        world.advance(Millis::from_secs(1));
    }
    assert_eq!(world.flights.len(), 2, "both candidates' starts are in flight");
    let rollout = world.state.rollout(&group("web")).expect("an update").clone();
    let _doubted = world.state.fold(Fact::Resumed, world.now);
    let why = Failing { slot: slot("web-0"), why: Redacted::new("gone") };
    let failing = (group("web"), Rollout { failing: Some(why), ..rollout });
    let state = world.state.clone().with_rollouts([failing], world.now);
    let reverts = |state: &ClusterState, now| {
        let plan = reconcile(state, &world.shape, now);
        let is = |(_, change): &(_, RolloutChange)| matches!(change, RolloutChange::Revert { .. });
        plan.rollouts.iter().any(is)
    };
    assert!(!reverts(&state, world.now));
    assert!(reverts(&state, world.now.after(Millis::from_secs(7_200))), "time ran out");
    let mut seen = state;
    for index in 0..2 {
        let at = slot(&format!("web-{index}"));
        let attempt =
            of(&seen, &at.to_string()).side(AttemptSide::Second).expect("a candidate").attempt;
        let look = world.inspection(attempt.uuid);
        let fact = Fact::Looked { slot: at, attempt, look, visibility: Millis::ZERO, idle: None };
        let _verdict = seen.fold(fact, world.now);
    }
    assert!(reverts(&seen, world.now), "the ambiguity is resolved");
}

/// This covers the `hold` policy and an update without a rollback target.
#[test]
fn no_failure_is_recorded_when_there_will_be_no_rollback() {
    let mut world = updating(&with(|update| update.on_failure = OnFailure::Hold));
    run(&mut world, 10, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    assert_eq!(failing(&world), None);
    let mut world = World::new(web(1, 2, "v1", &policy(0, 1)), T0);
    run(&mut world, 3, |_, kind| refuse(kind == CommandKind::StartBootstrap));
    world.reshape(web(2, 2, "v2", &policy(0, 1)));
    run(&mut world, 30, |_, kind| refuse(kind == CommandKind::StartBootstrap));
    assert_eq!((failing(&world), world.reverts), (None, 0));
}

/// No node of the failed revision is created again.
#[test]
fn failed_rollback_has_its_own_hold_code() {
    let mut world = updating(&policy(0, 1));
    run(&mut world, 300, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    let hold = world.state.group(&group("web")).and_then(|g| g.hold().cloned()).expect("a hold");
    assert_eq!((hold.code, world.reverts), (HoldCode::RestoredHealthFailed, 1));
}

fn shape(generation: u64, groups: &[(&str, u32, &str)]) -> ClusterShape {
    let groups = groups.iter().map(|(name, count, image)| {
        RunNodeGroupSpec::new(group(name), *count, node_spec(image), Policy::default())
    });
    let name = "demo".parse().expect("a run name");
    ClusterShape::new(name, RUN, Generation::new(generation), groups).expect("a shape")
}

#[test]
fn compensation_restores_the_previous_group() {
    let before = shape(1, &[("db", 1, "v1"), ("web", 2, "v1")]);
    let after = shape(2, &[("api", 1, "v1"), ("web", 5, "v2")]);
    let state = World::new(before.clone(), T0).state;
    for name in ["api", "db", "web"] {
        let name = group(name);
        let kept = Compensation::of(&name, &before, &state);
        let text = serde_json::to_string(&kept).expect("JSON");
        let read: Compensation = serde_json::from_str(&text).expect("it deserializes");
        let back = read.restored(&name, &after).expect("a shape");
        assert_eq!(back.generation, Generation::new(3));
        let (back, before) = (back.group(&name), before.group(&name));
        assert_eq!(back.map(AsRef::as_ref), before.map(AsRef::as_ref), "{name}");
    }
}

#[test]
fn rollback_skips_a_half_finished_revision() {
    let mut world = updating(&policy(0, 1));
    run(&mut world, 4, |_, _| Fate::Succeed);
    let kept = Compensation::of(&group("web"), &world.shape, &world.state);
    let first = web(1, 3, "v1", &policy(0, 1));
    let first = first.group(&group("web")).expect("a group").revision;
    assert_eq!(kept.before.map(|before| before.revision), Some(first));
}

#[test]
fn mismatched_inverse_is_detected() {
    let action = ActionKind::from(CommandKind::CreateLease);
    let written = |inverse| [WrittenStep { step: StepId::new(7), action, inverse }];
    assert_eq!(audit(written(Some(CommandKind::DestroyLease))), Ok(()));
    for wrong in [None, Some(CommandKind::CreateLease)] {
        let found = audit(written(wrong)).expect_err("another inverse");
        let was = wrong.map_or("none", CommandKind::as_str);
        let expected = format!(
            "the journal gives the inverse of step 7 as {was}, but it should be DestroyLease"
        );
        assert_eq!(found.to_string(), expected);
    }
}

/// The first such slot is named.
#[test]
fn only_a_new_node_that_never_served_triggers_a_rollback() {
    let policy = Policy { update: policy(0, 1).update, ..probed(&[ProbeKind::Readiness]) };
    let (old, new) = (web(1, 2, "v1", &policy), web(2, 2, "v2", &policy));
    let third = web(3, 2, "v3", &policy);
    let revision = |shape: &ClusterShape| shape.group(&group("web")).expect("a group").revision;
    let joined =
        |shape: &ClusterShape, text: &str| in_stage(shape, text, stage(StageName::HandedOff));
    let exits = |state: &mut ClusterState, text: &str| {
        let (attempt, workload) = (of(state, text).attempt, ProviderMetadata::default());
        let (status, tail) = (ExitStatus::Code(1), Redacted::default());
        let fact = Fact::Exited { slot: slot(text), attempt, workload, status, tail };
        assert_eq!(state.fold(fact, T0), Verdict::Applied);
    };
    for (shape, serves, turns) in [(&new, false, true), (&new, true, false), (&third, false, false)]
    {
        let prior = Prior {
            revision: revision(&old),
            spec: node_spec("v1").into(),
            probes: Probes::default(),
            hooks: Hooks::default(),
        };
        let (target, patience) = (revision(&new), Millis::from_secs(60));
        let change =
            RolloutChange::Begin { target, prior: Some(Box::new(prior)), reverts: false, patience };
        let mut state = builders::state(["web-0", "web-1"].map(|text| joined(shape, text)));
        let _begun = state.fold(Fact::Rollout { group: group("web"), change }, T0);
        for _ in 0..if serves { 2 } else { 0 } {
            let passed = ProbeAnswer::Passed;
            let _counted = answer(&mut state, "web-0", ProbeKind::Readiness, passed, T0);
        }
        exits(&mut state, "web-0");
        let failing = |state: &ClusterState| {
            let rollout = state.rollout(&group("web")).expect("an update");
            rollout.failing.as_ref().map(|failing| failing.slot.clone())
        };
        assert_eq!(failing(&state), turns.then(|| slot("web-0")), "serves: {serves}");
        exits(&mut state, "web-1");
        let first = if turns { Some("web-0") } else { (shape == &new).then_some("web-1") };
        assert_eq!(failing(&state), first.map(slot), "serves: {serves}");
    }
}

#[test]
fn rollback_restores_probes_only_across_revisions() {
    let (name, then, now) = (group("web"), probed(&[ProbeKind::Liveness]), Policy::default());
    let back = Compensation::of(&name, &web(1, 2, "v1", &then), &ClusterState::default());
    for (image, kept) in [("v1", &now), ("v2", &then)] {
        let restored = back.restored(&name, &web(2, 3, image, &now)).expect("a shape");
        assert_eq!(restored.group(&name).expect("the group").policy.probes, kept.probes, "{image}");
    }
}
