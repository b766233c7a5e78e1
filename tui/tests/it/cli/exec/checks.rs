//! Checks that hold for every provider. They need a group `web` of two nodes with a shell.

use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
};

use rustix::{
    process::Signal,
    termios::{Winsize, tcgetattr, tcsetwinsize},
};

use crate::support::world::{World, code, ended, send, until_true};

/// Input, output and exit codes.
pub(crate) fn streams(world: &World) {
    let script = "echo $LEVELHEAD_SLOT '{data}'; echo oops >&2; exit 7";
    let done = world.expect(7, &["exec", "web-1", "--", "sh", "-c", script]);
    assert_eq!((done.out.as_str(), done.err.as_str()), ("web-1 {data}\n", "oops\n"));
    world.expect(137, &["exec", "web", "--", "sh", "-c", "kill -9 $$"]);
    world.expect(126, &["exec", "web", "--", "/dev/null"]);
    let done = world.expect(127, &["exec", "web", "--", "no-such-program"]);
    assert!(done.out.is_empty() && done.err.contains("no-such-program"), "{done:?}");

    let (path, bytes) = (world.dir().join("input"), (0..=255).cycle().take(3 << 20));
    fs::write(&path, bytes.collect::<Vec<u8>>()).unwrap();
    let mut cat = world.command(&["exec", "web", "cat"]);
    let output = cat.stdin(File::open(&path).unwrap()).output().unwrap();
    assert!(output.status.success() && output.stdout == fs::read(&path).unwrap());

    let script = "printf 'hi\\033[2J'; [ $LEVELHEAD_SLOT = web-0 ] || exit 3";
    let done = world.expect(3, &["exec", "web", "--all", "--", "sh", "-c", script]);
    let mut lines: Vec<_> = done.out.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["web-0 | hi\\u001b[2J", "web-1 | hi\\u001b[2J"]);
    assert_eq!(done.err, "error: the command exited with 3 in web-1\n");
}

/// `cp` in both directions. `there` is a folder of the node that does not exist yet.
pub(crate) fn copies(world: &World, there: &str) {
    let (name, bytes) = ("-it's $a b", (0..=255).cycle().take(1 << 20).collect::<Vec<u8>>());
    fs::create_dir_all(world.dir().join("sent/deep")).unwrap();
    fs::write(world.dir().join("sent/deep").join(name), &bytes).unwrap();
    world.expect(0, &["cp", "sent", &format!("web-0:{there}")]);
    world.expect(0, &["cp", &format!("web-0:{there}"), "back"]);
    world.expect(0, &["cp", &format!("web-0:{there}/deep/{name}"), "one"]);
    let done = world.run(&["cp", &format!("web-0:{there}/none"), "one"]);
    assert!(done.code != 0 && done.err.contains("none"), "{done:?}");
    for path in [format!("back/deep/{name}"), "one".to_owned()] {
        assert!(fs::read(world.dir().join(&path)).unwrap() == bytes, "{path}");
    }
}

/// The keys of a job of two nodes with `BusyBox`. Rank 1 greets rank 0, which pipes that to `last`.
pub(crate) fn greeting_job(last: &str) -> String {
    let script = format!(
        "if [ $NODE_RANK = 0 ]; then nc -l -p $MASTER_PORT -e sh -c \"head -n1 >/got\"; cat /got | {last}; else \
         until echo $LEVELHEAD_RANK of $LEVELHEAD_SIZE | nc $MASTER_ADDR $MASTER_PORT; do sleep 1; done; fi"
    );
    format!("kind = 'job'\ncount = 2\ntogether = true\nboot.command = ['sh', '-c', '{script}']\n")
}

/// A signal ends the command with its children.
pub(crate) fn interrupt(world: &World) {
    let script = "sleep 3600 & echo $!; wait";
    let mut child = world.spawn("long", &["exec", "web-0", "--", "sh", "-c", script]);
    let pid = || fs::read_to_string(world.dir().join("long.out")).unwrap();
    until_true("the command runs", || pid().ends_with('\n'));
    send(&child, Signal::INT);
    assert_eq!(code(ended(&mut child)), 130);
    let stat = format!("/proc/{}/stat", pid().trim());
    let is_gone = || world.run(&["exec", "web-0", "--", "grep", "-q", ") S", &stat]).code != 0;
    until_true("the command's child is gone", is_gone);
}

/// A command gets SIGTERM alone, has time to clean up, and can still write.
pub(crate) fn clean_up(world: &World) {
    let script = "trap 'echo hangup' HUP; trap 'sleep 3; echo cleaned; exit' TERM; echo started; \
                  while :; do sleep 0.1; done";
    for flag in ["--no-tty", "--tty", "--all"] {
        let mut child = world.spawn("clean", &["exec", "web-0", flag, "--", "sh", "-c", script]);
        let printed = || fs::read_to_string(world.dir().join("clean.out")).unwrap();
        until_true("the command runs", || printed().contains("started"));
        send(&child, Signal::TERM);
        assert_eq!(code(ended(&mut child)), 143);
        assert!(printed().contains("cleaned") && !printed().contains("hangup"), "{}", printed());
    }
}

/// A shell gets the size and the keys of the terminal, which is restored afterwards.
pub(crate) fn terminal(world: &World) {
    let (master, peer) = executor_os::pipes::terminal().unwrap();
    let master = File::from(master);
    rustix::io::ioctl_fionbio(&master, true).unwrap();
    let peer = peer.file;
    let resize = |ws_row, ws_col| {
        tcsetwinsize(&master, Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();
    };
    resize(36, 120);
    let before = tcgetattr(&peer).unwrap().local_modes;
    let mut command = world.command(&["exec", "web"]);
    command.stdin(peer.try_clone().unwrap()).stdout(peer.try_clone().unwrap());
    let mut child = command.spawn().unwrap();
    until_true("the terminal is raw", || tcgetattr(&peer).unwrap().local_modes != before);
    let answer = |keys: &str, wanted: &str| {
        (&master).write_all(keys.as_bytes()).unwrap();
        let mut screen = Vec::new();
        until_true(wanted, || {
            drop((&master).read_to_end(&mut screen));
            String::from_utf8_lossy(&screen).contains(wanted)
        });
    };
    answer("sh -c 'while :; do stty size; sleep 0.1; done'\r", "36 120");
    resize(24, 80);
    send(&child, Signal::WINCH);
    answer("", "24 80");
    answer("\x03", "^C");
    answer("echo $((6 * 7))th; exit 5\r", "42th");
    assert_eq!(code(ended(&mut child)), 5);
    assert_eq!(tcgetattr(&peer).unwrap().local_modes, before);
}

/// A one-off command has a node of its own, with its input, a terminal and its exit status.
pub(crate) fn one_off(world: &World) {
    let script = "echo $LEVELHEAD_SLOT '{port}'; cat; [ -t 1 ] || exit 7";
    let done = world.expect(7, &["run", "web", "--", "sh", "-c", script]);
    assert_eq!(done.out, "web-run-0 {port}\n");
    world.expect(0, &["run", "web", "--tty", "--", "test", "-t", "1"]);
    let status = world.status();
    let groups = status["groups"].as_array().unwrap();
    assert!(groups.iter().all(|group| group["group"] != "web-run"), "{status}");
}
