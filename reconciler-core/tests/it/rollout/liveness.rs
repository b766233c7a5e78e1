//! Every update waits for liveness, with or without surge.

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

/// Policies that update in place, with surge, and all at once.
pub(crate) fn strategies() -> [Policy; 3] {
    [policy(0, 1), policy(1, 0), with(|update| update.mode = UpdateMode::Recreate)]
}

/// Two stable nodes of `v1`.
pub(crate) fn up(policy: &Policy) -> World {
    let mut world = World::new(web(1, 2, "v1", policy), T0);
    run(&mut world, 40, |_, _| Fate::Succeed);
    assert!(serves(&world, "v1"));
    world.log.clear();
    world
}

/// Whether the run has converged at `image`.
pub(crate) fn serves(world: &World, image: &str) -> bool {
    let all = records(&world.state).iter().all(|record| *record.spec == node_spec(image));
    all && standing(&world.state, &world.shape).converged
}

fn with_liveness(policy: &Policy) -> Policy {
    Policy { probes: probed(&[ProbeKind::Liveness]).probes, ..policy.clone() }
}

fn held(world: &World) -> Option<HoldCode> {
    world.state.group(&group("web"))?.hold().map(|hold| hold.code)
}

/// Runs for `seconds`, with every ready node giving `answer`.
fn run_for(world: &mut World, seconds: usize, answer: &ProbeAnswer) {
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
fn update_waits_for_liveness() {
    for strategy in strategies() {
        let mut world = up(&strategy);
        world.reshape(web(2, 2, "v2", &with_liveness(&strategy)));
        assert_eq!(plan_of(&world.state, &world.shape, Scope::All, world.now).blocked, []);
        run_for(&mut world, 60, &unknown());
        let second = world.log.iter().any(|(at, ..)| *at == slot("web-1"));
        assert_eq!(second, strategy.update.mode == UpdateMode::Recreate);
        assert!(!standing(&world.state, &world.shape).converged);
        run_for(&mut world, 60, &ProbeAnswer::Passed);
        assert!(serves(&world, "v2") && world.state.rollouts().next().is_none());
    }
}

/// This happens at once if the probe fails, and at the deadline if it gives no verdict.
#[test]
fn revision_that_never_passes_liveness_is_rolled_back() {
    for strategy in strategies() {
        for (answer, seconds) in [(failed(), 60), (unknown(), 400)] {
            let mut world = up(&strategy);
            world.reshape(web(2, 2, "v2", &with_liveness(&strategy)));
            run_for(&mut world, seconds, &answer);
            assert_eq!((world.reverts, held(&world)), (1, None), "{answer:?} {strategy:?}");
            assert!(serves(&world, "v1"));
        }
    }
}

#[test]
fn liveness_failure_after_a_pass_does_not_fail_the_update() {
    let strategy = with_liveness(&policy(0, 1));
    let mut world = up(&policy(0, 1));
    world.reshape(web(2, 2, "v2", &strategy));
    run_for(&mut world, 60, &unknown());
    run_for(&mut world, 2, &ProbeAnswer::Passed);
    run_for(&mut world, 3, &failed());
    run_for(&mut world, 60, &ProbeAnswer::Passed);
    assert!(serves(&world, "v2"));
    assert_eq!(records(&world.state)[0].revived.len(), 1);
}

#[test]
fn probe_holds_its_group_only_while_declared() {
    let plain = policy(0, 1);
    for image in ["v1", "v2"] {
        let mut world = up(&with_liveness(&plain));
        run_for(&mut world, 10, &failed());
        world.reshape(web(2, 2, image, &with_liveness(&plain)));
        run_for(&mut world, 10, &failed());
        assert_eq!(held(&world), Some(HoldCode::MassUnhealthy));
        world.reshape(web(3, 2, image, &plain));
        assert_eq!(plan_of(&world.state, &world.shape, Scope::All, world.now).blocked, []);
        run_for(&mut world, 60, &failed());
        assert!(serves(&world, image));
    }
}
