//! Paused and stalled updates. Repairs, stops and restarts continue at each node's current
//! revision.

use proptest::{prelude::*, test_runner::Config};
use reconciler_core::{
    desired::{OnFailure, Policy, UpdateMode},
    effect::{ActionKind, CommandKind, ExitStatus},
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    id::RevisionDigest,
    observed::{Freeze, NodeStage},
    plan::{Change, ChangeKind, Scope},
    reconcile::{Rule, reconcile, standing},
    redact::Redacted,
    time::Millis,
};

use super::{
    budget::{policy, rule, web, with},
    outcomes::{refuse, run},
};
use crate::{
    plan::steps::plan_of,
    support::{
        builders::{T0, group, of, powered, slot},
        world::{Fate, World},
    },
};

/// Three nodes in a paused update. In a rolling update the first has the new revision. With
/// recreate, all were being deleted.
fn paused(policy: &Policy) -> World {
    let mut world = World::new(web(1, 3, "v1", policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 3, "v2", policy));
    let begun = if policy.update.mode == UpdateMode::Recreate { 2 } else { 12 };
    run(&mut world, begun, |_, _| Fate::Succeed);
    pause(&mut world, true);
    run(&mut world, 40, |_, _| Fate::Succeed);
    assert_eq!(world.state.freeze(&group("web"), wanted(&world)), Some(Freeze::Paused));
    world
}

