//! Graceful shutdown, and the rule that a run has only one driver.

use checkpoint::store::OpenError;
use driver::{
    Ended, StartError, StartMode, StopReason,
    view::{Edit, RefusalKind},
};
use reconciler_core::effect::CommandKind;

use crate::support::{
    test_env::{TestEnv, counts},
    world::Fault,
};

#[test]
fn next_driver_finishes_after_a_shutdown_during_an_effect() {
    let env = TestEnv::new(3);
    env.world.script(CommandKind::CreateLease, Some("web-0"), 1, Fault::Block);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 3)]));
    run.until("the others are ready", |view| view.ready == 2);
    assert_eq!(run.stop(), Ended { reason: StopReason::Terminated, unfinished: 1 });
    env.world.with(|state| assert_eq!(state.running(), ["web-1", "web-2"]));

    let run = env.drive(StartMode::Driving);
    run.converged();
    let creates = env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-0"));
    assert!(creates.iter().all(|create| create.attempt == creates[0].attempt));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn shutdown_is_not_counted_as_a_failure() {
    let mut env = TestEnv::new(8);
    env.parallelism = 2;
    env.provider_names = vec!["fake", "spare"];
    env.up(&[("web", 1), ("x", 0)]).stop();
    for round in 1..=6 {
        let run = env.drive(StartMode::Driving);
        run.edit(&counts(&[("web", 8 - round)]));
        let _ended = run.stop();
    }
    let run = env.drive(StartMode::Driving);
    run.converged();
    let failures: Vec<_> =
        run.view().events.into_iter().filter(|event| event.kind == "failure").collect();
    assert!(failures.is_empty(), "{failures:#?}");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn second_driver_is_refused() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    let fence = run.view().driver.unwrap().fence;
    let refused = env.try_start(StartMode::Driving).err().unwrap();
    let owned = |error: &StartError| match error {
        StartError::Journal(OpenError::Held { owner, .. }) => {
            owner.as_ref().is_some_and(|owner| owner.fence == fence)
        }
        StartError::Journal(_) | StartError::Provider { .. } | StartError::UnknownKind { .. } => {
            false
        }
    };
    assert!(owned(&refused), "{refused:?}");
    run.edit(&counts(&[("web", 2)]));
    run.converged();
    run.stop();

    let run = env.drive(StartMode::Driving);
    assert_eq!(run.view().driver.unwrap().fence, fence.next());
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn stopped_driver_is_unavailable_and_nodes_keep_running() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    let (handle, socket) = (run.handle.clone(), env.paths().socket());
    let plan = run.plan(&Edit::Down).unwrap();
    run.stop();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let refusal = runtime.block_on(handle.plan(Edit::Down)).unwrap_err();
    assert_eq!(refusal.kind, RefusalKind::Unavailable);
    let apply = handle.apply(Edit::Down, plan.hash, crate::support::test_env::source());
    assert_eq!(runtime.block_on(apply).unwrap_err().kind, RefusalKind::Unavailable);
    let release = handle.release("web-0".to_owned(), None);
    assert_eq!(runtime.block_on(release).unwrap_err().kind, RefusalKind::Unavailable);
    assert!(!socket.exists(), "the socket outlived its driver");
    assert_eq!(env.world.with(|state| state.running()), ["web-0", "web-1"]);
    env.world.assert_invariants();
}
