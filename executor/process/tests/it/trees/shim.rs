//! The shim's log files, its lifetime, and what happens when it is killed.

use std::fs;

use reconciler_core::effect::{ExitStatus, WorkloadState};

use super::support::{ESCAPE, parent_of, pid_in, sigkill};
use crate::sandbox::{Sandbox, is_alive, pid_of, script, sleeper, until};

#[tokio::test]
async fn writing_to_dev_stderr_erases_nothing() {
    let sandbox = Sandbox::new();
    let node =
        sandbox.node(0, script("echo one >&2; echo two > /dev/stderr; echo three > /dev/stderr"));
    sandbox.up(&node).await;
    assert_eq!(
        sandbox.exited(&node).await,
        (ExitStatus::Code(0), "↵ one ↵ two ↵ three".to_owned())
    );
}

#[tokio::test]
async fn shim_exits_with_its_last_node() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let shim = parent_of(pid_of(&workload));
    let shim_pid = rustix::process::Pid::from_raw(shim).unwrap();
    assert!(executor_os::table::is_named(shim_pid, "levelhead-shim"));
    let cgroups = fs::read_to_string(format!("/proc/{}/cgroup", pid_of(&workload))).unwrap();
    let cgroup = cgroups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    sandbox.destroy(&node, &leased).await.unwrap();
    until("the shim is gone", || !is_alive(shim)).await;
    if cgroup.contains("levelhead.web-0.1.") {
        let exists = |mount: &str| fs::exists(format!("{mount}/{cgroup}")).unwrap();
        assert!(!exists("/sys/fs/cgroup") && !exists("/sys/fs/cgroup/unified"), "{cgroup}");
    }
}

/// The node writes more than a pipe holds, so it finishes only if a new shim reads its output.
#[tokio::test]
async fn killed_shim_is_replaced_and_its_node_keeps_running_and_logging() {
    let sandbox = Sandbox::new();
    let text =
        format!("{ESCAPE}; until [ -e go ]; do sleep 0.01; done; seq 100000; exec sleep 120");
    let node = sandbox.node(0, script(&text));
    let (leased, workload) = sandbox.up(&node).await;
    let escaped = pid_in(&sandbox, &node, "escaped").await;
    sigkill(parent_of(pid_of(&workload))).await;
    fs::write(sandbox.data(&node).join("go"), "").unwrap();
    let log = || fs::read_to_string(sandbox.dir(&node).join("stdout.log")).unwrap();
    until("all output is logged", || log().ends_with("\n100000\n")).await;
    assert_eq!(log().lines().count(), 100_000);
    assert_eq!(
        sandbox.workload(&node).await,
        WorkloadState::Running { workload: workload.clone() }
    );
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(pid_of(&workload)) && !is_alive(escaped));
    until("the new shim is gone", || !sandbox.provider_env.state_dir.join("shim.sock").exists())
        .await;
}
