//! Command probes of local processes.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{Leased, ProbeCall, Provider as _};
use reconciler_core::{
    desired::{BootSpec, ProbeKind},
    observed::{ProbeAnswer, ProviderMetadata},
};

use crate::sandbox::{Node, Sandbox, argv, env, is_alive, pid_of, sleeper, until};

#[track_caller]
fn assert_fails_with(answer: &ProbeAnswer, words: &str) {
    let ProbeAnswer::Failed(message) = answer else { panic!("it failed: {answer:?}") };
    assert!(message.as_str().contains(words), "{message}");
}

/// An exec probe with a timeout of `ms` milliseconds.
fn exec_probe(
    node: &Node,
    leased: &Leased,
    workload: &ProviderMetadata,
    words: &[&str],
    ms: u64,
) -> ProbeCall {
    ProbeCall {
        request: node.request.clone(),
        lease: leased.lease.clone(),
        workload: workload.clone(),
        kind: ProbeKind::Liveness,
        argv: argv(words),
        timeout: Duration::from_millis(ms),
    }
}

#[tokio::test]
async fn exec_probe_runs_in_the_environment_of_its_node() {
    let sandbox = Sandbox::new();
    let boot = BootSpec {
        env: env(&[("GREETING", "hello {slot}")]),
        ports: vec!["http".to_owned()],
        ..sleeper()
    };
    let node = sandbox.node(0, boot);
    let (leased, workload) = sandbox.up(&node).await;
    let call = |words: &[&str], ms| exec_probe(&node, &leased, &workload, words, ms);
    let answer = async |words: &[&str], ms| sandbox.provider.probe(&call(words, ms)).await;
    let same = "test \"$GREETING $LEVELHEAD_SLOT {port:http}\" = \"hello web-0 web-0 $PORT\"";
    assert_eq!(answer(&["sh", "-c", same], 5_000).await, ProbeAnswer::Passed);
    let failed = answer(&["sh", "-c", "echo no route >&2; exit 3"], 5_000).await;
    assert_fails_with(&failed, "the command exited with 3: no route");
    assert_eq!(
        answer(&["true"], 5_000).await,
        ProbeAnswer::Passed,
        "earlier output does not carry over"
    );
    assert_fails_with(&answer(&["./missing"], 5_000).await, "was not found");
    let started = Instant::now();
    let hangs = "sleep 120 & echo $! > member; wait";
    assert_fails_with(&answer(&["sh", "-c", hangs], 3_000).await, "timed out");
    assert!(started.elapsed() < Duration::from_mins(1), "it was not waited for");
    let member: i32 = sandbox.read_output(&node, "member").await.trim().parse().unwrap();
    until("its child is gone", || !is_alive(member)).await;
    sandbox.destroy(&node, &leased).await.unwrap();
    let gone = sandbox.provider.probe(&call(&["true"], 5_000)).await;
    assert!(matches!(gone, ProbeAnswer::Unknown(_)), "no probe runs without a lease: {gone:?}");
}

/// The next driver kills them, with their children, before it probes. It does not mistake them for
/// the workload.
#[tokio::test]
async fn probes_of_an_earlier_driver_are_killed() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let call = |words: &[&str], ms| exec_probe(&node, &leased, &workload, words, ms);
    let earlier = Arc::clone(&sandbox.provider);
    let hangs = call(&["sh", "-c", "sleep 120 & echo $! > member; wait"], 100_000);
    let pending = tokio::spawn(async move { earlier.probe(&hangs).await });
    let member: i32 = sandbox.read_output(&node, "member").await.trim().parse().unwrap();
    sandbox.restart();
    assert_eq!(sandbox.provider.probe(&call(&["true"], 5_000)).await, ProbeAnswer::Passed);
    assert!(!is_alive(member), "the probe's child is gone");
    assert_fails_with(&pending.await.unwrap(), "signal 9");
    assert!(is_alive(pid_of(&workload)), "the workload keeps running");
    sandbox.destroy(&node, &leased).await.unwrap();
}
