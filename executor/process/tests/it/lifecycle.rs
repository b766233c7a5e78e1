//! The process provider: conformance, leases, exits, ports, logs and ownership.

use std::{fs, sync::Arc, time::Duration};

use executor_kit::{conformance::SuiteOptions, conformance::run};
use executor_plugin::{Provider, ProviderFactory};
use executor_process::{ProcessFactory, ProcessProvider};
use reconciler_core::{
    effect::{Certainty, ExitStatus, FailureClass, Inspection, LeaseRevision, Listing},
    id::Fence,
    observed::ProviderMetadata,
};
use rustix::process::{Pid, Signal, kill_process};

use crate::sandbox::{Sandbox, TIMEOUT, argv, is_alive, pid_of, script, sleeper, until};

fn sigkill(pid: i32) {
    kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
}

#[tokio::test]
async fn process_provider_passes_the_conformance_suite() {
    let sandbox = Sandbox::new();
    let (provider, group) = ("process".parse().unwrap(), "trial".parse().unwrap());
    let mut options = SuiteOptions::new(provider, group, sandbox.run);
    options.bound = TIMEOUT;
    let report = run(Arc::clone(&sandbox.provider) as Arc<dyn Provider>, options).await;
    assert!(report.passed(), "{report}");
    assert!(!report.to_string().contains("skipped"), "{report}");
    fs::remove_dir_all(sandbox.provider_env.state_dir.join("data")).unwrap();
    until("nothing but the fence is left", || {
        let entries = fs::read_dir(&sandbox.provider_env.state_dir).unwrap();
        entries.map(|entry| entry.unwrap().file_name()).eq(["fence"])
    })
    .await;
}

#[tokio::test]
async fn killed_node_is_noticed_and_its_status_survives_a_restart() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let watch = sandbox.provider.watch(&leased.lease, &workload).unwrap();
    let watch = tokio::spawn(watch);
    sigkill(pid_of(&workload));
    let exit = tokio::time::timeout(TIMEOUT, watch).await.unwrap().unwrap();
    assert_eq!(exit.status, ExitStatus::Signal(9));
    sandbox.restart();
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Signal(9));
    let again = sandbox.provider.watch(&leased.lease, &workload).unwrap();
    assert_eq!(again.await.status, ExitStatus::Signal(9));
    sandbox.destroy(&node, &leased).await.unwrap();
}

/// The status is recorded before the process is reaped.
#[tokio::test]
async fn every_watcher_gets_the_exit_status() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script("read line < go; exit 7"));
    let leased = sandbox.create(&node).await.unwrap();
    let fifo = sandbox.data(&node).join("go");
    executor_os::sys::make_fifo(&fifo).unwrap();
    rustix::fs::chmod(&fifo, rustix::fs::Mode::RWXU).unwrap();
    let workload = sandbox.start(&node, &leased, 1).await.unwrap();
    let watches: Vec<_> = (0..8)
        .map(|_| tokio::spawn(sandbox.provider.watch(&leased.lease, &workload).unwrap()))
        .collect();
    tokio::task::spawn_blocking(move || fs::write(fifo, "go\n").unwrap()).await.unwrap();
    for watch in watches {
        assert_eq!(watch.await.unwrap().status, ExitStatus::Code(7));
    }
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Code(7));
}

#[tokio::test]
async fn immediate_exit_gives_status_and_redacted_output() {
    let sandbox = Sandbox::new();
    let text =
        r"printf 'ready\n'; printf 'api_token=hunter2 \033[31mred\a\nno such host\n' >&2; exit 3";
    let node = sandbox.node(0, script(text));
    sandbox.up(&node).await;
    let (status, tail) = sandbox.exited(&node).await;
    assert_eq!(status, ExitStatus::Code(3));
    assert_eq!(tail, "↵ api_token=[redacted] red ↵ no such host");
}

