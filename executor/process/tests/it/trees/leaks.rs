//! No process outlives its node.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
    time::Duration,
};

use executor_plugin::{Provider as _, Stopped};
use reconciler_core::effect::{ExitStatus, WorkloadState};
use serde_json::json;

use super::support::{ESCAPE, pid_in, sigkill, stop};
use crate::sandbox::{Sandbox, TIMEOUT, is_alive, pid_of, script, sleeper, start_of, verifying};

#[tokio::test]
async fn stop_kills_an_escaped_process_and_leaves_other_nodes_alone() {
    let sandbox = Sandbox::new();
    let nodes =
        [0, 1].map(|index| sandbox.node(index, script(&format!("{ESCAPE}; exec sleep 120"))));
    let ups = [sandbox.up(&nodes[0]).await, sandbox.up(&nodes[1]).await];
    let escaped = [
        pid_in(&sandbox, &nodes[0], "escaped").await,
        pid_in(&sandbox, &nodes[1], "escaped").await,
    ];
    assert_eq!(stop(&sandbox, &nodes[0], &ups[0], TIMEOUT).await, Stopped::Gracefully);
    assert_eq!(escaped.map(is_alive), [false, true]);
    sigkill(pid_of(&ups[1].1)).await;
    sandbox.destroy(&nodes[1], &ups[1].0).await.unwrap();
    assert!(!is_alive(escaped[1]));
}

#[tokio::test]
async fn program_that_daemonizes_gets_a_hint_and_leaves_no_copy() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script(ESCAPE));
    let (leased, _) = sandbox.up(&node).await;
    let (status, tail) = sandbox.exited(&node).await;
    assert_eq!(status, ExitStatus::Code(0));
    assert!(tail.contains("Run it in the foreground"), "{tail}");
    let first = pid_in(&sandbox, &node, "escaped").await;
    sandbox.start(&node, &leased, 2).await.unwrap();
    assert!(!is_alive(first), "a second session does not run beside the first one's daemon");
    sandbox.exited(&node).await;
    let second = pid_in(&sandbox, &node, "escaped").await;
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(second));
}

#[tokio::test]
async fn verify_command_leaves_no_process() {
    let sandbox = Sandbox::new();
    // The portable back end finds the processes of a command only by their session or environment.
    let text =
        if executor_os::backend::is_posix() { &ESCAPE.replace("env -i", "") } else { ESCAPE };
    let node = sandbox.node(0, verifying(&[(&["sh", "-c", text], 20_000)]));
    let (leased, workload) = sandbox.up(&node).await;
    assert!(!is_alive(pid_in(&sandbox, &node, "escaped").await));
    assert!(is_alive(pid_of(&workload)));
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn child_that_ignores_the_signal_is_killed_and_reported() {
    let sandbox = Sandbox::new();
    let text = "setsid sh -c 'trap \"\" TERM; echo $$ > child; exec sleep 120' & exec sleep 120";
    let node = sandbox.node(0, script(text));
    let up = sandbox.up(&node).await;
    let child = pid_in(&sandbox, &node, "child").await;
    assert_eq!(stop(&sandbox, &node, &up, Duration::from_millis(200)).await, Stopped::Killed);
    assert!(!is_alive(child));
}

/// Release 0.1 started its nodes directly, with their log files as output and no tag or cgroup.
#[tokio::test]
async fn workers_of_a_node_from_release_0_1_are_killed_after_their_master_died() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let leased = sandbox.create(&node).await.unwrap();
    let text = "env -i /bin/sleep 120 > /dev/null 2>&1 & echo $! > silent; \
                setsid env -i /bin/sh -c 'echo $$ > detached; exec /bin/sleep 120' & exec sleep 120";
    let mut master = Command::new("setsid")
        .args(["sh", "-c", text])
        .current_dir(sandbox.data(&node))
        .stdin(Stdio::null())
        .stdout(File::create(sandbox.dir(&node).join("stdout.log")).unwrap())
        .stderr(File::create(sandbox.dir(&node).join("stderr.log")).unwrap())
        .spawn()
        .unwrap();
    let workers =
        [pid_in(&sandbox, &node, "silent").await, pid_in(&sandbox, &node, "detached").await];
    let pid = i32::try_from(master.id()).unwrap();
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let key = sandbox.context(&node, reconciler_core::effect::CommandKind::StartBootstrap, "1").key;
    let process = json!({"pid": pid, "start": start_of(pid), "boot": boot.trim()});
    let record =
        json!({"process": process, "at": 0, "session": 1, "fence": sandbox.fence, "key": key});
    fs::write(sandbox.dir(&node).join("process.json"), format!("{record}\n")).unwrap();

    let WorkloadState::Running { workload } = sandbox.workload(&node).await else {
        panic!("not adopted")
    };
    let watch = sandbox.provider.watch(&leased.lease, &workload).unwrap();
    master.kill().unwrap();
    master.wait().unwrap();
    assert_eq!(watch.await.status, ExitStatus::Unknown);
    assert_eq!(workers.map(is_alive), [true, true]);
    sandbox.destroy(&node, &leased).await.unwrap();
    assert_eq!(workers.map(is_alive), [false, false]);
}
