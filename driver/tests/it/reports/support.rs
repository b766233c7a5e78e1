//! Reads checkpoints and holds, and sets up failing updates.

use std::sync::Arc;

use driver::view::RunState;
use reconciler_core::{
    desired::{Probe, ProbeCheck},
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    time::Millis,
};

use crate::support::{
    test_env::{Run, TestEnv, eventually},
    updates,
    world::Fault,
};

/// The checkpoints of all steps in the journal, newest first.
pub(super) fn steps(env: &TestEnv) -> Vec<String> {
    let rows = env.journal().steps(500).unwrap();
    rows.into_iter().map(|row| row.checkpoint.unwrap().to_string()).collect()
}

/// The checkpoint of the newest operation.
pub(super) fn operation(env: &TestEnv) -> Option<String> {
    let newest = env.journal().operations(1).unwrap().pop();
    newest.map(|row| row.checkpoint.unwrap().to_string())
}

#[track_caller]
pub(super) fn step_reaches(env: &TestEnv, checkpoint: &str) {
    eventually(checkpoint, || steps(env).iter().any(|found| found == checkpoint));
}

#[track_caller]
pub(super) fn operation_reaches(env: &TestEnv, checkpoint: &str) {
    eventually(checkpoint, || operation(env).as_deref() == Some(checkpoint));
}

/// Waits until the run is held, with `code` on `subject`, and returns the text of that hold.
#[track_caller]
pub(super) fn held(run: &Run, subject: &str, code: HoldCode) -> String {
    let text = std::cell::RefCell::new(None);
    run.until(code.as_str(), |view| {
        let hold = view.holds.iter().find(|hold| hold.subject == subject && hold.code == code);
        text.replace(hold.map(|hold| hold.text.clone()));
        hold.is_some() && view.state == RunState::Held
    });
    text.take().unwrap()
}

/// A probe that the fake provider answers, every `interval_ms`.
pub(super) fn probe(interval_ms: u64) -> Arc<Probe> {
    let check = ProbeCheck::Exec { argv: vec!["check".to_owned()] };
    Arc::new(Probe { interval: Millis::new(interval_ms), failures: 1, ..Probe::new(check) })
}

/// Starts an update whose first node fails to start, so that the driver rolls it back.
pub(super) fn fail_update(env: &TestEnv, run: &Run) {
    let fails = Fault::Fail(FailureClass::Invalid);
    env.world.script(CommandKind::StartBootstrap, Some("web-0"), 1, fails);
    run.edit(&updates::with_command(env, "broken"));
}
