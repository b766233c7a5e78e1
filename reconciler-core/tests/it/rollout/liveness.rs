//! Liveness is a gate of every update, with a candidate or without (R172, C9, C10).

use reconciler_core::{
    desired::{Policy, ProbeKind, UpdateMode},
    fold::Fact,
    hold::HoldCode,
    observed::ProbeAnswer,
    plan::Scope,
    reconcile::standing,
};

use super::{
    budget::{policy, web, with},
    outcomes::run,
};
use crate::{
    plan::steps::plan_of,
    probes::results::{failed, probed, unknown},
    properties::invariants::records,
    support::{
        builders::{T0, group, node_spec, slot},
        world::{Fate, World},
    },
};

/// In place, beside, and all at once.
pub(crate) fn ways() -> [Policy; 3] {
    [policy(0, 1), policy(1, 0), with(|update| update.mode = UpdateMode::Recreate)]
}

/// Two nodes of `v1` that are stable.
pub(crate) fn up(policy: &Policy) -> World {
    let mut world = World::new(web(1, 2, "v1", policy), T0);
    run(&mut world, 40, |_, _| Fate::Succeed);
    assert!(serves(&world, "v1"));
    world.log.clear();
    world
}

/// True if the run has converged at `image`.
pub(crate) fn serves(world: &World, image: &str) -> bool {
    let all = records(&world.state).iter().all(|record| *record.spec == node_spec(image));
    all && standing(&world.state, &world.shape).converged
}

fn asked(policy: &Policy) -> Policy {
    Policy { probes: probed(&[ProbeKind::Liveness]).probes, ..policy.clone() }
}

fn held(world: &World) -> Option<HoldCode> {
    world.state.group(&group("web"))?.hold().map(|hold| hold.code)
}

/// So many seconds in which every node that is ready gives `answer`.
fn live(world: &mut World, seconds: usize, answer: &ProbeAnswer) {
    for _ in 0..seconds {
        run(world, 1, |_, _| Fate::Succeed);
        let all = records(&world.state);
        for one in all.iter().flat_map(|record| record.attempts()).filter(|one| one.is_ready()) {
            for (kind, probe, _) in one.probes() {
                let (slot, probe, answer) = (one.slot.clone(), probe.clone(), answer.clone());
                let (attempt, session) = (one.attempt, one.stage.session().expect("a session"));
                let fact = Fact::Probed { slot, attempt, session, kind, probe, answer };
                let _counted = world.state.fold(fact, world.now);
            }
        }
    }
}

#[test]
fn an_update_neither_goes_on_nor_ends_before_liveness_passed() {
    for way in ways() {
        let mut world = up(&way);
        world.reshape(web(2, 2, "v2", &asked(&way)));
        assert_eq!(plan_of(&world.state, &world.shape, Scope::All, world.now).blocked, []);
        live(&mut world, 60, &unknown());
        let second = world.log.iter().any(|(at, ..)| *at == slot("web-1"));
        assert_eq!(second, way.update.mode == UpdateMode::Recreate);
        assert!(!standing(&world.state, &world.shape).converged);
        live(&mut world, 60, &ProbeAnswer::Passed);
        assert!(serves(&world, "v2") && world.state.rollouts().next().is_none());
    }
}

/// At once where the probe fails, and at the deadline where it says nothing.
#[test]
fn a_revision_that_never_passes_liveness_is_taken_back() {
    for way in ways() {
        for (answer, seconds) in [(failed(), 60), (unknown(), 400)] {
            let mut world = up(&way);
            world.reshape(web(2, 2, "v2", &asked(&way)));
            live(&mut world, seconds, &answer);
            assert_eq!((world.reverts, held(&world)), (1, None), "{answer:?} {way:?}");
            assert!(serves(&world, "v1"));
        }
    }
}

#[test]
fn a_node_that_had_passed_liveness_does_not_fail_its_update() {
    let way = asked(&policy(0, 1));
    let mut world = up(&policy(0, 1));
    world.reshape(web(2, 2, "v2", &way));
    live(&mut world, 60, &unknown());
    live(&mut world, 2, &ProbeAnswer::Passed);
    live(&mut world, 3, &failed());
    live(&mut world, 60, &ProbeAnswer::Passed);
    assert!(serves(&world, "v2"));
    assert_eq!(records(&world.state)[0].revived.len(), 1);
}

#[test]
fn a_probe_holds_its_group_only_while_it_is_declared() {
    let plain = policy(0, 1);
    for image in ["v1", "v2"] {
        let mut world = up(&asked(&plain));
        live(&mut world, 10, &failed());
        world.reshape(web(2, 2, image, &asked(&plain)));
        live(&mut world, 10, &failed());
        assert_eq!(held(&world), Some(HoldCode::MassUnhealthy));
        world.reshape(web(3, 2, image, &plain));
        assert_eq!(plan_of(&world.state, &world.shape, Scope::All, world.now).blocked, []);
        live(&mut world, 60, &failed());
        assert!(serves(&world, image));
    }
}
