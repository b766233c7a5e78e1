//! `stop_signal`, `stop_target`, `stdin` and `user`.

use executor::plugin::Stopped;
use reconciler_core::{
    desired::{StopSignal, StopTarget},
    effect::{ExitStatus, FailureClass},
};

use super::support::{configured, stop};
use crate::ward::{BOUND, Ward, pid_of, script, stays};

#[tokio::test]
async fn the_next_driver_uses_the_declared_stop_signal() {
    let mut ward = Ward::new();
    for (index, name, number) in [(0, "INT", 2), (1, "SIGRTMIN+3", 37)] {
        let node =
            configured(ward.node(index, stays()), |it| it.stop_signal = StopSignal::parse(name));
        let up = ward.up(&node).await;
        ward.restart();
        assert_eq!(stop(&ward, &node, &up, BOUND).await, Stopped::Gracefully);
        assert_eq!(ward.exited(&node).await.0, ExitStatus::Signal(number));
    }
}

#[tokio::test]
async fn with_target_main_a_worker_is_stopped_by_its_parent() {
    let ward = Ward::new();
    let text = "sh -c 'echo up > up; exec sleep 120' & \
                trap 'kill -USR1 $!; wait $!; echo $? > result; exit 0' TERM; echo set > set; wait";
    let node = configured(ward.node(0, script(text)), |it| it.stop_target = Some(StopTarget::Main));
    let up = ward.up(&node).await;
    ward.wrote(&node, "up").await;
    ward.wrote(&node, "set").await;
    assert_eq!(stop(&ward, &node, &up, BOUND).await, Stopped::Gracefully);
    assert_eq!(ward.wrote(&node, "result").await, "138\n", "SIGUSR1, not SIGTERM");
}

#[tokio::test]
async fn an_open_stdin_blocks_and_a_closed_one_ends() {
    let ward = Ward::new();
    for (index, open, want) in [(0, true, "124\n"), (1, false, "0\n")] {
        let time = if open { "0.3" } else { "15" };
        let text = format!("timeout {time} cat; echo $? > result");
        let node = configured(ward.node(index, script(&text)), |it| it.open_stdin = open);
        ward.up(&node).await;
        assert_eq!(ward.wrote(&node, "result").await, want);
    }
}

#[tokio::test]
async fn a_node_knows_its_user_and_an_unknown_user_is_refused() {
    let ward = Ward::new();
    let node = ward.node(0, script("echo $USER $LOGNAME $(id -un) > names; exec sleep 120"));
    let (_, workload) = ward.up(&node).await;
    let names = ward.wrote(&node, "names").await;
    let names: Vec<_> = names.split_whitespace().collect();
    assert_eq!(names, [names[2]; 3], "process {}", pid_of(&workload));

    let node = configured(ward.node(1, stays()), |it| it.user = Some("no-such-user".to_owned()));
    let leased = ward.create(&node).await.unwrap();
    let failure = ward.start(&node, &leased, 1).await.unwrap_err();
    assert_eq!(failure.class, FailureClass::Invalid);
    assert!(failure.message.as_str().contains("no such user"), "{}", failure.message);
}
