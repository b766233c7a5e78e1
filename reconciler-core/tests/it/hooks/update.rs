//! Hooks during updates. A completed hook prevents an automatic rollback, and each revision keeps
//! its own hooks.

use reconciler_core::{
    desired::{HookPoint, Policy},
    effect::ActionKind,
    fold::Fact,
    hold::HoldCode,
    observed::Hooked,
    reconcile::standing,
};

use super::steps::{ALL, POST_START, PRE_START, START};
use crate::{
    rollout::{
        budget::{policy, web},
        liveness::{serves, strategies, up},
        outcomes::{refuse, run},
    },
    support::{
        builders::{T0, group, slot},
        trace::hooks,
        world::{Fate, World},
    },
};

/// An update of two ready nodes, with the hooks of `trace::hooks(nth)`.
fn updating(nth: u64, surge: u32) -> World {
    let policy = Policy { hooks: hooks(nth), ..policy(surge, 1 - surge) };
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 30, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
    world.log.clear();
    world.reshape(web(2, 2, "v2", &policy));
    world
}

fn held(world: &World) -> Option<HoldCode> {
    world.state.group(&group("web"))?.hold().map(|hold| hold.code)
}

fn hooked(world: &World) -> Option<Hooked> {
    world.state.rollout(&group("web"))?.hooked.clone()
}

/// Refuses every start of the new revision.
fn refuse_new_starts(ordinal: u64, kind: ActionKind) -> Fate {
    refuse(ordinal > 1 && kind == START)
}

/// The group is held, and the hold names the hook.
#[test]
fn completed_hook_blocks_automatic_rollback() {
    let mut world = updating(1, 1);
    run(&mut world, 3_000, refuse_new_starts);
    assert_eq!((held(&world), world.reverts), (Some(HoldCode::IrreversibleHook), 0));
    let hold = world.state.group(&group("web")).and_then(|g| g.hold().cloned()).expect("a hold");
    for part in ["has failed", "pre-start hook of web-", "cannot be undone", "release"] {
        assert!(hold.text.as_str().contains(part), "{}", hold.text);
    }
    assert_eq!(hooked(&world).map(|hooked| hooked.point), Some(HookPoint::PreStart));
    // After a release the update continues.
    let _released = world.state.fold(Fact::ReleasedGroup(group("web")), world.now);
    for index in 0..2 {
        let slot = slot(&format!("web-{index}"));
        let _released = world.state.fold(Fact::ReleasedSlot(slot), world.now);
    }
    run(&mut world, 400, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
    assert_eq!((held(&world), hooked(&world)), (None, None));
}

#[test]
fn failed_hook_does_not_block_rollback() {
    let mut world = updating(1, 1);
    run(&mut world, 3_000, |ordinal, kind| refuse(ordinal > 1 && kind == PRE_START));
    assert_eq!((held(&world), world.reverts), (None, 1));
    run(&mut world, 200, |_, _| Fate::Succeed);
    let shape = world.shape.clone();
    assert!(standing(&world.state, &shape).converged);
    // An earlier hook that completed in the same attempt does block it.
    let mut world = updating(1, 1);
    run(&mut world, 3_000, |ordinal, kind| refuse(ordinal > 1 && kind == POST_START));
    assert_eq!((held(&world), world.reverts), (Some(HoldCode::IrreversibleHook), 0));
}

#[test]
fn stop_hook_of_a_replaced_node_blocks_rollback() {
    let mut world = updating(2, 0);
    run(&mut world, 3_000, refuse_new_starts);
    assert_eq!((held(&world), world.reverts), (Some(HoldCode::IrreversibleHook), 0));
    assert_eq!(hooked(&world).map(|hooked| hooked.point), Some(HookPoint::PreStop));
}

/// Hooks from before the update do not count.
#[test]
fn hooks_completed_during_an_update_are_journaled() {
    let mut world = updating(ALL, 1);
    let _plan = world.pass();
    assert_eq!(hooked(&world), None);
    while hooked(&world).is_none() {
        run(&mut world, 1, |_, _| Fate::Succeed);
    }
    world.restart();
    assert_eq!(hooked(&world).map(|hooked| hooked.point), Some(HookPoint::PreStart));
    run(&mut world, 3_000, refuse_new_starts);
    assert_eq!((held(&world), world.reverts), (Some(HoldCode::IrreversibleHook), 0));
}

#[test]
fn manual_rollback_is_allowed_after_a_completed_hook() {
    let mut world = updating(1, 1);
    run(&mut world, 3_000, refuse_new_starts);
    assert_eq!(held(&world), Some(HoldCode::IrreversibleHook));
    let policy = Policy { hooks: hooks(1), ..policy(1, 0) };
    world.reshape(web(3, 2, "v1", &policy));
    run(&mut world, 400, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
    assert_eq!(held(&world), None);
}

#[test]
fn rollback_drops_the_hooks_of_the_failed_revision() {
    for strategy in strategies() {
        let mut world = up(&strategy);
        world.reshape(web(2, 2, "v2", &Policy { hooks: hooks(1), ..strategy.clone() }));
        run(&mut world, 200, |_, kind| refuse(kind == PRE_START));
        assert!(serves(&world, "v1"), "{strategy:?}");
    }
}

/// An old revision's hook cannot be fixed any more, so it is tried and then skipped.
#[test]
fn replaced_nodes_run_their_own_stop_hooks_even_if_those_fail() {
    let pre_stop = ActionKind::Hook(HookPoint::PreStop);
    for strategy in strategies() {
        for (old, new, broken, tries) in [(0, 2, false, 0), (2, 0, false, 1), (2, 0, true, 3)] {
            let mut world = up(&Policy { hooks: hooks(old), ..strategy.clone() });
            world.reshape(web(2, 2, "v2", &Policy { hooks: hooks(new), ..strategy.clone() }));
            run(&mut world, 120, |_, kind| refuse(broken && kind == pre_stop));
            assert_eq!(world.log.iter().filter(|(.., kind)| *kind == pre_stop).count(), 2 * tries);
            assert!(serves(&world, "v2"));
        }
    }
}
