//! Effect permits: slow providers and scale-ups do not delay a repair.

use driver::StartMode;
use reconciler_core::effect::CommandKind::{CreateLease, StartBootstrap};

use crate::support::{test_env::TestEnv, world::Fault};

/// Kills a node of a working provider while creations hang at `slow` other providers.
fn repairs_beside_slow_providers(slow: usize, parallelism: u32) {
    let mut env = TestEnv::new(100);
    env.provider_names = ["a", "b", "c", "d", "e"][..slow].iter().copied().chain(["z"]).collect();
    env.parallelism = parallelism;
    let counts = |count| -> Vec<_> {
        env.provider_names
            .iter()
            .map(|name| (*name, if *name == "z" { 1 } else { count }))
            .collect()
    };
    let run = env.up(&counts(0));
    for (group, index) in
        env.provider_names[..slow].iter().flat_map(|name| (0..8).map(move |n| (name, n)))
    {
        env.world.script(CreateLease, Some(&format!("{group}-{index}")), 1, Fault::Block);
    }
    run.edit(&env.declare(&counts(8)));
    let limit = parallelism as usize;
    let taken = if slow < limit { limit - 1 } else { limit };
    env.world.until("the slow ones have their permits", |state| state.busy.len() >= taken);
    env.world.exit("z-0", 1);
    env.world
        .until("it is started again", |state| state.calls_for(StartBootstrap, "z-0").len() == 2);
    env.world.clear_faults();
    run.converged();
    assert!(env.world.with(|state| state.busiest) <= taken + 1);
    run.stop();
    env.world.assert_invariants();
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
fn repair_runs_before_a_queued_scale_up() {
    let mut env = TestEnv::new(30);
    env.parallelism = 1;
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("aa", 0), ("zz", 1)]));
    run.until("it is stable", |view| {
        view.nodes.iter().any(|node| node.stage.as_str() == "dormant")
    });
    env.world.script(CreateLease, Some("aa-0"), 1, Fault::Block);
    run.edit(&env.declare(&[("aa", 20), ("zz", 1)]));
    env.world.until("the only permit is taken", |state| state.busy.len() == 1);
    env.world.exit("zz-0", 1);
    run.until("the failure is known", |view| view.ready == 0);
    let before = env.world.with(|state| state.calls.len());
    env.world.clear_faults();
    run.converged();
    let calls = env.world.with(|state| state.calls[before..].to_vec());
    let until_start = calls.iter().take_while(|call| call.kind != StartBootstrap);
    let slots: Vec<_> = until_start.map(|call| call.slot.to_string()).collect();
    // The permit is free just before its result is reported, so a queued step can slip in.
    let (own, queued): (Vec<_>, Vec<_>) = slots.iter().partition(|slot| *slot == "zz-0");
    assert!(own.len() > 1 && queued.len() <= own.len(), "{slots:?}");
    run.stop();
    env.world.assert_invariants();
}
