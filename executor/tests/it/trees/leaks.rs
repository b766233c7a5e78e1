//! No process outlives its node.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
    time::Duration,
};

use executor::plugin::{Provider as _, Stopped};
use reconciler_core::effect::{ExitStatus, WorkloadState};
use serde_json::json;

use super::support::{ESCAPE, pid_in, sigkill, stop};
use crate::ward::{BOUND, Ward, is_alive, pid_of, script, start_of, stays, verifying};

#[tokio::test]
async fn a_stop_ends_a_process_that_escaped_and_leaves_other_nodes_alone() {
    let ward = Ward::new();
    let nodes = [0, 1].map(|index| ward.node(index, script(&format!("{ESCAPE}; exec sleep 120"))));
    let ups = [ward.up(&nodes[0]).await, ward.up(&nodes[1]).await];
    let escaped =
        [pid_in(&ward, &nodes[0], "escaped").await, pid_in(&ward, &nodes[1], "escaped").await];
    assert_eq!(stop(&ward, &nodes[0], &ups[0], BOUND).await, Stopped::Gracefully);
    assert_eq!(escaped.map(is_alive), [false, true]);
    sigkill(pid_of(&ups[1].1)).await;
    ward.destroy(&nodes[1], &ups[1].0).await.unwrap();
    assert!(!is_alive(escaped[1]));
}

#[tokio::test]
async fn a_program_that_daemonizes_gets_a_hint_and_leaves_no_copy() {
    let ward = Ward::new();
    let node = ward.node(0, script(ESCAPE));
    let (leased, _) = ward.up(&node).await;
    let (status, tail) = ward.exited(&node).await;
    assert_eq!(status, ExitStatus::Code(0));
    assert!(tail.contains("Run it in the foreground"), "{tail}");
    let first = pid_in(&ward, &node, "escaped").await;
    ward.start(&node, &leased, 2).await.unwrap();
    assert!(!is_alive(first), "a second session does not run beside the first one's daemon");
    ward.exited(&node).await;
    let second = pid_in(&ward, &node, "escaped").await;
    ward.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(second));
}

#[tokio::test]
async fn a_verify_command_leaves_no_process() {
    let ward = Ward::new();
    let node = ward.node(0, verifying(&[(&["sh", "-c", ESCAPE], 20_000)]));
    let (leased, workload) = ward.up(&node).await;
    assert!(!is_alive(pid_in(&ward, &node, "escaped").await));
    assert!(is_alive(pid_of(&workload)));
    ward.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn a_child_that_ignores_the_signal_is_killed_and_reported() {
    let ward = Ward::new();
    let text = "setsid sh -c 'trap \"\" TERM; echo $$ > child; exec sleep 120' & exec sleep 120";
    let node = ward.node(0, script(text));
    let up = ward.up(&node).await;
    let child = pid_in(&ward, &node, "child").await;
    assert_eq!(stop(&ward, &node, &up, Duration::from_millis(200)).await, Stopped::Killed);
    assert!(!is_alive(child));
}

/// Release 0.1 started its nodes directly, with their log files as output and no tag or cgroup.
#[tokio::test]
async fn the_workers_of_a_node_from_release_0_1_are_ended_after_their_master_died() {
    let ward = Ward::new();
    let node = ward.node(0, stays());
    let leased = ward.create(&node).await.unwrap();
    let text = "env -i /bin/sleep 120 > /dev/null 2>&1 & echo $! > silent; \
                setsid env -i /bin/sh -c 'echo $$ > detached; exec /bin/sleep 120' & exec sleep 120";
    let mut master = Command::new("setsid")
        .args(["sh", "-c", text])
        .current_dir(ward.data(&node))
        .stdin(Stdio::null())
        .stdout(File::create(ward.dir(&node).join("stdout.log")).unwrap())
        .stderr(File::create(ward.dir(&node).join("stderr.log")).unwrap())
        .spawn()
        .unwrap();
    let workers = [pid_in(&ward, &node, "silent").await, pid_in(&ward, &node, "detached").await];
    let pid = i32::try_from(master.id()).unwrap();
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let key = ward.context(&node, reconciler_core::effect::CommandKind::StartBootstrap, "1").key;
    let process = json!({"pid": pid, "start": start_of(pid), "boot": boot.trim()});
    let record =
        json!({"process": process, "at": 0, "session": 1, "fence": ward.fence, "key": key});
    fs::write(ward.dir(&node).join("process.json"), format!("{record}\n")).unwrap();

    let WorkloadState::Running { workload } = ward.workload(&node).await else {
        panic!("not adopted")
    };
    let watch = ward.provider.watch(&leased.lease, &workload).unwrap();
    master.kill().unwrap();
    master.wait().unwrap();
    assert_eq!(watch.await.status, ExitStatus::Unknown);
    assert_eq!(workers.map(is_alive), [true, true]);
    ward.destroy(&node, &leased).await.unwrap();
    assert_eq!(workers.map(is_alive), [false, false]);
}