#[tokio::test]
async fn foreign_lease_is_never_touched() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let owner = fs::read(sandbox.dir(&node).join("owner.json")).unwrap();
    let run = std::mem::replace(&mut sandbox.run, reconciler_core::id::Uuid::from_bytes([9; 16]));
    let other = sandbox.node(0, sleeper());
    let failures = [
        sandbox.create(&other).await.unwrap_err(),
        sandbox.destroy(&other, &leased).await.unwrap_err(),
        sandbox.cancel(&other, &leased, &workload, Duration::ZERO).await.unwrap_err(),
        sandbox.start(&other, &leased, 1).await.unwrap_err(),
    ];
    for failure in failures {
        assert_eq!(
            (failure.certainty, failure.class),
            (Certainty::Definite, FailureClass::Invalid)
        );
    }
    assert!(matches!(sandbox.inspect(&other, None).await, Inspection::Unknown { .. }));
    assert_eq!(sandbox.provider.list_owned(sandbox.run).await, Listing::Complete(Vec::new()));
    assert_eq!(fs::read(sandbox.dir(&node).join("owner.json")).unwrap(), owner);
    assert!(is_alive(pid_of(&workload)));
    sandbox.run = run;
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn malformed_owner_file_makes_the_listing_partial() {
    let sandbox = Sandbox::new();
    let (good, bad) = (sandbox.node(0, sleeper()), sandbox.node(1, sleeper()));
    sandbox.create(&good).await.unwrap();
    sandbox.create(&bad).await.unwrap();
    fs::write(sandbox.dir(&bad).join("owner.json"), "{").unwrap();
    let Listing::Partial(listed, why) = sandbox.provider.list_owned(sandbox.run).await else {
        panic!("the listing should be partial");
    };
    assert_eq!(listed.iter().map(|lease| lease.attempt).collect::<Vec<_>>(), [good.attempt.uuid]);
    assert!(why.as_str().contains("web-1.1"), "{why}");
    assert!(matches!(sandbox.inspect(&bad, None).await, Inspection::Unknown { .. }));
}

#[tokio::test]
async fn newer_driver_fences_out_an_older_one() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let older = (Arc::clone(&sandbox.provider), sandbox.fence);
    sandbox.restart();
    sandbox.create(&node).await.unwrap();
    let newer = (std::mem::replace(&mut sandbox.provider, older.0), sandbox.fence);
    sandbox.fence = older.1;
    for failure in [
        sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap_err(),
        sandbox.destroy(&node, &leased).await.unwrap_err(),
        sandbox.create(&sandbox.node(1, sleeper())).await.unwrap_err(),
        sandbox.start(&node, &leased, 2).await.unwrap_err(),
    ] {
        assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Fenced));
    }
    assert!(is_alive(pid_of(&workload)));
    (sandbox.provider, sandbox.fence) = newer;
    sandbox.destroy(&node, &leased).await.unwrap();
    assert_eq!(
        fs::read_to_string(sandbox.provider_env.state_dir.join("fence")).unwrap().parse(),
        Ok(6)
    );
    assert_eq!(sandbox.fence, Fence::new(6));
}

#[tokio::test]
async fn stop_sends_sigterm_then_sigkill_to_the_whole_group() {
    let sandbox = Sandbox::new();
    let graceful =
        script("trap 'echo bye > bye; exit 0' TERM; echo up > up; while :; do sleep 0.01; done");
    let graceful = sandbox.node(0, graceful);
    let (leased, workload) = sandbox.up(&graceful).await;
    sandbox.read_output(&graceful, "up").await;
    sandbox.cancel(&graceful, &leased, &workload, TIMEOUT).await.unwrap();
    assert_eq!(sandbox.read_output(&graceful, "bye").await, "bye\n");
    assert_eq!(sandbox.exited(&graceful).await.0, ExitStatus::Code(0));

    let stubborn = "trap '' TERM; sleep 120 & echo $! > member; wait; sleep 120";
    let stubborn = sandbox.node(1, script(stubborn));
    let (leased, workload) = sandbox.up(&stubborn).await;
    let member: i32 = sandbox.read_output(&stubborn, "member").await.trim().parse().unwrap();
    sandbox.cancel(&stubborn, &leased, &workload, Duration::from_millis(50)).await.unwrap();
    assert_eq!(sandbox.exited(&stubborn).await.0, ExitStatus::Signal(9));
    until("the member of the group is gone", || !is_alive(member)).await;
}

