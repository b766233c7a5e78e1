//! Resuming, rolling back and releasing open operations. Each needs its exact hash, and a rollback
//! never goes forward again, even after a crash.

use checkpoint::model::operation::{OpenOperation, OperationStatus, Outcome};
use driver::{
    StartMode,
    view::{Edit, RecoveryVerb, RefusalKind},
};
use reconciler_core::{
    checkpoint::{CheckpointClass, Direction, OperationCheckpoint},
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    id::{OperationId, PlanHash},
};

use crate::support::{
    test_env::{Run, TestEnv, counts},
    updates::{update_env, with_command},
    world::Fault,
};

fn recover(verb: RecoveryVerb, operation: OperationId) -> Edit {
    Edit::Recover { operation, verb }
}

/// The newest operation with its steps.
fn newest(env: &TestEnv) -> OpenOperation {
    let reader = env.journal();
    let id = reader.operations(1).unwrap()[0].id;
    reader.operation(id).unwrap().unwrap()
}

/// Waits until the newest operation is closed, and returns it.
fn closed(run: &Run, env: &TestEnv) -> OpenOperation {
    crate::support::test_env::eventually("it is closed", || newest(env).row.closed_at.is_some());
    if run.view().changed_by.as_deref() == Some("driver") {
        run.rolled_back();
    } else {
        run.converged();
    }
    newest(env)
}

fn starts(env: &TestEnv) -> usize {
    env.world.with(|state| state.count(CommandKind::StartBootstrap))
}

/// The operation stores its rollback target, runs the inverse steps under a separate plan, and
/// closes once the restored nodes have been checked.
#[test]
fn failed_update_rolls_back_within_the_same_operation() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    let before = newest(&env).row.id;
    let fails = Fault::Fail(FailureClass::Workload);
    env.world.script(CommandKind::StartBootstrap, Some("web-1"), 50, fails);
    run.edit(&with_command(&env, "broken"));
    let done = closed(&run, &env);
    assert_eq!(done.row.id, before.next(), "no second operation is opened");
    assert_eq!(done.row.status, OperationStatus::Closed(Outcome::Compensated));
    assert_eq!(done.row.checkpoint, Ok(OperationCheckpoint::Compensated));
    assert_eq!((done.row.direction, done.row.restored), (Direction::Rollback, Some(true)));
    assert!(done.row.rollback_plan.is_some_and(|plan| plan != done.row.plan));
    let kept = done.row.compensation.and_then(|kept| kept.before).unwrap();
    assert_eq!(kept.spec.boot.command, ["serve"]);
    let turned = done.steps.iter().position(|s| s.direction == Direction::Rollback).unwrap();
    let (forward, back) = done.steps.split_at(turned);
    assert!(back.iter().all(|step| step.direction == Direction::Rollback));
    let undone = |step: &&checkpoint::model::step::StepRow| step.inverse.is_some();
    assert!(forward.iter().filter(undone).count() >= 4, "{forward:#?}");
    for step in back {
        let class = step.checkpoint.as_ref().unwrap().class();
        assert_eq!(class, CheckpointClass::Compensation, "{step:?}");
    }
    assert_eq!(run.view().groups[0].command, ["serve"]);
    run.stop();
    env.world.assert_invariants();
}

/// Effects of the rollback at which the driver is killed.
const ROLLBACK_EFFECTS: usize = 5;

