//! The journal has all that recovery needs before an effect, and recovery repeats no effect that
//! has happened.

use checkpoint::model::operation::{OpenOperation, OperationStatus, Outcome};
use driver::{
    StartMode,
    view::{Edit, RefusalKind},
};
use reconciler_core::{
    checkpoint::Direction,
    effect::{CommandKind, FailureClass},
};

use crate::support::{
    test_env::{TestEnv, counts, eventually},
    updates::{update_env, with_command},
    world::Fault,
};

fn newest_operation(env: &TestEnv) -> OpenOperation {
    let journal = env.journal();
    let id = journal.operations(1).unwrap()[0].id;
    journal.operation(id).unwrap().unwrap()
}

fn destroys(env: &TestEnv) -> usize {
    env.world.with(|state| state.count(CommandKind::DestroyLease))
}

#[test]
fn update_and_its_rollback_target_are_journaled_before_the_first_effect() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);

    env.world.block(CommandKind::CreateLease);
    run.edit(&with_command(&env, "other"));
    env.world.until("the first create waits", |state| state.count(CommandKind::CreateLease) > 2);
    run.kill();

    let recovered = env.journal().recovered().unwrap();
    let shape = recovered.shape.unwrap().shape;
    assert_eq!(shape.groups().next().unwrap().spec.boot.command, ["other"]);

    let operation = newest_operation(&env);
    let target = operation.row.compensation.unwrap().before.unwrap();
    assert_eq!(target.spec.boot.command, ["serve"]);

    assert_eq!(operation.steps.len(), 1);
    let step = &operation.steps[0];
    assert_eq!(step.inverse, Some(CommandKind::DestroyLease));

    let old = recovered.records.iter().find(|record| record.slot == step.slot).unwrap();
    assert_eq!(old.revision, target.revision);
    assert_eq!(old.second.as_ref().unwrap().record.attempt, step.attempt);
}

#[test]
fn desired_state_stays_if_the_operation_cannot_be_journaled() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    let before = env.journal().shape().unwrap().unwrap().shape.generation;
    let calls = env.world.with(|state| state.calls.len());

    // A commit writes its shape first, so this fails it halfway.
    let trigger = "CREATE TRIGGER broken BEFORE INSERT ON operation \
                   BEGIN SELECT RAISE(ABORT, 'disk failure'); END";
    rusqlite::Connection::open(env.paths().journal()).unwrap().execute_batch(trigger).unwrap();

    let edit = counts(&[("web", 2)]);
    let hash = run.plan(&edit).unwrap().hash;
    let refusal = run.apply(&edit, hash).unwrap_err();
    assert_ne!(refusal.kind, RefusalKind::Stale, "{refusal:?}");
    run.kill();

    assert_eq!(env.journal().shape().unwrap().unwrap().shape.generation, before);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
}

#[test]
fn destroy_that_took_effect_before_a_crash_is_not_repeated() {
    let env = TestEnv::new(1);
    let run = env.up(&[("web", 1)]);

    // The destroy is the second effect, after the stop.
    env.world.kill_at(2, true);
    run.edit(&Edit::Down);
    env.world.until("the driver crashes", |state| state.dead);
    run.kill();
    env.world.revive();
    assert_eq!(destroys(&env), 1);

    let run = env.drive(StartMode::Driving);
    run.until("the node is gone", |view| view.nodes.is_empty());
    run.converged();
    run.stop();

    assert_eq!(destroys(&env), 1);
    env.world.assert_invariants();
}

#[test]
fn rollback_step_that_took_effect_before_a_crash_is_not_repeated() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);

    let fails = Fault::Fail(FailureClass::Invalid);
    env.world.script(CommandKind::StartBootstrap, Some("web-0"), 1, fails);
    env.world.block(CommandKind::DestroyLease);
    run.edit(&with_command(&env, "broken"));
    eventually("the rollback destroys the new node", || {
        newest_operation(&env).row.direction == Direction::Rollback && destroys(&env) == 1
    });
    run.kill();

    // The provider finishes the destroy, and no driver receives the result.
    env.world.with(|state| state.leases.retain(|_, lease| lease.attempt.ordinal.get() == 1));
    env.world.open();
    let calls = env.world.with(|state| state.calls.len());

    let run = env.drive(StartMode::Driving);
    eventually("the rollback is done", || {
        newest_operation(&env).row.status == OperationStatus::Closed(Outcome::Compensated)
    });
    run.stop();

    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    env.world.assert_invariants();
}