#[tokio::test]
async fn processes_that_outlive_their_leader_are_killed() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script("sleep 120 & echo $! > member; exit 0"));
    let (leased, _) = sandbox.up(&node).await;
    let member: i32 = sandbox.read_output(&node, "member").await.trim().parse().unwrap();
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Code(0));
    assert!(is_alive(member));
    sandbox.destroy(&node, &leased).await.unwrap();
    until("the member is gone", || !is_alive(member)).await;
}

/// `owner.json` keeps the ports across a restart.
#[tokio::test]
async fn ports_are_reserved_and_expanded() {
    let mut sandbox = Sandbox::new();
    let text =
        "echo {slot} {index} {group} {port} {port:admin} $LEVELHEAD_SLOT $LISTEN > out; sleep 120";
    let mut boot = script(text);
    boot.ports = argv(&["http", "admin"]);
    boot.env = crate::sandbox::env(&[("LISTEN", "127.0.0.1:{port:http}")]);
    let node = sandbox.node(3, boot.clone());
    let (leased, _) = sandbox.up(&node).await;
    let ports = leased.endpoint.clone().unwrap().ports;
    let (http, admin) = (ports["http"], ports["admin"]);
    assert_ne!(http, admin);
    let want = format!("web-3 3 web {http} {admin} web-3 127.0.0.1:{http}\n");
    assert_eq!(sandbox.read_output(&node, "out").await, want);
    sandbox.restart();
    assert_eq!(sandbox.create(&node).await.unwrap(), leased);

    boot.command = argv(&["sh", "-c", "echo {port:grpc}"]);
    let refused = sandbox.create(&sandbox.node(4, boot)).await.unwrap_err();
    assert_eq!((refused.certainty, refused.class), (Certainty::Definite, FailureClass::Invalid));
}

#[tokio::test]
async fn bare_port_placeholder_gets_one_port() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script("echo {port} $PORT > out; sleep 120"));
    let (leased, _) = sandbox.up(&node).await;
    let port = leased.endpoint.unwrap().ports["main"];
    assert_eq!(sandbox.read_output(&node, "out").await, format!("{port} {port}\n"));
}

#[tokio::test]
async fn node_starts_with_clean_environment_signals_and_descriptors() {
    let sandbox = Sandbox::new();
    let text = "env > env; ls /proc/self/fd | wc -l > fds; cat /proc/self/status > status; \
                echo up > up; sleep 120";
    let node = sandbox.node(0, script(text));
    let (_, workload) = sandbox.up(&node).await;
    sandbox.read_output(&node, "up").await;
    let env = sandbox.read_output(&node, "env").await;
    assert!(!env.contains("CARGO"), "{env}");
    assert!(env.contains(&format!("LEVELHEAD_ATTEMPT={}", node.attempt.uuid)), "{env}");
    // The three standard streams, plus the one with which `ls` reads the directory. The portable back
    // end adds its mark file.
    let expected = if executor_os::backend::is_posix() { "5" } else { "4" };
    assert_eq!(sandbox.read_output(&node, "fds").await.trim(), expected);
    let status = sandbox.read_output(&node, "status").await;
    let field = |name: &str| status.lines().find(|line| line.starts_with(name)).unwrap();
    assert!(field("SigBlk:").ends_with("0000000000000000"), "{status}");
    // The C library reserves two real-time signals, and leaves them ignored in spawned processes.
    let ignored = field("SigIgn:").split_whitespace().last().unwrap();
    assert_eq!(u64::from_str_radix(ignored, 16).unwrap() & 0x7fff_ffff, 0, "{status}");
    assert_eq!(field("NSsid:").split_whitespace().last().unwrap(), workload.get("pid").unwrap());
}

