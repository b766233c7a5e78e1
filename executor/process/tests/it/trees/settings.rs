//! `stop_signal`, `stop_target`, `stdin` and `user`.

use executor_plugin::Stopped;
use reconciler_core::{
    desired::{StopSignal, StopTarget},
    effect::{ExitStatus, FailureClass},
};

use super::support::{configured, stop};
use crate::sandbox::{Sandbox, TIMEOUT, pid_of, script, sleeper};

#[tokio::test]
async fn next_driver_uses_the_declared_stop_signal() {
    let mut sandbox = Sandbox::new();
    for (index, name, number) in [(0, "INT", 2), (1, "SIGRTMIN+3", 37)] {
        let node = configured(sandbox.node(index, sleeper()), |it| {
            it.stop_signal = StopSignal::parse(name);
        });
        let up = sandbox.up(&node).await;
        sandbox.restart();
        assert_eq!(stop(&sandbox, &node, &up, TIMEOUT).await, Stopped::Gracefully);
        assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Signal(number));
    }
}

#[tokio::test]
async fn with_target_main_a_worker_is_stopped_by_its_parent() {
    let sandbox = Sandbox::new();
    let text = "sh -c 'echo up > up; exec sleep 120' & \
                trap 'kill -USR1 $!; wait $!; echo $? > result; exit 0' TERM; echo set > set; wait";
    let node =
        configured(sandbox.node(0, script(text)), |it| it.stop_target = Some(StopTarget::Main));
    let up = sandbox.up(&node).await;
    sandbox.read_output(&node, "up").await;
    sandbox.read_output(&node, "set").await;
    assert_eq!(stop(&sandbox, &node, &up, TIMEOUT).await, Stopped::Gracefully);
    assert_eq!(sandbox.read_output(&node, "result").await, "138\n", "SIGUSR1, not SIGTERM");
}

#[tokio::test]
async fn open_stdin_blocks_and_a_closed_one_ends() {
    let sandbox = Sandbox::new();
    for (index, open, want) in [(0, true, "124\n"), (1, false, "0\n")] {
        let time = if open { "0.3" } else { "15" };
        let text = format!("timeout {time} cat; echo $? > result");
        let node = configured(sandbox.node(index, script(&text)), |it| it.open_stdin = open);
        sandbox.up(&node).await;
        assert_eq!(sandbox.read_output(&node, "result").await, want);
    }
}

#[tokio::test]
async fn node_knows_its_user_and_an_unknown_user_is_refused() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, script("echo $USER $LOGNAME $(id -un) > names; exec sleep 120"));
    let (_, workload) = sandbox.up(&node).await;
    let names = sandbox.read_output(&node, "names").await;
    let names: Vec<_> = names.split_whitespace().collect();
    assert_eq!(names, [names[2]; 3], "process {}", pid_of(&workload));

    let node =
        configured(sandbox.node(1, sleeper()), |it| it.user = Some("no-such-user".to_owned()));
    let leased = sandbox.create(&node).await.unwrap();
    let failure = sandbox.start(&node, &leased, 1).await.unwrap_err();
    assert_eq!(failure.class, FailureClass::Invalid);
    assert!(failure.message.as_str().contains("no such user"), "{}", failure.message);
}
