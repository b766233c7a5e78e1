//! Bootstrap sessions of the process provider: verify commands, failed starts and repeated starts.

use std::{fs, os::unix::fs::PermissionsExt, time::Duration};

use reconciler_core::{
    desired::BootSpec,
    effect::{Certainty, ExitStatus, FailureClass, WorkloadState},
    observed::{ProviderMetadata, SessionStage},
};

use crate::sandbox::{Sandbox, TIMEOUT, argv, is_alive, pid_of, script, sleeper, until, verifying};

#[tokio::test]
async fn verify_commands_run_before_the_workload() {
    let sandbox = Sandbox::new();
    let boot = BootSpec {
        command: argv(&["sh", "-c", "cat first second > out; sleep 120"]),
        ..verifying(&[
            (&["sh", "-c", "echo 1 > first"], 5_000),
            (&["sh", "-c", "test -f first && echo {index} > second"], 5_000),
        ])
    };
    let node = sandbox.node(2, boot);
    sandbox.up(&node).await;
    assert_eq!(sandbox.read_output(&node, "out").await, "1\n2\n");
    assert_eq!(
        sandbox.stages(),
        [
            SessionStage::Created,
            SessionStage::StdoutStreaming,
            SessionStage::BootChecking,
            SessionStage::BootChecking,
            SessionStage::SwactorStarting,
            SessionStage::WaitingForSwactorJoin,
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn log_of_a_busy_node_is_rotated_between_listings() {
    let sandbox = Sandbox::with_log_cap(4096);
    let node = sandbox.node(0, script("while :; do head -c 500 /dev/zero; sleep 0.005; done"));
    let (leased, workload) = sandbox.up(&node).await;
    let old = sandbox.dir(&node).join("stdout.log.1");
    let new = sandbox.dir(&node).join("stdout.log");
    for _ in 0..3 {
        until("it is rotated", || fs::remove_file(&old).is_ok()).await;
        for file in [&old, &new] {
            assert!(fs::metadata(file).map_or(0, |facts| facts.len()) <= 4096);
        }
    }
    sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn failed_verify_command_stops_the_session() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, verifying(&[(&["sh", "-c", "echo no disk; exit 4"], 5_000)]));
    let leased = sandbox.create(&node).await.unwrap();
    let failure = sandbox.start(&node, &leased, 1).await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Workload));
    assert_eq!(failure.message.as_str(), "verify command 1 of 1 exited with 4: no disk");
    assert_eq!(sandbox.stages().last(), Some(&SessionStage::BootCheckFailed));
    assert_eq!(sandbox.workload(&node).await, WorkloadState::Absent);
}

#[tokio::test]
async fn timed_out_verify_command_is_killed_with_its_children() {
    let sandbox = Sandbox::new();
    let hangs: &[&str] = &["sh", "-c", "sleep 120 & echo $! > member; wait"];
    let node = sandbox.node(0, verifying(&[(hangs, 3_000)]));
    let leased = sandbox.create(&node).await.unwrap();
    let failure = sandbox.start(&node, &leased, 1).await.unwrap_err();
    assert_eq!(failure.message.as_str(), "verify command 1 of 1 timed out");
    let member: i32 = sandbox.read_output(&node, "member").await.trim().parse().unwrap();
    until("its child is gone", || !is_alive(member)).await;
}

#[tokio::test]
async fn cancel_interrupts_a_verify_command() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, verifying(&[(&["sh", "-c", "echo up > up; sleep 120"], 60_000)]));
    let leased = sandbox.create(&node).await.unwrap();
    let start = sandbox.start(&node, &leased, 1);
    let cancel = async {
        sandbox.read_output(&node, "up").await;
        assert_eq!(sandbox.workload(&node).await, WorkloadState::Unknown);
        sandbox.cancel(&node, &leased, &ProviderMetadata::default(), TIMEOUT).await
    };
    let (started, cancelled) = tokio::join!(start, cancel);
    cancelled.unwrap();
    assert_eq!(started.unwrap_err().class, FailureClass::Workload);
    assert_eq!(sandbox.stages().last(), Some(&SessionStage::Cancelled));
    assert_eq!(sandbox.workload(&node).await, WorkloadState::Absent);
}

#[tokio::test]
async fn program_that_cannot_run_is_explained() {
    let sandbox = Sandbox::new();
    let plain = sandbox.provider_env.base_dir.join("plain");
    fs::write(&plain, "no program\n").unwrap();
    let odd = sandbox.provider_env.base_dir.join("odd");
    fs::write(&odd, "#!/nowhere/sh\n").unwrap();
    fs::set_permissions(&odd, fs::Permissions::from_mode(0o755)).unwrap();
    let rows = [
        ("no-such-program-here", "was not found in PATH"),
        ("./missing", "was not found"),
        ("./plain", "is not an executable file"),
        ("./odd", "interpreter in its first line was not found"),
    ];
    for (index, (program, want)) in (0..).zip(rows) {
        let boot = BootSpec { command: argv(&[program]), ..BootSpec::default() };
        let node = sandbox.node(index, boot);
        let leased = sandbox.create(&node).await.unwrap();
        let failure = sandbox.start(&node, &leased, 1).await.unwrap_err();
        assert_eq!(failure.class, FailureClass::Workload);
        assert!(failure.message.as_str().contains(want), "{program}: {}", failure.message);
        assert_eq!(sandbox.stages().last(), Some(&SessionStage::StartFailed));
        assert_eq!(sandbox.workload(&node).await, WorkloadState::Absent, "{program}");
    }
}

/// Only a new session starts the workload again.
#[tokio::test]
async fn repeated_start_does_not_run_the_workload_twice() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script("echo ran >> runs; exit 0"));
    let (leased, first) = sandbox.up(&node).await;
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Code(0));
    assert_eq!(sandbox.start(&node, &leased, 1).await.unwrap(), first);
    assert_eq!(fs::read_to_string(sandbox.data(&node).join("runs")).unwrap(), "ran\n");
    let second = sandbox.start(&node, &leased, 2).await.unwrap();
    assert_ne!(second, first);
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Code(0));
    assert_eq!(fs::read_to_string(sandbox.data(&node).join("runs")).unwrap(), "ran\nran\n");
}

#[tokio::test]
async fn completing_needs_a_running_workload() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let kind = reconciler_core::effect::CommandKind::BootstrapConvergenceObserved;
    let ctx = sandbox.context(&node, kind, "");
    let complete = || {
        executor_plugin::Provider::complete_bootstrap(
            &*sandbox.provider,
            &ctx,
            &leased.lease,
            &workload,
        )
    };
    complete().await.unwrap();
    assert!(is_alive(pid_of(&workload)));
    sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
    let failure = complete().await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Workload));
}
