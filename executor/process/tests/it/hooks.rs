//! Hooks of process nodes: their environment, their failures, and their state after a driver crash.

use std::{fs, time::Duration};

use executor_plugin::{EffectContext, Leased, Provider};
use executor_process::ProcessProvider;
use reconciler_core::{
    desired::{BootSpec, Hook, HookPoint},
    effect::{
        ActionKind, Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, HookSight,
        HookState, Inspection, WorkloadState, idempotency_key,
    },
    id::SessionId,
    time::Millis,
};
use serde_json::json;

use crate::sandbox::{Node, Sandbox, TIMEOUT, argv, env, is_alive, sleeper, tamper, until};

const POINT: HookPoint = HookPoint::PostStart;

fn context(sandbox: &Sandbox, node: &Node, detail: &str) -> EffectContext {
    let kind = ActionKind::Hook(POINT);
    let key = idempotency_key(node.attempt.uuid, kind, detail);
    EffectContext { key, ..sandbox.context(node, kind, "") }
}

/// Runs a shell script as a hook.
async fn hook(
    sandbox: &Sandbox,
    node: &Node,
    leased: &Leased,
    script: &str,
    ms: u64,
) -> Result<(), EffectFailure> {
    let hook = Hook { argv: argv(&["sh", "-c", script]), timeout: Millis::new(ms) };
    let run = HookRun {
        point: POINT,
        session: SessionId::new(1),
        hook,
        request: node.request.clone(),
        lease: leased.lease.clone(),
        endpoint: leased.endpoint.clone().unwrap(),
    };
    sandbox.provider.run_hook(&context(sandbox, node, ""), &run).await
}

async fn hook_evidence(sandbox: &Sandbox, node: &Node) -> HookSight {
    match sandbox.inspect(node, None).await {
        Inspection::Present { hook, .. } => hook,
        inspection @ (Inspection::Absent | Inspection::Unknown { .. }) => {
            panic!("the lease is gone: {inspection:?}")
        }
    }
}

fn state(hook_evidence: HookSight) -> HookState {
    let HookSight::Begun { state, .. } = hook_evidence else {
        panic!("expected a started hook: {hook_evidence:?}")
    };
    state
}

#[tokio::test]
async fn hook_gets_the_environment_and_ports_of_its_node() {
    let sandbox = Sandbox::new();
    let boot = BootSpec {
        env: env(&[("GREETING", "hello {slot}")]),
        ports: vec!["http".to_owned()],
        ..sleeper()
    };
    let node = sandbox.node(0, boot);
    let (leased, _workload) = sandbox.up(&node).await;
    let script = "echo $GREETING $LEVELHEAD_HOOK {port:http} $PORT $LEVELHEAD_ORDINAL; pwd >&2";
    hook(&sandbox, &node, &leased, script, 5_000).await.unwrap();
    let port = leased.endpoint.as_ref().unwrap().ports["http"];
    let dir = sandbox.dir(&node);
    let output = sandbox.read_output(&node, "hook-post-start.log").await;
    let want =
        format!("hello web-0 post-start {port} {port} 1\n{}\n", sandbox.data(&node).display());
    assert_eq!(output, want);
    let logs = ProcessProvider::log_paths(&sandbox.provider_env.state_dir, &node.slot);
    assert!(logs.contains(&dir.join("hook-post-start.log")), "{logs:?}");
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn failed_hook_reports_its_status_and_output() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let failure = hook(&sandbox, &node, &leased, "echo no route; exit 4", 5_000).await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Workload));
    assert_eq!(failure.message.as_str(), "the post-start hook exited with 4: no route");
    assert_eq!(sandbox.workload(&node).await, WorkloadState::Running { workload });
    let tail = "no route".into();
    let ended = HookState::Ended { status: ExitStatus::Code(4), tail };
    assert_eq!(state(hook_evidence(&sandbox, &node).await), ended);
    // A failed hook can be run again.
    hook(&sandbox, &node, &leased, "true", 5_000).await.unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn hook_that_cannot_start_is_reported_as_not_run() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, _workload) = sandbox.up(&node).await;
    fs::write(sandbox.data(&node).join("tool"), "no program at all").unwrap();
    let hook = Hook { argv: argv(&["./missing"]), timeout: Millis::new(5_000) };
    let run = HookRun {
        point: POINT,
        session: SessionId::new(1),
        hook,
        request: node.request.clone(),
        lease: leased.lease.clone(),
        endpoint: leased.endpoint.clone().unwrap(),
    };
    let failure = sandbox.provider.run_hook(&context(&sandbox, &node, ""), &run).await.unwrap_err();
    assert_eq!(failure.certainty, Certainty::Definite);
    assert!(failure.message.as_str().contains("was not found"), "{}", failure.message);
    assert_eq!(hook_evidence(&sandbox, &node).await, HookSight::Nothing);
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn timed_out_hook_is_killed_with_its_children() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, _workload) = sandbox.up(&node).await;
    let hangs = "sleep 120 & echo $! > member; wait";
    let failure = hook(&sandbox, &node, &leased, hangs, 3_000).await.unwrap_err();
    assert_eq!(failure.message.as_str(), "the post-start hook timed out");
    let member: i32 = sandbox.read_output(&node, "member").await.trim().parse().unwrap();
    until("its child is gone", || !is_alive(member)).await;
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn completed_hook_does_not_run_again() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, _workload) = sandbox.up(&node).await;
    for _ in 0..2 {
        hook(&sandbox, &node, &leased, "echo ran >> count", 5_000).await.unwrap();
        assert_eq!(sandbox.read_output(&node, "count").await, "ran\n");
        sandbox.restart();
    }
    let ended = HookState::Ended { status: ExitStatus::Code(0), tail: "".into() };
    assert_eq!(state(hook_evidence(&sandbox, &node).await), ended);
    sandbox.destroy(&node, &leased).await.unwrap();
}