/// Checks that the next driver continues the rollback. It must not start the abandoned revision
/// again, or run an inverse step twice.
fn crash_during_rollback(done: bool) {
    for nth in 1..=ROLLBACK_EFFECTS {
        let env = update_env();
        let run = env.up(&[("web", 2)]);
        env.world.script(CommandKind::StartBootstrap, Some("web-1"), 1, Fault::Block);
        run.edit(&with_command(&env, "other"));
        run.until("the first node is replaced", |view| {
            view.nodes[0].attempt == 2 && view.nodes[0].second.is_none()
        });
        env.world.until("the second start is blocked", |state| {
            state.calls_for(CommandKind::StartBootstrap, "web-1").len() == 2
        });
        let operation = newest(&env).row.id;
        run.kill();
        env.world.revive();
        // The new driver first inspects the outcome of the interrupted start.
        let run = env.drive(StartMode::Waiting);
        let rollback = recover(RecoveryVerb::Rollback, operation);
        env.world.kill_at(nth, done);
        run.edit(&rollback);
        env.world.until("the driver crashes", |state| state.dead);
        run.kill();
        env.world.revive();
        let before = starts(&env);

        let run = env.drive(StartMode::Driving);
        let over = closed(&run, &env);
        assert_eq!(over.row.id, operation, "at {nth}");
        assert_eq!(over.row.status, OperationStatus::Closed(Outcome::Compensated), "at {nth}");
        assert_eq!(run.view().groups[0].command, ["serve"], "at {nth}");
        assert!(starts(&env) <= before + 1, "at {nth}: at most one old node is recreated");
        env.world.with(|state| {
            assert_eq!(state.running(), ["web-0", "web-1"], "at {nth}");
            assert_eq!(state.leases.len(), 2, "at {nth}");
        });
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn rollback_continues_after_a_crash_before_any_effect() {
    crash_during_rollback(false);
}

#[test]
fn rollback_continues_after_a_crash_after_any_effect() {
    crash_during_rollback(true);
}

#[test]
fn recovery_accepts_only_its_exact_hash_once() {
    let env = update_env();
    let run = env.up(&[("web", 1)]);
    env.world.script(CommandKind::StartBootstrap, None, 1, Fault::Block);
    run.edit(&counts(&[("web", 2)]));
    env.world.until("a start waits", |state| state.count(CommandKind::StartBootstrap) == 2);
    let open = newest(&env).row;
    run.kill();
    env.world.revive();

    let run = env.drive(StartMode::Waiting);
    let verbs = RecoveryVerb::ALL.map(|verb| recover(verb, open.id));
    let hashes = verbs.clone().map(|edit| run.plan(&edit).unwrap().hash);
    assert!(hashes[0] != hashes[1] && hashes[1] != hashes[2] && hashes[0] != hashes[2]);
    let sent = starts(&env);
    for (edit, hash) in [(0, hashes[1]), (1, hashes[0]), (2, hashes[0]), (0, PlanHash::of(b"none"))]
    {
        let refused = run.apply(&verbs[edit], hash).unwrap_err();
        assert_eq!(refused.kind, RefusalKind::Stale);
    }
    let unknown = run.plan(&recover(RecoveryVerb::Resume, OperationId::new(77))).unwrap_err();
    assert_eq!(unknown.kind, RefusalKind::Invalid);
    assert_eq!(starts(&env), sent, "nothing was done");
    let hash = run.plan(&verbs[1]).unwrap().hash;
    run.apply(&verbs[1], hash).unwrap();
    let again = run.apply(&verbs[1], hash).unwrap_err();
    // The hash is refused as used, or as not open if the rollback has already finished.
    assert!(matches!(again.kind, RefusalKind::Stale | RefusalKind::Invalid), "{again:?}");
    let over = closed(&run, &env);
    assert_eq!(over.row.status, OperationStatus::Closed(Outcome::Compensated));
    assert_eq!(env.world.with(|state| state.running()), ["web-0"]);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn resumed_operation_repeats_no_finished_step() {
    let env = update_env();
    let run = env.drive(StartMode::Driving);
    env.world.script(CommandKind::StartBootstrap, Some("web-1"), 1, Fault::Block);
    run.edit(&env.declare(&[("web", 2)]));
    run.until("one is ready", |view| view.ready == 1);
    let open = newest(&env).row;
    run.kill();
    env.world.revive();

    let run = env.drive(StartMode::Waiting);
    let resume = recover(RecoveryVerb::Resume, open.id);
    let hash = run.plan(&resume).unwrap().hash;
    run.apply(&resume, hash).unwrap();
    let over = closed(&run, &env);
    assert_eq!((over.row.id, over.row.plan), (open.id, open.plan));
    assert_eq!(over.row.status, OperationStatus::Closed(Outcome::Succeeded));
    assert_eq!(
        env.world.with(|state| state.calls_for(CommandKind::StartBootstrap, "web-0").len()),
        1
    );
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn edit_of_another_group_keeps_an_operation_and_its_rollback_target() {
    let env = update_env();
    let run = env.up(&[("db", 2), ("web", 1)]);
    env.world.script(CommandKind::DestroyLease, Some("db-1"), 1, Fault::Block);
    run.edit(&env.declare(&[("db", 1), ("web", 1)]));
    env.world.until("the destroy waits", |state| state.count(CommandKind::DestroyLease) == 1);
    let open = newest(&env).row;
    run.edit(&env.declare(&[("db", 1), ("web", 2)]));
    run.until("web is done", |view| view.ready >= 3);
    let still = env.journal().operation(open.id).unwrap().unwrap().row;
    assert_eq!(still.status, OperationStatus::Active);
    assert_eq!(still.compensation.and_then(|kept| kept.before).map(|spec| spec.count), Some(2));
    run.kill();
}

#[test]
fn released_operation_is_replaced_by_a_new_one() {
    let env = update_env();
    let run = env.drive(StartMode::Driving);
    env.world.script(CommandKind::StartBootstrap, None, 1, Fault::Block);
    run.edit(&env.declare(&[("web", 1)]));
    env.world.until("a start waits", |state| state.count(CommandKind::StartBootstrap) == 1);
    let open = newest(&env).row;
    run.kill();
    env.world.revive();

    let run = env.drive(StartMode::Waiting);
    run.edit(&recover(RecoveryVerb::Release, open.id));
    let over = env.journal().operation(open.id).unwrap().unwrap().row;
    assert_eq!(over.status, OperationStatus::Closed(Outcome::Interrupted));
    assert_eq!(starts(&env), 1, "a waiting driver sends nothing");
    run.stop();
    let run = env.drive(StartMode::Driving);
    run.converged();
    assert!(newest(&env).row.id > open.id);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn failed_rollback_is_held_and_can_be_resumed() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    env.world.script(CommandKind::CreateLease, Some("web-1"), 1, Fault::Block);
    run.edit(&with_command(&env, "other"));
    run.until("the first node is replaced", |view| {
        view.nodes[0].attempt == 2 && view.nodes[0].second.is_none()
    });
    // From here on every start fails, for the new revision and for the old one.
    let fails = Fault::Fail(FailureClass::Invalid);
    env.world.script(CommandKind::StartBootstrap, None, 500, fails);
    env.world.open();
    run.until("the rollback is held", |view| {
        let code = HoldCode::RestoredHealthFailed;
        view.holds.iter().any(|hold| hold.subject == "web" && hold.code == code)
    });
    let operation = newest(&env).row.id;
    crate::support::test_env::eventually("the hold is journaled", || {
        newest(&env).row.checkpoint == Ok(OperationCheckpoint::RestoredHealthHold)
    });
    env.world.clear_faults();
    run.edit(&recover(RecoveryVerb::Resume, operation));
    let over = closed(&run, &env);
    assert_eq!(over.row.id, operation);
    assert_eq!(over.row.status, OperationStatus::Closed(Outcome::Compensated));
    assert_eq!(run.view().groups[0].command, ["serve"]);
    run.stop();
    env.world.assert_invariants();
}

/// The hold begins before any provider call for that group. A release closes the operation.
#[test]
fn unreadable_operation_holds_only_its_group() {
    let long = "x".repeat(300);
    let damages = [
        "UPDATE operation SET checkpoint = 'half-done' WHERE node_group = 'web'".to_owned(),
        "UPDATE operation SET checkpoint = '' WHERE node_group = 'web'".to_owned(),
        format!("UPDATE operation SET checkpoint = '{long}' WHERE node_group = 'web'"),
        "UPDATE operation SET direction = 'sideways' WHERE node_group = 'web'".to_owned(),
        "UPDATE operation SET sum = sum + 1 WHERE node_group = 'web'".to_owned(),
        "UPDATE operation SET status = 'dreaming' WHERE node_group = 'web'".to_owned(),
        "UPDATE step SET checkpoint = 'web-0:gone' WHERE slot = 'web-0'".to_owned(),
        "UPDATE step SET inverse = NULL WHERE kind = 'CreateLease' AND slot = 'web-0'".to_owned(),
    ];
    for damage in damages {
        let env = TestEnv::new(3);
        let run = env.drive(StartMode::Driving);
        env.world.script(CommandKind::StartBootstrap, None, 10, Fault::Block);
        run.edit(&env.declare(&[("db", 1), ("web", 1)]));
        env.world.until("both wait", |state| state.count(CommandKind::StartBootstrap) == 2);
        run.kill();
        env.world.revive();
        env.world.clear_faults();
        let db = rusqlite::Connection::open(env.paths().journal()).unwrap();
        assert!(db.execute(&damage, []).unwrap() > 0, "{damage}");
        drop(db);
        let calls = env.world.with(|state| state.calls.len());

        let run = env.drive(StartMode::Driving);
        run.until("db serves", |view| view.ready == 1);
        let view = run.view();
        let hold = view.holds.iter().find(|hold| hold.subject == "web").expect(&damage);
        assert_eq!(hold.code, HoldCode::PlanningIncomplete, "{damage}");
        let sent = env.world.with(|state| {
            state.calls[calls..].iter().filter(|call| call.slot.to_string() == "web-0").count()
        });
        assert_eq!(sent, 0, "{damage}");
        // A newer shape does not supersede an unreadable operation, even after a restart.
        run.edit(&env.declare(&[("db", 1), ("web", 2)]));
        run.stop();
        let run = env.drive(StartMode::Driving);
        run.until("db serves again", |view| view.ready == 1);
        let view = run.view();
        let hold = view.holds.iter().find(|hold| hold.subject == "web").expect(&damage);
        assert_eq!(hold.code, HoldCode::PlanningIncomplete, "{damage}");
        let confirm = run.block(run.handle.release("web".to_owned(), None)).unwrap().hash;
        let done = run.block(run.handle.release("web".to_owned(), Some(confirm))).unwrap();
        assert!(done.released, "{damage}");
        run.converged();
        run.stop();
        let run = env.drive(StartMode::Driving);
        run.converged();
        assert!(run.view().holds.is_empty(), "{damage}");
        run.stop();
    }
}

#[test]
fn group_cannot_be_edited_during_its_rollback() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    env.world.script(CommandKind::DestroyLease, Some("web-0"), 1, Fault::Block);
    let fails = Fault::Fail(FailureClass::Invalid);
    env.world.script(CommandKind::StartBootstrap, Some("web-0"), 1, fails);
    run.edit(&with_command(&env, "broken"));
    run.until("the rollback starts", |view| view.changed_by.as_deref() == Some("driver"));
    let operation = newest(&env).row.id;
    let refused = run.plan(&counts(&[("web", 1)])).unwrap_err();
    assert_eq!(refused.kind, RefusalKind::Forbidden);
    assert!(refused.message.contains(&format!("by operation {operation}")), "{refused:?}");
    run.edit(&Edit::Down);
    env.world.clear_faults();
    run.until("the group is removed", |view| view.nodes.is_empty());
    run.stop();
}
