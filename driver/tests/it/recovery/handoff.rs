//! Laws of a handover in the real loop: what was handed over to be taken back is looked at and taken back by the next
//! driver, whenever that dies, or is held with its reason until a person leads on (R123, R129, R138, R145).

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

/// An update that was broken off by a kill, with one node of the new revision up and the other's start in the air.
fn broken_off() -> (TestEnv, OperationId) {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    env.world.script(CommandKind::StartBootstrap, Some("web-1"), 1, Fault::Block);
    run.edit(&with_command(&env, "other"));
    run.until("the first is another", |view| {
        view.nodes[0].attempt == 2 && view.nodes[0].second.is_none()
    });
    env.world.until("the second waits", |state| {
        state.calls_for(CommandKind::StartBootstrap, "web-1").len() == 2
    });
    run.kill();
    env.world.revive();
    let id = env.journal().operations(1).unwrap()[0].id;
    (env, id)
}

/// Hands the only open operation over, long after everybody's lease ran out.
fn hand_over(env: &TestEnv, target: HandoffTarget) -> HandedOff {
    let stands = env.journal().leases().unwrap().remove(0);
    let paths = env.paths();
    let handoff = Handoff {
        dir: paths.dir(),
        asked: stands.claimed(),
        to: "op:ada".parse().unwrap(),
        length: LeaseLength::from_secs(60).unwrap(),
        target,
        now: stands.lease.until.after(Millis::from_secs(3_600)),
    };
    handoff.perform().unwrap()
}

fn read(env: &TestEnv, id: OperationId) -> OpenOperation {
    env.journal().operation(id).unwrap().unwrap()
}

#[track_caller]
fn taken_back(env: &TestEnv, run: &Run, id: OperationId) {
    eventually("it is closed", || read(env, id).row.closed_at.is_some());
    run.converged();
    let row = read(env, id).row;
    assert_eq!(row.status, OperationStatus::Closed(Outcome::Compensated));
    assert!(row.rollback_plan.is_some_and(|plan| plan != row.plan));
    assert_eq!(run.view().groups[0].command, ["serve"]);
    assert!(run.view().holds.is_empty());
    env.world.with(|state| assert_eq!(state.running(), ["web-0", "web-1"]));
}

fn held(run: &Run) {
    run.until("it is held", |view| {
        view.holds.iter().any(|hold| hold.code == HoldCode::HandedOver && hold.subject == "web")
    });
}

/// R145: the driver that takes the run does what the operation was handed over for, and nothing of it goes forward.
#[test]
fn what_was_handed_over_to_be_taken_back_is_taken_back_by_the_next_driver() {
    let (env, id) = broken_off();
    let done = hand_over(&env, HandoffTarget::Rollback);
    assert_eq!(done.target, HandoffTarget::Rollback);
    let sent = env.world.with(|state| state.calls.len());
    let run = env.drive(StartMode::Driving);
    taken_back(&env, &run, id);
    let forward = env.world.with(|state| {
        let later = state.calls[sent..].iter();
        later.filter(|call| call.kind == CommandKind::StartBootstrap).count()
    });
    assert!(forward <= 2, "only what served is started: {forward}");
    run.stop();
    env.world.assert_invariants();
}

/// R145: handed over to be gone on with, it goes on.
#[test]
fn what_was_handed_over_to_be_gone_on_with_goes_on() {
    let (env, id) = broken_off();
    hand_over(&env, HandoffTarget::Resume);
    let run = env.drive(StartMode::Driving);
    eventually("it is closed", || read(&env, id).row.closed_at.is_some());
    run.converged();
    assert_eq!(read(&env, id).row.status, OperationStatus::Closed(Outcome::Succeeded));
    assert_eq!(run.view().groups[0].command, ["other"]);
    run.stop();
    env.world.assert_invariants();
}

/// R123, R145: killed between the handoff and the takeover, and at each effect after it, the next driver takes it back.
#[test]
fn a_driver_that_dies_between_handoff_and_takeover_leaves_it_to_the_next() {
    for nth in 0..4 {
        let (env, id) = broken_off();
        hand_over(&env, HandoffTarget::Rollback);
        // One that decides nothing sees that it waits, and leaves it as it is.
        let run = env.drive(StartMode::Waiting);
        held(&run);
        run.kill();
        assert_eq!(env.journal().leases().unwrap()[0].target, Some(HandoffTarget::Rollback));
        if nth > 0 {
            env.world.kill_at(nth, nth % 2 == 0);
            let run = env.drive(StartMode::Driving);
            env.world.until("it dies", |state| state.dead);
            run.kill();
            env.world.revive();
        }
        let run = env.drive(StartMode::Driving);
        taken_back(&env, &run, id);
        assert_eq!(
            env.journal().operations(1).unwrap()[0].id,
            id,
            "at {nth}: it went back as itself"
        );
        run.stop();
        env.world.assert_invariants();
    }
}

/// R129: while nobody can say what became of an effect it is held with that reason, and not declared anew either; once
/// a look can tell, it is taken back.
#[test]
fn a_doubt_holds_it_until_a_look_can_tell() {
    let (env, id) = broken_off();
    hand_over(&env, HandoffTarget::Rollback);
    env.world.with(|state| (state.inspect_fails, state.listing) = (true, ListingMode::LeasesOnly));
    let run = env.drive(StartMode::Driving);
    run.until("it says why", |view| {
        view.holds.iter().any(|hold| hold.text.contains("outcome of the last action on web-1"))
    });
    let refused = run.plan(&crate::support::test_env::counts(&[("web", 1)])).unwrap_err();
    assert_eq!(refused.kind, RefusalKind::Forbidden);
    assert!(refused.message.contains(&format!("operation {id} of `web` was handed off")));
    env.world.with(|state| (state.inspect_fails, state.listing) = (false, ListingMode::Accurate));
    taken_back(&env, &run, id);
    run.stop();
    env.world.assert_invariants();
}

/// R136, R145: a person may want it otherwise: it goes on, and no later driver takes it back.
#[test]
fn a_person_may_have_it_go_on_after_all() {
    let (env, id) = broken_off();
    hand_over(&env, HandoffTarget::Rollback);
    let run = env.drive(StartMode::Waiting);
    held(&run);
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
