//! Workloads with a terminal, and attaching to them.

use std::{fs, sync::Arc, time::Duration};

use executor_plugin::{
    AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, Leased, NodeRef, Provider as _, Stopped,
    TerminalSize,
};
use reconciler_core::effect::ExitStatus;
use tokio::{sync::mpsc, time::timeout};

use super::support::{ESCAPE, parent_of, pid_in, sigkill, stop};
use crate::sandbox::{Node, Sandbox, is_alive, pid_of, script, until};

const DEADLINE: Duration = Duration::from_mins(1);

fn with_terminal(sandbox: &Sandbox, text: &str) -> Node {
    let mut node = sandbox.node(0, script(text));
    let mut settings = node.request.spec.container();
    settings.tty = true;
    node.request.spec = Arc::new((*node.request.spec).clone().with_container(&settings));
    node
}

async fn attach(
    sandbox: &Sandbox,
    node: &Node,
    leased: &Leased,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let mut call = ExecCall::new(NodeRef::new(node.request.clone(), leased.lease.clone()), vec![]);
    call.attaches = true;
    call.terminal = Some(TerminalSize { columns: 80, rows: 24 });
    timeout(DEADLINE, sandbox.provider.exec(&call, io)).await.unwrap()
}

async fn read_until(output: &mut mpsc::Receiver<ExecOutput>, end: &str) -> String {
    let mut screen = String::new();
    while !screen.ends_with(end) {
        let Some(ExecOutput::Stdout(bytes)) = output.recv().await else { panic!("{screen}") };
        screen.push_str(&String::from_utf8_lossy(&bytes));
    }
    screen
}

fn log(sandbox: &Sandbox, node: &Node) -> String {
    fs::read_to_string(sandbox.dir(node).join("stdout.log")).unwrap()
}

#[tokio::test]
async fn all_output_is_logged_as_written_before_the_exit_is_reported() {
    let sandbox = Sandbox::new();
    let text = "test -t 0 -a -t 1 -a -t 2 && echo $TERM > /dev/tty; seq 30000 >&2; exit 3";
    let node = with_terminal(&sandbox, text);
    sandbox.up(&node).await;
    assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Code(3));
    let log = log(&sandbox, &node);
    assert!(log.starts_with("xterm-256color\n1\n") && log.ends_with("\n30000\n"));
}

#[tokio::test]
async fn a_server_shuts_down_gracefully_after_its_wrapper_and_nothing_is_left() {
    let sandbox = Sandbox::new();
    let text = format!(
        "exec < /dev/null > /dev/null 2>&1; {ESCAPE}; \
         (trap 'sleep 0.2; echo yes > saved; exit' TERM; echo yes > serves; \
         while :; do sleep 0.05; done); true"
    );
    let node = with_terminal(&sandbox, &text);
    let up = sandbox.up(&node).await;
    let shim = parent_of(pid_of(&up.1));
    let escaped = pid_in(&sandbox, &node, "escaped").await;
    sandbox.read_output(&node, "serves").await;
    assert_eq!(stop(&sandbox, &node, &up, DEADLINE).await, Stopped::Gracefully);
    assert!(sandbox.data(&node).join("saved").exists() && !is_alive(escaped));
    until("the shim is gone", || !is_alive(shim)).await;
}

#[tokio::test]
async fn a_later_driver_attaches_twice_and_a_stalled_viewer_blocks_nobody() {
    let mut sandbox = Sandbox::new();
    let text =
        r"printf 'password=hunter2\n\033[21t> '; read a; seq 400000; echo $a; read b; exit $b";
    let node = with_terminal(&sandbox, text);
    let (leased, _) = sandbox.up(&node).await;
    until("it prompts", || log(&sandbox, &node).ends_with("> ")).await;
    sandbox.restart();
    let (first, keys, mut screen) = ExecIo::channels();
    let (second, other_keys, mut stalled) = ExecIo::channels();
    let active = async {
        assert_eq!(read_until(&mut screen, "> ").await, "password=[redacted]\r\n> ");
        read_until(&mut stalled, "> ").await;
        keys.send(ExecInput::Stdin(b"hi\r".to_vec())).await.unwrap();
        read_until(&mut screen, "400000\r\nhi\r\n").await;
        read_until(&mut stalled, "400000\r\nhi\r\n").await;
        drop(other_keys);
        assert_eq!(stalled.recv().await, None);
        keys.send(ExecInput::Stdin(b"7\r".to_vec())).await.unwrap();
    };
    let (stayed, left, ()) = tokio::join!(
        attach(&sandbox, &node, &leased, first),
        attach(&sandbox, &node, &leased, second),
        active
    );
    assert_eq!((stayed, left), (Ok(ExitStatus::Code(7)), Ok(ExitStatus::Unknown)));
}

#[tokio::test]
async fn a_query_is_answered_by_the_shim_or_else_by_the_viewer() {
    let sandbox = Sandbox::new();
    // The second query begins before the viewer attaches, and ends afterwards.
    let text = r"stty -icanon -echo; answer() { head -c 6 | tr -d '\033['; }
        printf '\033[6n'; answer; printf '> \033[6'; read a; printf n; answer; echo; read a";
    let node = with_terminal(&sandbox, text);
    let (leased, _) = sandbox.up(&node).await;
    until("it has an answer", || log(&sandbox, &node).ends_with("1;1R> \x1b[6")).await;
    let (io, keys, mut screen) = ExecIo::channels();
    let viewer = async {
        assert_eq!(read_until(&mut screen, "\x1b[6").await, "1;1R> \x1b[6");
        keys.send(ExecInput::Stdin(b"\r".to_vec())).await.unwrap();
        read_until(&mut screen, "n").await;
        keys.send(ExecInput::Stdin(b"\x1b[7;7R".to_vec())).await.unwrap();
        assert_eq!(read_until(&mut screen, "\r\n").await, "7;7R\r\n");
        keys.send(ExecInput::Stdin(b"\r".to_vec())).await.unwrap();
    };
    let (status, ()) = tokio::join!(attach(&sandbox, &node, &leased, io), viewer);
    assert_eq!(status, Ok(ExitStatus::Code(0)));
}

#[tokio::test]
async fn colours_do_not_carry_a_secret_into_the_last_lines() {
    let sandbox = Sandbox::new();
    sandbox.provider_env.secrets.redact_also(["correct-horse-battery".to_owned()]);
    let node = with_terminal(&sandbox, r"printf 'a correct\033[31m-horse\033[0m-battery b\n'");
    sandbox.up(&node).await;
    assert_eq!(sandbox.exited(&node).await.1, "a [redacted] b");
}

#[tokio::test]
async fn a_workload_that_survives_its_shim_has_the_reason_for_its_silence_logged() {
    let sandbox = Sandbox::new();
    let text = "trap 'echo yes > hangup' HUP; echo up; while :; do sleep 0.05; done";
    let node = with_terminal(&sandbox, text);
    let (leased, workload) = sandbox.up(&node).await;
    sandbox.read_output(&node, "stdout.log").await;
    sigkill(parent_of(pid_of(&workload))).await;
    // With the portable back end SIGHUP is ignored, and a shell cannot trap it then.
    if !executor_os::backend::is_posix() {
        sandbox.read_output(&node, "hangup").await;
    }
    until("the log explains it", || log(&sandbox, &node).contains("restart this node")).await;
    let refused = attach(&sandbox, &node, &leased, ExecIo::channels().0).await.unwrap_err();
    assert!(refused.to_string().contains("restart the node"), "{refused}");
    sandbox.destroy(&node, &leased).await.unwrap();
}
