//! The rollback target of an update that begins while no node is ready.

use reconciler_core::{
    desired::{DesiredRunState, GroupKind, Policy, ProbeKind},
    effect::{CommandKind, ExitStatus},
    fold::{Fact, Verdict},
    id::RevisionDigest,
    observed::{ClusterState, ProviderMetadata, StageName},
    reconcile::reconcile,
    redact::Redacted,
    time::Timestamp,
};

use super::{
    budget::{policy, web},
    outcomes::{refuse, run},
};
use crate::{
    probes::results::probed,
    support::{
        builders::{T0, group, in_stage, node_spec, powered, slot, stage, state},
        trace::{
            Input::{ListEnded, Shape, Tick},
            apply, begin,
        },
        world::{Fate, World},
    },
};

fn run_for(world: &mut World, seconds: usize) {
    run(world, seconds, |_, _| Fate::Succeed);
}

fn kill(state: &mut ClusterState, now: Timestamp) {
    let (slot, status, tail) = (slot("web-0"), ExitStatus::Signal(9), Redacted::default());
    let attempt = state.record(&slot).expect("a record").attempt;
    let exited =
        Fact::Exited { slot, attempt, workload: ProviderMetadata::default(), status, tail };
    assert_eq!(state.fold(exited, now), Verdict::Applied);
}

fn revision(image: &str) -> RevisionDigest {
    node_spec(image).revision()
}

fn prior(state: &ClusterState) -> Option<RevisionDigest> {
    state.rollout(&group("web")).expect("an update").prior.as_ref().map(|prior| prior.revision)
}

/// It counts as having served at every step of the repair. The next revision does not inherit that.
#[test]
fn revision_under_repair_is_a_rollback_target() {
    for seconds in 0..10 {
        let shape = web(1, 1, "v1", &policy(0, 1));
        let mut world = World::new(shape.clone(), T0);
        world.state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
        kill(&mut world.state, T0);
        world.reshape(powered(&shape, "web", DesiredRunState::restarted));
        run_for(&mut world, seconds);
        world.reshape(web(3, 1, "v2", &policy(0, 1)));
        for _ in 0..40 {
            run(&mut world, 1, |_, kind| refuse(kind == CommandKind::StartBootstrap));
            let seen = world.state.group(&group("web")).expect("the group");
            assert_eq!(seen.serving_beside(revision("v1")), None);
        }
        assert_eq!(world.reverts, 1, "{seconds}");
    }
}

#[test]
fn service_that_fails_before_verification_has_not_served() {
    let job = Policy { kind: GroupKind::Job, ..Policy::default() };
    for (policy, name, served) in [
        (Policy::default(), StageName::BootstrapRunning, false),
        (Policy::default(), StageName::HandedOff, true),
        (probed(&[ProbeKind::Liveness]), StageName::HandedOff, false),
        (probed(&[ProbeKind::Readiness]), StageName::HandedOff, false),
        (probed(&[ProbeKind::Readiness]), StageName::Dormant, true),
        (job, StageName::HandedOff, false),
    ] {
        let mut state = state([in_stage(&web(1, 1, "v1", &policy), "web-0", stage(name))]);
        kill(&mut state, T0);
        let found = state.group(&group("web")).expect("the group").serving_beside(revision("v2"));
        assert_eq!(found.is_some(), served, "{name:?} {policy:?}");
    }
}

/// Declares `image`, folds the resulting update changes, and returns their number.
fn declare(state: &mut ClusterState, image: &str) -> usize {
    let changes = reconcile(state, &web(2, 2, image, &policy(0, 1)), T0).rollouts;
    for (group, change) in changes.clone() {
        assert_eq!(state.fold(Fact::Rollout { group, change }, T0), Verdict::Applied);
    }
    changes.len()
}

/// The update of `before`, with two nodes of these images in one stage.
fn under(before: &ClusterState, images: [&str; 2], name: StageName) -> ClusterState {
    let node = |(image, slot)| in_stage(&web(1, 2, image, &policy(0, 1)), slot, stage(name));
    let updates = before.rollouts().map(|(group, update)| (group.clone(), update.clone()));
    state(images.into_iter().zip(["web-0", "web-1"]).map(node)).with_rollouts(updates, T0)
}

#[test]
fn old_nodes_that_become_ready_provide_a_rollback_target() {
    let mut rising = under(&state([]), ["v1", "v1"], StageName::BootstrapRunning);
    assert_eq!((declare(&mut rising, "v2"), prior(&rising)), (1, None));
    let mut ready = under(&rising, ["v1", "v1"], StageName::HandedOff);
    assert_eq!((declare(&mut ready, "v2"), prior(&ready)), (1, Some(revision("v1"))));
    assert_eq!(declare(&mut ready, "v2"), 0);
}

#[test]
fn revision_being_rolled_back_is_never_a_rollback_target() {
    let mut old = under(&state([]), ["v1", "v1"], StageName::Dormant);
    declare(&mut old, "v2");
    let mut mixed = under(&old, ["v2", "v1"], StageName::Dormant);
    for (image, back) in [("v1", None), ("v3", Some(revision("v1")))] {
        assert_eq!([declare(&mut mixed, image), declare(&mut mixed, image)], [1, 0]);
        assert_eq!(prior(&mixed), back);
    }
}

#[test]
fn rollback_target_is_found_in_an_otherwise_idle_group() {
    let mut world = begin();
    let inputs = [
        (1, Shape(2, 0, true, 4)),
        (2, Tick(1)),
        (5, ListEnded(2)),
        (2, Tick(2_000)),
        (0, Shape(1, 0, false, 0)),
        (2, Tick(1)),
    ];
    for (seconds, input) in &inputs {
        run(&mut world, *seconds, |_, _| Fate::Succeed);
        apply(&mut world, input);
    }
    let update = world.state.rollout(&group("big"));
    assert!(update.is_some_and(|update| update.prior.is_some()));
}