#[tokio::test]
async fn output_is_rotated_by_size() {
    let sandbox = Sandbox::with_log_cap(4096);
    let text =
        "i=0; while [ $i -lt 1000 ]; do echo line $i; i=$((i+1)); done; echo up > up; sleep 120";
    let node = sandbox.node(0, script(text));
    sandbox.up(&node).await;
    sandbox.read_output(&node, "up").await;
    let read = |name| fs::read_to_string(sandbox.dir(&node).join(name)).unwrap_or_default();
    until("the last line is logged", || read("stdout.log").ends_with("line 999\n")).await;
    let (old, new) = (read("stdout.log.1"), read("stdout.log"));
    assert!(old.len() <= 4096 && new.len() <= 4096, "{} and {} bytes", old.len(), new.len());
    let lines: Vec<_> = old.lines().chain(new.lines()).map(str::to_owned).collect();
    assert_eq!(lines, (1000 - lines.len()..1000).map(|i| format!("line {i}")).collect::<Vec<_>>());
    let paths = ProcessProvider::log_paths(&sandbox.provider_env.state_dir, &node.slot);
    let names: Vec<_> = paths.iter().map(|path| path.file_name().unwrap()).collect();
    assert_eq!(names, ["stdout.log.1", "stdout.log", "stderr.log"]);
}

/// The output outlives the leases, until the slot is removed.
#[tokio::test]
async fn output_of_the_last_three_attempts_is_kept() {
    let sandbox = Sandbox::with_log_cap(4096);
    let slot = sandbox.node(0, sleeper()).slot;
    let kept = || {
        let paths = ProcessFactory.previous_log_paths(&sandbox.provider_env, &slot);
        assert!(paths.iter().all(|path| fs::metadata(path).unwrap().len() <= 4096));
        let text: String = paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect();
        text.replace('\0', "")
    };
    for ordinal in 8..=11 {
        let text = format!("head -c 9000 /dev/zero; echo {ordinal} >&2; exit 3");
        let node = sandbox.attempt(0, ordinal, script(&text));
        let (leased, _) = sandbox.up(&node).await;
        sandbox.exited(&node).await;
        sandbox.destroy(&node, &leased).await.unwrap();
    }
    assert_eq!(kept(), "9\n10\n11\n");
    assert_eq!(sandbox.provider.list_owned(sandbox.run).await, Listing::Complete(Vec::new()));
    sandbox.provider.forget(&slot, Fence::new(sandbox.fence.get() - 1));
    assert_eq!(kept(), "9\n10\n11\n", "a stale driver removes nothing");

    let node = sandbox.attempt(0, 12, script("echo healthy; exec sleep 120"));
    let (leased, workload) = sandbox.up(&node).await;
    sandbox.read_output(&node, "stdout.log").await;
    sandbox.complete(&node, &leased, &workload).await.unwrap();
    assert_eq!(kept(), "9\n10\n11\n", "a healthy successor removes nothing");
    sandbox.cancel(&node, &leased, &workload, TIMEOUT).await.unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
    assert_eq!(kept(), "10\n11\nhealthy\n");
    sandbox.provider.forget(&slot, sandbox.fence);
    assert_eq!(kept(), "");
}

#[tokio::test]
async fn stopping_and_destroying_an_absent_lease_succeeds_and_writes_nothing() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let other = Sandbox::new();
    let leased = other.create(&node).await.unwrap();
    sandbox.cancel(&node, &leased, &ProviderMetadata::default(), TIMEOUT).await.unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
    assert_eq!(sandbox.inspect(&node, Some(&leased)).await, Inspection::Absent);
    assert_eq!(sandbox.provider.list_owned(sandbox.run).await, Listing::Complete(Vec::new()));
    assert!(!sandbox.provider_env.state_dir.exists());
}

#[test]
fn options_are_checked_all_at_once() {
    let options = [("log_max_bytes", 1.into()), ("colour", "red".into())];
    let options = options.map(|(key, value)| (key.to_owned(), value)).into();
    let problems = ProcessFactory.validate(&options);
    let keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
    assert_eq!(keys, ["colour", "log_max_bytes"]);
}

#[tokio::test]
async fn lease_is_not_adopted_for_another_revision() {
    let mut sandbox = Sandbox::new();
    let (node, other) = (sandbox.node(0, sleeper()), sandbox.node(0, script("exit 7")));
    let leased = sandbox.create(&node).await.unwrap();
    sandbox.restart();
    let failure = sandbox.create(&other).await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Invalid));
    let Listing::Complete(owned) = sandbox.provider.list_owned(sandbox.run).await else { panic!() };
    assert_eq!(owned[0].revision, Some(LeaseRevision::new(node.request.revision)));
    sandbox.destroy(&node, &leased).await.unwrap();
}
