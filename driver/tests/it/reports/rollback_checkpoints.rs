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
use crate::support::{
    test_env::{Run, TestEnv},
    updates::{update_env, with_command},
    world::{Fault, ListingMode},
};

/// A driver that rolls an update back. The provider answers the destroy of the failed node with
/// `act`.
fn rolling_back(times: usize, act: Fault) -> (TestEnv, Run) {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    env.world.script(CommandKind::DestroyLease, None, times, act);
    fail_update(&env, &run);
    // The stop before it is a pending compensation too.
    env.world.until("the destroy is sent", |state| state.count(CommandKind::DestroyLease) > 0);
    (env, run)
}

fn sql(env: &TestEnv, statement: &str) {
    Connection::open(env.paths().journal()).unwrap().execute_batch(statement).unwrap();
}

#[test]
fn compensation_pending_then_compensated() {
    let (env, run) = rolling_back(1, Fault::Block);
    operation_reaches(&env, "web-0:compensation-pending");
    env.world.open();
    step_reaches(&env, "web-0:compensated");
    operation_reaches(&env, "compensated");
    run.stop();
}

#[test]
fn compensation_ambiguous_after_resume() {
    let (env, run) = rolling_back(1, Fault::Block);
    operation_reaches(&env, "web-0:compensation-pending");
    run.kill();
    // Failing inspections would end the step within milliseconds, before the test sees it.
    env.world.with(|state| (state.inspect_waits, state.listing) = (true, ListingMode::Failing));
    let run = env.drive(StartMode::Driving);
    step_reaches(&env, "web-0:compensation-ambiguous-after-resume");
    env.world.open();
    run.stop();
}

#[test]
fn compensation_attempts_exhausted() {
    let (env, run) = rolling_back(3, Fault::Fail(FailureClass::Unavailable));
    operation_reaches(&env, "compensated");
    let expected = ["compensated", "compensation-attempts-exhausted", "compensation-pending"];
    assert_eq!(steps(&env)[..3], expected.map(|name| format!("web-0:{name}")));
    run.stop();
}

#[test]
fn compensation_context_stale() {
    let (env, run) = rolling_back(1, Fault::Fail(FailureClass::Fenced));
    operation_reaches(&env, "web-0:compensation-context-stale");
    run.stop();
}

#[test]
fn compensation_failed() {
    let (env, run) = rolling_back(1, Fault::Fail(FailureClass::Auth));
    operation_reaches(&env, "web-0:compensation-failed");
    run.stop();
}

#[test]
fn compensation_record_mismatch() {
    let (env, run) = rolling_back(1, Fault::Block);
    operation_reaches(&env, "web-0:compensation-pending");
    run.kill();
    sql(&env, "UPDATE step SET inverse = 'CancelBootstrap' WHERE kind = 'CreateLease'");
    let run = env.drive(StartMode::Driving);
    held(&run, "web", HoldCode::PlanningIncomplete);
    operation_reaches(&env, "web-0:compensation-record-mismatch");
    run.stop();
}

#[test]
fn compensation_unavailable() {
    let env = TestEnv::new(2);
    env.world.script(CommandKind::StartBootstrap, None, 100, Fault::Fail(FailureClass::Invalid));
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 2)]));
    held(&run, "web-0", HoldCode::Refused);
    // No revision has ever served, so this update has nothing to roll back to.
    run.edit(&with_command(&env, "broken"));
    held(&run, "web", HoldCode::UpdateStalled);
    operation_reaches(&env, "web-0:compensation-unavailable");
    run.stop();
}

#[test]
fn irreversible_effect_safe_hold_lasts_as_long_as_the_hold() {
    let mut env = update_env();
    let hook = Hook { argv: vec!["migrate".to_owned()], timeout: Millis::from_secs(30) };
    env.policy.hooks.pre_start = Some(hook);
    let run = env.up(&[("web", 2)]);
    fail_update(&env, &run);
    held(&run, "web", HoldCode::IrreversibleHook);
    operation_reaches(&env, "web-0:irreversible-effect-safe-hold");
    run.stop();

    let run = env.drive(StartMode::Driving);
    run.edit(&Edit::Rollback { groups: vec!["web".parse().unwrap()] });
    operation_reaches(&env, "compensated");
    assert!(!steps(&env).iter().any(|step| step.contains("irreversible")));
    run.converged();
    run.stop();
}

#[test]
fn restored_health_safe_hold_of_node_and_rollback() {
    // The node whose probe fails first begins the hold, and only web-0 has a step to mark.
    for _try in 0..20 {
        let mut env = update_env();
        env.policy.probes.startup = Some(probe(100));
        let run = env.up(&[("web", 2)]);
        env.world.with(|state| state.failing.insert(ProbeKind::Startup));
        fail_update(&env, &run);
        operation_reaches(&env, "rollback-restored-health-safe-hold");
        if held(&run, "web", HoldCode::RestoredHealthFailed).starts_with("web-0") {
            step_reaches(&env, "web-0:restored-health-safe-hold");
            run.stop();
            return;
        }
        run.stop();
    }
    panic!("web-0 never failed its probe first");
}

#[test]
fn rollback_restored_health_verified_is_durable_before_the_operation_closes() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    // The journal fails at the commit that would close the operation.
    sql(
        &env,
        "CREATE TRIGGER broken BEFORE UPDATE ON operation WHEN NEW.status = 'compensated' \
         BEGIN SELECT RAISE(ABORT, 'disk failure'); END",
    );
    fail_update(&env, &run);
    operation_reaches(&env, "rollback-restored-health-verified");
    run.kill();
    sql(&env, "DROP TRIGGER broken");
    let run = env.drive(StartMode::Driving);
    operation_reaches(&env, "compensated");
    run.stop();
}
