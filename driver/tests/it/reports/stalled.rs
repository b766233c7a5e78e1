//! An effect that three tries do not resolve holds its slot, and cleanup continues under that hold.

use driver::{StartMode, view::Edit};
use reconciler_core::{
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    time::Millis,
};

use super::support::held;
use crate::support::{
    test_env::{Run, TestEnv},
    world::{Fault, WorldState},
};

/// A run whose retries are far enough apart for the state between them to be published.
fn slow_retry_env() -> TestEnv {
    let mut env = TestEnv::new(1);
    (env.policy.restart.initial, env.policy.restart.cap) = (Millis::new(20), Millis::new(50));
    env
}

/// A driver whose only node is held, because its start timed out and `hide` keeps inspections from
/// settling that.
fn ambiguous_start(hide: fn(&mut WorldState, bool)) -> (TestEnv, Run) {
    let env = slow_retry_env();
    env.world.block(CommandKind::LookupEndpoint);
    env.world.script(CommandKind::StartBootstrap, None, 1, Fault::LoseResponse { done: true });
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    env.world.until("the lease exists", |state| state.count(CommandKind::LookupEndpoint) == 1);
    env.world.with(|state| hide(state, true));
    env.world.open();
    let text = held(&run, "web-0", HoldCode::Implausible);
    assert!(text.contains("starting the workload is still unknown after 3 inspections"), "{text}");
    (env, run)
}

const HIDES: [fn(&mut WorldState, bool); 2] =
    [|state, hides| state.inspect_fails = hides, |state, hides| state.hides_workloads = hides];

#[test]
fn ambiguous_effect_is_held_until_an_inspection_settles_it() {
    for hide in HIDES {
        let (env, run) = ambiguous_start(hide);
        env.world.with(|state| hide(state, false));
        run.converged();
        assert_eq!(env.world.with(|state| state.count(CommandKind::StartBootstrap)), 1);
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn lease_of_an_ambiguous_effect_is_still_destroyed() {
    for hide in HIDES {
        let (env, run) = ambiguous_start(hide);
        run.edit(&Edit::Down);
        env.world.until("the lease is gone", |state| state.leases.is_empty());
        env.world.with(|state| hide(state, false));
        run.converged();
        run.stop();
        let steps = env.journal().steps(100).unwrap();
        assert!(steps.iter().all(|step| step.finished_at.is_some()), "{steps:#?}");
        env.world.assert_invariants();
    }
}

#[test]
fn destroy_that_keeps_failing_is_held_and_still_retried() {
    let unavailable = Fault::Fail(FailureClass::Unavailable);
    let lost = Fault::LoseResponse { done: false };
    for (act, inspect_fails) in
        [(unavailable, false), (Fault::FalseSuccess, false), (lost.clone(), false), (lost, true)]
    {
        let env = slow_retry_env();
        let run = env.up(&[("web", 1)]);
        env.world.with(|state| state.inspect_fails = inspect_fails);
        env.world.script(CommandKind::DestroyLease, None, usize::MAX, act);
        run.edit(&Edit::Down);
        held(&run, "web-0", HoldCode::CleanupRefused);
        run.stop();

        let run = env.drive(StartMode::Driving);
        let sent = env.world.with(|state| state.count(CommandKind::DestroyLease));
        env.world.until("it is retried", |state| state.count(CommandKind::DestroyLease) > sent + 1);
        env.world.with(|state| state.inspect_fails = false);
        env.world.clear_faults();
        run.converged();
        assert!(env.world.with(|state| state.leases.is_empty()));
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn two_failed_destroys_hold_nothing() {
    let env = slow_retry_env();
    let run = env.up(&[("web", 1)]);
    env.world.script(CommandKind::DestroyLease, None, 2, Fault::Fail(FailureClass::Unavailable));
    run.edit(&Edit::Down);
    run.until("the node is gone", |view| view.nodes.is_empty());
    assert!(run.view().events.iter().all(|event| event.kind != "hold"));
    run.stop();
}
