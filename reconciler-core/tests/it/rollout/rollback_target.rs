//! Which revision an update goes back to, where none simply serves as it begins (R130, R171, C10).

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

fn live(world: &mut World, seconds: usize) {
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

/// R130, C10: a revision has served at every step of the repair of its last node; the next one does not inherit that.
#[test]
fn what_served_until_it_died_is_gone_back_to() {
    for seconds in 0..10 {
        let shape = web(1, 1, "v1", &policy(0, 1));
        let mut world = World::new(shape.clone(), T0);
        world.state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
        kill(&mut world.state, T0);
        world.reshape(powered(&shape, "web", DesiredRunState::anew));
        live(&mut world, seconds);
        world.reshape(web(3, 1, "v2", &policy(0, 1)));
        for _ in 0..40 {
            run(&mut world, 1, |_, kind| refuse(kind == CommandKind::StartBootstrap));
            let seen = world.state.group(&group("web")).expect("the group");
            assert_eq!(seen.serving_beside(revision("v1")), None);
        }
        assert_eq!(world.reverts, 1, "{seconds}");
    }
}

/// R130: only a service that was verified has served when it fails.
#[test]
fn what_dies_unverified_has_not_served() {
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

/// Folds what becomes of the update where `image` is declared; says how many changes that was.
fn declare(state: &mut ClusterState, image: &str) -> usize {
    let changes = reconcile(state, &web(2, 2, image, &policy(0, 1)), T0).rollouts;
    for (group, change) in changes.clone() {
        assert_eq!(state.fold(Fact::Rollout { group, change }, T0), Verdict::Applied);
    }
    changes.len()
}

/// The update of `before`, over two nodes of these images in one stage.
fn under(before: &ClusterState, images: [&str; 2], name: StageName) -> ClusterState {
    let node = |(image, slot)| in_stage(&web(1, 2, image, &policy(0, 1)), slot, stage(name));
    let updates = before.rollouts().map(|(group, update)| (group.clone(), update.clone()));
    state(images.into_iter().zip(["web-0", "web-1"]).map(node)).with_rollouts(updates, T0)
}

/// R171, C10: old nodes that become ready while their update waits give it a way back, once.
#[test]
fn what_comes_to_serve_under_an_update_is_gone_back_to() {
    let mut rising = under(&state([]), ["v1", "v1"], StageName::BootstrapRunning);
    assert_eq!((declare(&mut rising, "v2"), prior(&rising)), (1, None));
    let mut ready = under(&rising, ["v1", "v1"], StageName::HandedOff);
    assert_eq!((declare(&mut ready, "v2"), prior(&ready)), (1, Some(revision("v1"))));
    assert_eq!(declare(&mut ready, "v2"), 0);
}

/// C10: what a way back leaves is not gone back to, neither by it nor by an update that follows it half way.
#[test]
fn what_is_being_taken_back_is_no_way_back() {
    let mut old = under(&state([]), ["v1", "v1"], StageName::Dormant);
    declare(&mut old, "v2");
    let mut mixed = under(&old, ["v2", "v1"], StageName::Dormant);
    for (image, back) in [("v1", None), ("v3", Some(revision("v1")))] {
        assert_eq!([declare(&mut mixed, image), declare(&mut mixed, image)], [1, 0]);
        assert_eq!(prior(&mixed), back);
    }
}

/// R5, R172: an update that begins without a way back gains one although nothing else of its group moves.
#[test]
fn a_way_back_is_found_in_a_group_that_stands_still() {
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
