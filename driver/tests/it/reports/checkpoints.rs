//! A running driver journals each checkpoint of a forward operation. `rollback_checkpoints` has the
//! others.

use driver::{StartMode, StopReason, view::Edit};
use reconciler_core::{
    desired::ProbeKind,
    effect::{CommandKind, FailureClass},
    time::Millis,
};

use super::support::{operation_reaches, probe, step_reaches};
use crate::support::{
    slow_journal::WriteGate,
    test_env::{Run, TestEnv, counts, eventually},
    world::Fault,
};

/// A driver that starts one node, whose first start the provider answers with `act`.
fn starting(act: Fault) -> (TestEnv, Run) {
    let env = TestEnv::new(1);
    env.world.script(CommandKind::StartBootstrap, None, 1, act);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    (env, run)
}

#[test]
fn intent_persisted_then_effect_pending_then_verified() {
    let mut env = TestEnv::new(2);
    env.parallelism = 1;
    env.world.block(CommandKind::CreateLease);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("db", 1), ("web", 1)]));
    step_reaches(&env, "db-0:effect-pending");
    operation_reaches(&env, "intent-persisted");
    env.world.open();
    step_reaches(&env, "db-0:verified");
    operation_reaches(&env, "verified");
    run.stop();
}

#[test]
fn ambiguous_after_resume_then_verified_after_resume() {
    let env = TestEnv::new(1);
    // The third effect is the start, after the lease and its endpoint.
    env.world.kill_at(3, true);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    env.world.until("the driver dies", |state| state.dead);
    run.kill();
    env.world.revive();
    env.world.with(|state| state.inspect_fails = true);
    let run = env.drive(StartMode::Driving);
    operation_reaches(&env, "web-0:ambiguous-after-resume");
    env.world.with(|state| state.inspect_fails = false);
    step_reaches(&env, "web-0:verified-after-resume");
    run.stop();
}

#[test]
fn cancelled_before_effect() {
    let (env, gate) = (TestEnv::new(1), WriteGate::default());
    let run = env.drive_custom(|options| gate.driver(options));
    run.edit(&env.declare(&[("web", 1)]));
    operation_reaches(&env, "verified");
    gate.close();
    env.world.exit("web-0", 1);
    eventually("an intent waits for the journal", || gate.held_intents() > 0);
    run.handle.stop(StopReason::Terminated);
    env.world.until("the dispatcher has shut down", |state| state.closed);
    gate.open();
    operation_reaches(&env, "web-0:cancelled-before-effect");
    run.stop();
}

#[test]
fn cancelled_no_effect() {
    let (env, run) = starting(Fault::Fail(FailureClass::Unavailable));
    step_reaches(&env, "web-0:cancelled-no-effect");
    run.stop();
}

#[test]
fn ambiguous_effect() {
    let (env, run) = starting(Fault::Block);
    env.world.until("the start waits", |state| state.count(CommandKind::StartBootstrap) == 1);
    env.world.with(|state| state.inspect_fails = true);
    env.world.open();
    operation_reaches(&env, "web-0:ambiguous-effect");
    run.stop();
}

#[test]
fn accepted_without_effect() {
    let (env, run) = starting(Fault::FalseSuccess);
    step_reaches(&env, "web-0:accepted-without-effect");
    run.stop();
}

#[test]
fn context_stale() {
    let (env, run) = starting(Fault::Fail(FailureClass::Fenced));
    operation_reaches(&env, "web-0:context-stale");
    run.stop();
}

#[test]
fn finalizer_started_then_finalizer_verified() {
    let mut env = TestEnv::new(2);
    env.policy.probes.readiness = Some(probe(100));
    let run = env.up(&[("web", 2)]);
    // The remaining node is not ready, so the operation stays open after the other one is gone.
    env.world.with(|state| state.failing.insert(ProbeKind::Readiness));
    run.until("no node is ready", |view| view.ready == 0);
    env.world.block(CommandKind::DestroyLease);
    run.edit(&counts(&[("web", 1)]));
    operation_reaches(&env, "finalizer:started");
    env.world.open();
    operation_reaches(&env, "finalizer:verified");
    run.stop();
}

#[test]
fn finalizer_failed() {
    let mut env = TestEnv::new(1);
    let minute = Millis::from_secs(60);
    (env.policy.restart.initial, env.policy.restart.cap) = (minute, minute);
    let run = env.up(&[("web", 1)]);
    env.world.script(CommandKind::DestroyLease, None, 1, Fault::Fail(FailureClass::Unavailable));
    run.edit(&Edit::Down);
    operation_reaches(&env, "finalizer:failed");
    run.stop();
}
