//! A running driver journals each checkpoint of a forward operation. `rollback_checkpoints` has the others.

use driver::{StartMode, StopReason, view::Edit};
use reconciler_core::{
    desired::ProbeKind,
    effect::{CommandKind, FailureClass},
    time::Millis,
};

use super::support::{operation_reaches, probe, step_reaches};
use crate::{
    slow::Valve,
    stand::{Run, Stand, counts, eventually},
    world::Act,
};

/// A driver that starts one node, whose first start the provider answers with `act`.
fn starting(act: Act) -> (Stand, Run) {
    let stand = Stand::new(1);
    stand.world.script(CommandKind::StartBootstrap, None, 1, act);
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 1)]));
    (stand, run)
}

#[test]
fn intent_persisted_then_effect_pending_then_verified() {
    let mut stand = Stand::new(2);
    stand.parallelism = 1;
    stand.world.block(CommandKind::CreateLease);
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("db", 1), ("web", 1)]));
    step_reaches(&stand, "db-0:effect-pending");
    operation_reaches(&stand, "intent-persisted");
    stand.world.open();
    step_reaches(&stand, "db-0:verified");
    operation_reaches(&stand, "verified");
    run.stop();
}

#[test]
fn ambiguous_after_resume_then_verified_after_resume() {
    let stand = Stand::new(1);
    // The third effect is the start, after the lease and its endpoint.
    stand.world.kill_at(3, true);
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 1)]));
    stand.world.until("the driver dies", |land| land.dead);
    run.kill();
    stand.world.revive();
    stand.world.with(|land| land.blind = true);
    let run = stand.drive(StartMode::Driving);
    operation_reaches(&stand, "web-0:ambiguous-after-resume");
    stand.world.with(|land| land.blind = false);
    step_reaches(&stand, "web-0:verified-after-resume");
    run.stop();
}

#[test]
fn cancelled_before_effect() {
    let (stand, valve) = (Stand::new(1), Valve::default());
    let run = stand.drive_made(|options| valve.driver(options));
    run.edit(&stand.declare(&[("web", 1)]));
    operation_reaches(&stand, "verified");
    valve.close();
    stand.world.exit("web-0", 1);
    eventually("an intent waits for the journal", || valve.waves() > 0);
    run.handle.stop(StopReason::Terminated);
    stand.world.until("the dispatcher has shut down", |land| land.closed);
    valve.open();
    operation_reaches(&stand, "web-0:cancelled-before-effect");
    run.stop();
}

#[test]
fn cancelled_no_effect() {
    let (stand, run) = starting(Act::Fail(FailureClass::Unavailable));
    step_reaches(&stand, "web-0:cancelled-no-effect");
    run.stop();
}

#[test]
fn ambiguous_effect() {
    let (stand, run) = starting(Act::Block);
    stand.world.until("the start waits", |land| land.count(CommandKind::StartBootstrap) == 1);
    stand.world.with(|land| land.blind = true);
    stand.world.open();
    operation_reaches(&stand, "web-0:ambiguous-effect");
    run.stop();
}

#[test]
fn accepted_without_effect() {
    let (stand, run) = starting(Act::Pretend);
    step_reaches(&stand, "web-0:accepted-without-effect");
    run.stop();
}

#[test]
fn context_stale() {
    let (stand, run) = starting(Act::Fail(FailureClass::Fenced));
    operation_reaches(&stand, "web-0:context-stale");
    run.stop();
}

#[test]
fn finalizer_started_then_finalizer_verified() {
    let mut stand = Stand::new(2);
    stand.policy.probes.readiness = Some(probe(100));
    let run = stand.up(&[("web", 2)]);
    // The remaining node is not ready, so the operation stays open after the other one is gone.
    stand.world.with(|land| land.failing.insert(ProbeKind::Readiness));
    run.until("no node is ready", |view| view.ready == 0);
    stand.world.block(CommandKind::DestroyLease);
    run.edit(&counts(&[("web", 1)]));
    operation_reaches(&stand, "finalizer:started");
    stand.world.open();
    operation_reaches(&stand, "finalizer:verified");
    run.stop();
}

#[test]
fn finalizer_failed() {
    let mut stand = Stand::new(1);
    let minute = Millis::from_secs(60);
    (stand.policy.restart.initial, stand.policy.restart.cap) = (minute, minute);
    let run = stand.up(&[("web", 1)]);
    stand.world.script(CommandKind::DestroyLease, None, 1, Act::Fail(FailureClass::Unavailable));
    run.edit(&Edit::Down);
    operation_reaches(&stand, "finalizer:failed");
    run.stop();
}