/// Three nodes in an update that is held because the first cannot start the new revision.
fn stalled() -> World {
    let policy = with(|update| update.on_failure = OnFailure::Hold);
    let mut world = World::new(web(1, 3, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 3, "v2", &policy));
    run(&mut world, 100, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    let hold = world.state.group(&group("web")).and_then(|g| g.hold().cloned()).expect("a hold");
    assert_eq!(hold.code, HoldCode::UpdateStalled);
    world
}

fn pause(world: &mut World, paused: bool) {
    let fact = Fact::Paused(group("web"), paused);
    assert_eq!(world.state.fold(fact, world.now), Verdict::Applied);
}

fn wanted(world: &World) -> RevisionDigest {
    world.shape.group(&group("web")).expect("a group").revision
}

fn revision(world: &World, text: &str) -> RevisionDigest {
    of(&world.state, text).revision
}

fn ready(world: &World) -> u32 {
    world.state.group(&group("web")).map_or(0, |group| group.ready())
}

/// Makes the workload of a slot exit unexpectedly.
fn lose(world: &mut World, text: &str) {
    let record = of(&world.state, text);
    let Some(workload) = record.stage.workload().cloned() else { return };
    let (slot, attempt) = (record.slot.clone(), record.attempt);
    let (status, tail) = (ExitStatus::Code(1), Redacted::default());
    let fact = Fact::Exited { slot, attempt, workload, status, tail };
    let _verdict = world.state.fold(fact, world.now);
}

fn only(changes: &[Change], text: &str) -> Option<(ChangeKind, &'static str)> {
    changes.iter().find(|change| change.slot == slot(text)).map(|change| (change.kind, change.why))
}

#[test]
fn restart_in_a_pause_keeps_lease_and_revision() {
    let mut world = paused(&policy(0, 1));
    let (first, before) = (revision(&world, "web-2"), of(&world.state, "web-2").attempt);
    assert_ne!(first, wanted(&world));
    let shape = powered(&world.shape, "web", |power| power.restarted_slot(2));
    let plan = plan_of(&world.state, &shape, Scope::All, world.now);
    let (kind, why) = only(&plan.changes, "web-2").expect("a change");
    assert_eq!(kind, ChangeKind::Restart);
    assert!(why.contains("at its old revision"), "{why}");
    let blocked: Vec<_> = plan.blocked.iter().map(|(at, _)| at.to_string()).collect();
    assert_eq!(blocked, ["web-1"], "a restarting node is not blocked");
    assert!(plan.steps.iter().all(|step| step.attempt == before && step.revision == first));
    world.reshape(shape);
    run(&mut world, 20, |_, _| Fate::Succeed);
    let after = of(&world.state, "web-2");
    assert_eq!((after.attempt, after.revision, after.is_ready()), (before, first, true));
    assert_eq!(after.round, 1, "the node restarted");
    pause(&mut world, false);
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn node_lost_in_a_pause_is_repaired_at_its_old_revision() {
    for mode in [UpdateMode::Rolling, UpdateMode::Recreate] {
        let mut world = paused(&with(|update| update.mode = mode));
        let before: Vec<_> =
            ["web-0", "web-1", "web-2"].map(|slot| revision(&world, slot)).to_vec();
        assert!(before.iter().any(|one| *one != wanted(&world)), "{mode:?}");
        for slot in ["web-0", "web-1", "web-2"] {
            lose(&mut world, slot);
        }
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        assert!(plan.changes.iter().all(|c| c.kind == ChangeKind::Repair), "{:?}", plan.changes);
        assert!(plan.impacts.is_empty(), "{:?}", plan.impacts);
        run(&mut world, 60, |_, _| Fate::Succeed);
        let after = ["web-0", "web-1", "web-2"].map(|slot| revision(&world, slot)).to_vec();
        assert_eq!((before, ready(&world)), (after, 3), "{mode:?}");
    }
}

#[test]
fn node_stopped_in_a_pause_is_replaced_on_resume() {
    let mut world = paused(&policy(0, 1));
    let before = of(&world.state, "web-2").attempt;
    world.reshape(powered(&world.shape, "web", |power| power.switched_slot(2, true, 3)));
    run(&mut world, 20, |_, _| Fate::Succeed);
    let record = of(&world.state, "web-2");
    assert_eq!(record.attempt, before);
    assert!(matches!(record.stage, NodeStage::EndpointKnown { .. }), "{:?}", record.stage);
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert_eq!(rule(&plan, "web-2"), Rule::Off);
}

#[test]
fn no_candidate_starts_in_a_pause() {
    let policy = policy(1, 0);
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 2, "v2", &policy));
    run(&mut world, 3, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    assert!(of(&world.state, "web-0").second.is_some());
    pause(&mut world, true);
    let sent = world.log.len();
    run(&mut world, 60, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    let creates = |(_, _, kind): &&(_, _, ActionKind)| *kind == CommandKind::CreateLease;
    assert_eq!(world.log.iter().skip(sent).filter(creates).count(), 0, "{:?}", world.log);
    assert_eq!(ready(&world), 2);
    pause(&mut world, false);
    run(&mut world, 90, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn plan_of_a_frozen_update_replaces_nothing() {
    for world in [paused(&policy(0, 1)), stalled()] {
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        assert!(plan.impacts.is_empty(), "{:?}", plan.impacts);
        assert!(plan.steps.is_empty(), "{:?}", plan.steps);
        let replaced = plan.changes.iter().filter(|change| change.kind == ChangeKind::Replace);
        assert_eq!(replaced.count(), 0, "{:?}", plan.changes);
        assert!(plan.blocked.iter().any(|(at, _)| *at == slot("web-2")), "{:?}", plan.blocked);
    }
}

#[test]
fn stalled_update_blocks_only_its_own_revision() {
    let mut world = stalled();
    let first = revision(&world, "web-1");
    let begun = of(&world.state, "web-0").attempt.ordinal;
    world.reshape(powered(&world.shape, "web", |power| power.restarted_slot(1)));
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!((of(&world.state, "web-1").round, ready(&world)), (1, 2), "the node restarted");
    world.reshape(powered(&world.shape, "web", |power| power.switched_slot(1, true, 3)));
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert!(matches!(of(&world.state, "web-1").stage, NodeStage::EndpointKnown { .. }));
    lose(&mut world, "web-2");
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(
        (ready(&world), revision(&world, "web-2")),
        (1, first),
        "the node is repaired at its old revision"
    );
    assert_eq!(
        of(&world.state, "web-0").attempt.ordinal,
        begun,
        "no attempt of the stalled revision starts"
    );

    let fewer = world.shape.with_counts(&[(group("web"), 2)].into()).expect("fewer nodes");
    world.reshape(fewer);
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(world.state.group(&group("web")).map(|group| group.len()), Some(2));
}

#[test]
fn scale_up_waits_for_the_release_of_a_stalled_update() {
    let mut world = stalled();
    let sent = world.log.len();
    let more = world.shape.with_counts(&[(group("web"), 4)].into()).expect("more nodes");
    world.reshape(more);
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(world.log.len(), sent, "{:?}", world.log.get(sent..));
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert_eq!(rule(&plan, "web-3"), Rule::GroupHeld(HoldCode::UpdateStalled));
    let release = [Fact::ReleasedGroup(group("web")), Fact::ReleasedSlot(slot("web-0"))];
    for fact in release {
        assert_eq!(world.state.fold(fact, world.now), Verdict::Applied);
    }
    run(&mut world, 120, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn no_candidate_is_promoted_in_a_stalled_update() {
    let policy = with(|update| {
        update.max_surge = reconciler_core::desired::Amount::Nodes(1);
        update.max_unavailable = reconciler_core::desired::Amount::Nodes(0);
        update.on_failure = OnFailure::Hold;
        update.observation = Millis::from_secs(90);
        update.progress_deadline = Millis::from_secs(60);
    });
    let mut world = World::new(web(1, 1, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 1, "v2", &policy));
    run(&mut world, 200, |_, _| Fate::Succeed);
    assert_eq!(of(&world.state, "web-0").attempt.ordinal.get(), 1);
    assert_eq!(world.state.fold(Fact::ReleasedGroup(group("web")), world.now), Verdict::Applied);
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(of(&world.state, "web-0").attempt.ordinal.get(), 2);
}

proptest! {
    #![proptest_config(Config { cases: 48, failure_persistence: None, ..Config::default() })]

    #[test]
    fn no_slot_changes_revision_in_a_pause(
        recreate in any::<bool>(),
        events in prop::collection::vec((0_u32..3, 0_u8..4, 1_usize..6), 1..12),
    ) {
        let mode = if recreate { UpdateMode::Recreate } else { UpdateMode::Rolling };
        let mut world = paused(&with(|update| update.mode = mode));
        let names = ["web-0", "web-1", "web-2"];
        let before = names.map(|name| revision(&world, name));
        for (index, what, rounds) in events {
            let next = |off| powered(&world.shape, "web", |power| power.switched_slot(index, off, 3));
            match what {
                0 => lose(&mut world, names[index as usize]),
                1 => world.reshape(powered(&world.shape, "web", |power| power.restarted_slot(index))),
                2 => world.reshape(next(true)),
                _ => world.reshape(next(false)),
            }
            for _ in 0..rounds {
                let plan = reconcile(&world.state, &world.shape, world.now);
                let target = wanted(&world);
                let begins = plan.transitions.iter().filter_map(|(slot, transition)| {
                    if let Transition::Restart(spec) = transition {
                        return Some((slot.index, spec.revision));
                    }
                    matches!(transition, Transition::Candidate(_)).then_some((slot.index, target))
                });
                for (at, revision) in begins {
                    prop_assert_eq!(revision, before[at as usize]);
                }
                run(&mut world, 1, |_, _| Fate::Succeed);
            }
        }
        prop_assert_eq!(names.map(|name| revision(&world, name)), before);
    }
}

#[test]
fn rollback_plan_continues_past_the_stall() {
    let mut world = stalled();
    world.now = world.now.after(Millis::from_secs(3_600));
    run(&mut world, 20, |_, _| Fate::Succeed);
    let back = web(3, 3, "v1", &with(|update| update.on_failure = OnFailure::Hold));
    let plan = plan_of(&world.state, &back, Scope::All, world.now);
    assert_eq!(plan.blocked, []);
    assert!(plan.steps.iter().any(|step| step.action == CommandKind::StartBootstrap));
}