/// Edits the record to simulate a driver crash at each stage.
#[tokio::test]
async fn inspection_reports_how_far_an_interrupted_hook_got() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, _workload) = sandbox.up(&node).await;
    assert_eq!(hook_evidence(&sandbox, &node).await, HookSight::Nothing);
    hook(&sandbox, &node, &leased, "true", 5_000).await.unwrap();
    let record = sandbox.dir(&node).join("hook.json");
    let log = sandbox.dir(&node).join("hook-post-start.log");
    let unknown = HookState::Ended { status: ExitStatus::Unknown, tail: "".into() };
    // The process was recorded but its exit was not, so the status is unknown.
    tamper(&record, |json| json["status"] = json!(null));
    assert_eq!(state(hook_evidence(&sandbox, &node).await), unknown);
    let again = hook(&sandbox, &node, &leased, "echo twice > twice", 5_000).await.unwrap_err();
    assert_eq!(again.certainty, Certainty::Ambiguous, "it may have run, so it is not repeated");
    // The output file shows that it was spawned, but the process was not recorded.
    tamper(&record, |json| json["process"] = json!(null));
    assert_eq!(state(hook_evidence(&sandbox, &node).await), unknown);
    // It was marked but never spawned, which counts as not run.
    fs::remove_file(&log).unwrap();
    assert_eq!(hook_evidence(&sandbox, &node).await, HookSight::Nothing);
    hook(&sandbox, &node, &leased, "echo once > once", 5_000).await.unwrap();
    assert_eq!(sandbox.read_output(&node, "once").await, "once\n");
    assert!(!sandbox.data(&node).join("twice").exists());
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn hook_of_an_earlier_driver_is_killed_with_its_node() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let mut next = Sandbox::new();
    (next.provider_env, next.run, next.fence) =
        (sandbox.provider_env.clone(), sandbox.run, sandbox.fence);
    next.restart();
    let waits = "echo $$ > up; sleep 120";
    let left = hook(&sandbox, &node, &leased, waits, 60_000);
    let ends = async {
        let pid: i32 = sandbox.read_output(&node, "up").await.trim().parse().unwrap();
        assert_eq!(state(hook_evidence(&next, &node).await), HookState::Running);
        next.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
        until("the hook is gone", || !is_alive(pid)).await;
    };
    let (failed, ()) = tokio::join!(left, ends);
    assert_eq!(failed.unwrap_err().class, FailureClass::Workload);
    next.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn cancel_interrupts_a_running_hook() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let run = hook(&sandbox, &node, &leased, "echo up > up; sleep 120", 60_000);
    let cancel = async {
        sandbox.read_output(&node, "up").await;
        sandbox.cancel(&node, &leased, &workload, TIMEOUT).await
    };
    let (ran, cancelled) = tokio::join!(run, cancel);
    cancelled.unwrap();
    assert_eq!(ran.unwrap_err().message.as_str(), "the post-start hook was cancelled");
    assert_eq!(
        sandbox.workload(&node).await,
        WorkloadState::Exited { status: ExitStatus::Signal(15), tail: "".into() }
    );
    sandbox.destroy(&node, &leased).await.unwrap();
}
