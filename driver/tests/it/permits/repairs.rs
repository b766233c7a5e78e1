//! Effect permits: slow providers and scale-ups do not delay a repair.

use driver::StartMode;
use reconciler_core::effect::CommandKind::{CreateLease, StartBootstrap};

use crate::{stand::Stand, world::Act};

/// Kills a node of a working provider while creations hang at `slow` other providers.
fn repairs_beside_slow_providers(slow: usize, parallelism: u32) {
    let mut stand = Stand::new(100);
    stand.grounds = ["a", "b", "c", "d", "e"][..slow].iter().copied().chain(["z"]).collect();
    stand.parallelism = parallelism;
    let counts = |count| -> Vec<_> {
        stand.grounds.iter().map(|name| (*name, if *name == "z" { 1 } else { count })).collect()
    };
    let run = stand.up(&counts(0));
    for (group, index) in
        stand.grounds[..slow].iter().flat_map(|name| (0..8).map(move |n| (name, n)))
    {
        stand.world.script(CreateLease, Some(&format!("{group}-{index}")), 1, Act::Block);
    }
    run.edit(&stand.declare(&counts(8)));
    let limit = parallelism as usize;
    let taken = if slow < limit { limit - 1 } else { limit };
    stand.world.until("the slow ones have their permits", |land| land.busy.len() >= taken);
    stand.world.exit("z-0", 1);
    stand.world.until("it is started again", |land| land.of(StartBootstrap, "z-0").len() == 2);
    stand.world.heal();
    run.converged();
    assert!(stand.world.with(|land| land.busiest) <= taken + 1);
    run.stop();
    stand.world.lawful();
}

#[test]
fn two_slow_providers_leave_a_permit_for_a_repair() {
    repairs_beside_slow_providers(2, 8);
}

#[test]
fn more_slow_providers_than_permits_do_not_block_a_repair() {
    repairs_beside_slow_providers(5, 2);
}

#[test]
fn a_repair_goes_before_a_waiting_scale_up() {
    let mut stand = Stand::new(30);
    stand.parallelism = 1;
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("aa", 0), ("zz", 1)]));
    run.until("it is stable", |view| {
        view.nodes.iter().any(|node| node.stage.as_str() == "dormant")
    });
    stand.world.script(CreateLease, Some("aa-0"), 1, Act::Block);
    run.edit(&stand.declare(&[("aa", 20), ("zz", 1)]));
    stand.world.until("the only permit is taken", |land| land.busy.len() == 1);
    stand.world.exit("zz-0", 1);
    run.until("the failure is known", |view| view.ready == 0);
    let before = stand.world.with(|land| land.calls.len());
    stand.world.heal();
    run.converged();
    let calls = stand.world.with(|land| land.calls[before..].to_vec());
    let until_start = calls.iter().take_while(|call| call.kind != StartBootstrap);
    let slots: Vec<_> = until_start.map(|call| call.slot.to_string()).collect();
    assert!(slots.len() > 1 && slots.iter().all(|slot| slot == "zz-0"), "{slots:?}");
    run.stop();
    stand.world.lawful();
}
