//! A running driver journals each checkpoint of a rollback, and of a rollback that cannot begin.

use driver::{StartMode, view::Edit};
use reconciler_core::{
    desired::{Hook, ProbeKind},
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    time::Millis,
};
use rusqlite::Connection;

use super::support::{fail_update, held, operation_reaches, probe, step_reaches, steps};
use crate::{
    stand::{Run, Stand},
    updating::{other, stand},
    world::{Act, Sight},
};

/// A driver that rolls an update back. The provider answers the destroy of the failed node with `act`.
fn rolling_back(times: usize, act: Act) -> (Stand, Run) {
    let stand = stand();
    let run = stand.up(&[("web", 2)]);
    stand.world.script(CommandKind::DestroyLease, None, times, act);
    fail_update(&stand, &run);
    // The stop before it is a pending compensation too.
    stand.world.until("the destroy is sent", |land| land.count(CommandKind::DestroyLease) > 0);
    (stand, run)
}

fn sql(stand: &Stand, statement: &str) {
    Connection::open(stand.paths().journal()).unwrap().execute_batch(statement).unwrap();
}

#[test]
fn compensation_pending_then_compensated() {
    let (stand, run) = rolling_back(1, Act::Block);
    operation_reaches(&stand, "web-0:compensation-pending");
    stand.world.open();
    step_reaches(&stand, "web-0:compensated");
    operation_reaches(&stand, "compensated");
    run.stop();
}

#[test]
fn compensation_ambiguous_after_resume() {
    let (stand, run) = rolling_back(1, Act::Block);
    operation_reaches(&stand, "web-0:compensation-pending");
    run.kill();
    stand.world.with(|land| (land.blind, land.sight) = (true, Sight::Blind));
    let run = stand.drive(StartMode::Driving);
    step_reaches(&stand, "web-0:compensation-ambiguous-after-resume");
    run.stop();
}

#[test]
fn compensation_attempts_exhausted() {
    let (stand, run) = rolling_back(3, Act::Fail(FailureClass::Unavailable));
    operation_reaches(&stand, "compensated");
    let expected = ["compensated", "compensation-attempts-exhausted", "compensation-pending"];
    assert_eq!(steps(&stand)[..3], expected.map(|name| format!("web-0:{name}")));
    run.stop();
}

#[test]
fn compensation_context_stale() {
    let (stand, run) = rolling_back(1, Act::Fail(FailureClass::Fenced));
    operation_reaches(&stand, "web-0:compensation-context-stale");
    run.stop();
}

#[test]
fn compensation_failed() {
    let (stand, run) = rolling_back(1, Act::Fail(FailureClass::Auth));
    operation_reaches(&stand, "web-0:compensation-failed");
    run.stop();
}

#[test]
fn compensation_record_mismatch() {
    let (stand, run) = rolling_back(1, Act::Block);
    operation_reaches(&stand, "web-0:compensation-pending");
    run.kill();
    sql(&stand, "UPDATE step SET inverse = 'CancelBootstrap' WHERE kind = 'CreateLease'");
    let run = stand.drive(StartMode::Driving);
    held(&run, "web", HoldCode::PlanningIncomplete);
    operation_reaches(&stand, "web-0:compensation-record-mismatch");
    run.stop();
}

#[test]
fn compensation_unavailable() {
    let stand = Stand::new(2);
    stand.world.script(CommandKind::StartBootstrap, None, 100, Act::Fail(FailureClass::Invalid));
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 2)]));
    held(&run, "web-0", HoldCode::Refused);
    // No revision has ever served, so this update has nothing to roll back to.
    run.edit(&other(&stand, "broken"));
    held(&run, "web", HoldCode::UpdateStalled);
    operation_reaches(&stand, "web-0:compensation-unavailable");
    run.stop();
}

#[test]
fn irreversible_effect_safe_hold_lasts_as_long_as_the_hold() {
    let mut stand = stand();
    let hook = Hook { argv: vec!["migrate".to_owned()], timeout: Millis::from_secs(30) };
    stand.policy.hooks.pre_start = Some(hook);
    let run = stand.up(&[("web", 2)]);
    fail_update(&stand, &run);
    held(&run, "web", HoldCode::IrreversibleHook);
    operation_reaches(&stand, "web-0:irreversible-effect-safe-hold");
    run.stop();

    let run = stand.drive(StartMode::Driving);
    run.edit(&Edit::Rollback { groups: vec!["web".parse().unwrap()] });
    operation_reaches(&stand, "compensated");
    assert!(!steps(&stand).iter().any(|step| step.contains("irreversible")));
    run.converged();
    run.stop();
}

#[test]
fn restored_health_safe_hold_of_node_and_rollback() {
    let mut stand = stand();
    stand.policy.probes.startup = Some(probe(100));
    let run = stand.up(&[("web", 2)]);
    stand.world.with(|land| land.failing.insert(ProbeKind::Startup));
    fail_update(&stand, &run);
    operation_reaches(&stand, "rollback-restored-health-safe-hold");
    step_reaches(&stand, "web-0:restored-health-safe-hold");
    run.stop();
}

#[test]
fn rollback_restored_health_verified_is_durable_before_the_operation_closes() {
    let stand = stand();
    let run = stand.up(&[("web", 2)]);
    // The journal fails at the commit that would close the operation.
    sql(
        &stand,
        "CREATE TRIGGER broken BEFORE UPDATE ON operation WHEN NEW.status = 'compensated' \
         BEGIN SELECT RAISE(ABORT, 'disk failure'); END",
    );
    fail_update(&stand, &run);
    operation_reaches(&stand, "rollback-restored-health-verified");
    run.kill();
    sql(&stand, "DROP TRIGGER broken");
    let run = stand.drive(StartMode::Driving);
    operation_reaches(&stand, "compensated");
    run.stop();
}
