//! Handoffs: the next driver resumes or rolls back an operation that was handed off, or holds it
//! and gives the reason.

use checkpoint::{
    model::operation::{OpenOperation, OperationStatus, Outcome},
    sqlite::handoff::{HandedOff, Handoff},
};
use driver::{
    StartMode,
    view::{Edit, RecoveryVerb, RefusalKind},
};
use reconciler_core::{
    effect::CommandKind,
    hold::HoldCode,
    id::OperationId,
    ownership::{HandoffTarget, LeaseLength},
    time::Millis,
};

use crate::support::{
    test_env::{Run, TestEnv, eventually},
    updates::{update_env, with_command},
    world::{Fault, ListingMode},
};

/// An update whose driver was killed after one node was replaced, while the other was starting.
fn interrupted_update() -> (TestEnv, OperationId) {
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
    run.kill();
    env.world.revive();
    let id = env.journal().operations(1).unwrap()[0].id;
    (env, id)
}

/// Hands off the only open operation, long after its lease has expired.
fn hand_over(env: &TestEnv, target: HandoffTarget) -> HandedOff {
    let current = env.journal().leases().unwrap().remove(0);
    let paths = env.paths();
    let handoff = Handoff {
        dir: paths.dir(),
        asked: current.claimed(),
        to: "op:ada".parse().unwrap(),
        length: LeaseLength::from_secs(60).unwrap(),
        target,
        now: current.lease.until.after(Millis::from_secs(3_600)),
    };
    handoff.perform().unwrap()
}

fn read(env: &TestEnv, id: OperationId) -> OpenOperation {
    env.journal().operation(id).unwrap().unwrap()
}

#[track_caller]
fn assert_rolled_back(env: &TestEnv, run: &Run, id: OperationId) {
    eventually("it is closed", || read(env, id).row.closed_at.is_some());
    run.converged();
    let row = read(env, id).row;
    assert_eq!(row.status, OperationStatus::Closed(Outcome::Compensated));
    assert!(row.rollback_plan.is_some_and(|plan| plan != row.plan));
    assert_eq!(run.view().groups[0].command, ["serve"]);
    assert!(run.view().holds.is_empty());
    env.world.with(|state| assert_eq!(state.running(), ["web-0", "web-1"]));
}

fn wait_until_held(run: &Run) {
    run.until("it is held", |view| {
        view.holds.iter().any(|hold| hold.code == HoldCode::HandedOver && hold.subject == "web")
    });
}

#[test]
fn handoff_for_rollback_is_rolled_back_by_the_next_driver() {
    let (env, id) = interrupted_update();
    let done = hand_over(&env, HandoffTarget::Rollback);
    assert_eq!(done.target, HandoffTarget::Rollback);
    let sent = env.world.with(|state| state.calls.len());
    let run = env.drive(StartMode::Driving);
    assert_rolled_back(&env, &run, id);
    let forward = env.world.with(|state| {
        let later = state.calls[sent..].iter();
        later.filter(|call| call.kind == CommandKind::StartBootstrap).count()
    });
    assert!(forward <= 2, "only the previous revision is started: {forward}");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn handoff_for_resume_is_resumed_by_the_next_driver() {
    let (env, id) = interrupted_update();
    hand_over(&env, HandoffTarget::Resume);
    let run = env.drive(StartMode::Driving);
    eventually("it is closed", || read(&env, id).row.closed_at.is_some());
    run.converged();
    assert_eq!(read(&env, id).row.status, OperationStatus::Closed(Outcome::Succeeded));
    assert_eq!(run.view().groups[0].command, ["other"]);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn handed_off_rollback_survives_a_crash_at_any_point() {
    for nth in 0..4 {
        let (env, id) = interrupted_update();
        hand_over(&env, HandoffTarget::Rollback);
        // A waiting driver reports the hold and leaves the operation unchanged.
        let run = env.drive(StartMode::Waiting);
        wait_until_held(&run);
        run.kill();
        assert_eq!(env.journal().leases().unwrap()[0].target, Some(HandoffTarget::Rollback));
        if nth > 0 {
            env.world.kill_at(nth, nth % 2 == 0);
            let run = env.drive(StartMode::Driving);
            env.world.until("the driver crashes", |state| state.dead);
            run.kill();
            env.world.revive();
        }
        let run = env.drive(StartMode::Driving);
        assert_rolled_back(&env, &run, id);
        assert_eq!(
            env.journal().operations(1).unwrap()[0].id,
            id,
            "at {nth}: the same operation was rolled back"
        );
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn ambiguous_effect_holds_the_rollback_until_inspected() {
    let (env, id) = interrupted_update();
    hand_over(&env, HandoffTarget::Rollback);
    env.world.with(|state| (state.inspect_fails, state.listing) = (true, ListingMode::LeasesOnly));
    let run = env.drive(StartMode::Driving);
    run.until("the hold gives the reason", |view| {
        view.holds.iter().any(|hold| hold.text.contains("outcome of the last action on web-1"))
    });
    let refused = run.plan(&crate::support::test_env::counts(&[("web", 1)])).unwrap_err();
    assert_eq!(refused.kind, RefusalKind::Forbidden);
    assert!(refused.message.contains(&format!("operation {id} of `web` was handed off")));
    env.world.with(|state| (state.inspect_fails, state.listing) = (false, ListingMode::Accurate));
    assert_rolled_back(&env, &run, id);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn user_can_resume_an_operation_handed_off_for_rollback() {
    let (env, id) = interrupted_update();
    hand_over(&env, HandoffTarget::Rollback);
    let run = env.drive(StartMode::Waiting);
    wait_until_held(&run);
    run.edit(&Edit::Recover { operation: id, verb: RecoveryVerb::Resume });
    eventually("the target is gone", || {
        env.journal().leases().unwrap().first().is_none_or(|lease| lease.target.is_none())
    });
    run.stop();
    let run = env.drive(StartMode::Driving);
    run.converged();
    eventually("it is closed", || read(&env, id).row.closed_at.is_some());
    assert_eq!(read(&env, id).row.status, OperationStatus::Closed(Outcome::Succeeded));
    assert_eq!(run.view().groups[0].command, ["other"]);
    run.stop();
    env.world.assert_invariants();
}
