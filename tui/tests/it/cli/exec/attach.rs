//! `levelhead attach`, and the advice for nodes without a terminal.

use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    process::Child,
};

use rustix::{
    process::Signal,
    termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize},
};

use crate::support::world::{World, code, ended, group, send, until_true};

pub(crate) const PROMPTING: &str = r#"
[group.web]
count = 1
[group.web.boot]
command = ["sh", "-c", "while printf 'ask> '; read -r line; do eval \"$line\"; done"]
workdir = "."
settle = "50ms"
tty = true
[group.web.policy.probes.liveness]
exec = ["sh", "-c", "test ! -e paused || ! echo >> paused"]
interval = "100ms"
failures = 2
"#;

/// `levelhead attach web` in a terminal of its own.
struct Attached {
    master: File,
    child: Child,
}

impl Attached {
    fn to(world: &World) -> Self {
        Self::showing(world, "ask> ")
    }

    fn showing(world: &World, wanted: &str) -> Self {
        let (master, peer) = executor_os::pipes::terminal().unwrap();
        let master = File::from(master);
        rustix::io::ioctl_fionbio(&master, true).unwrap();
        let peer = || peer.file.try_clone().unwrap();
        let mut command = world.command(&["attach", "web"]);
        let child = command.stdin(peer()).stdout(peer()).stderr(peer()).spawn().unwrap();
        let attached = Self { master, child };
        attached.answers("", wanted);
        attached
    }

    fn answers(&self, keys: &str, wanted: &str) {
        (&self.master).write_all(keys.as_bytes()).unwrap();
        let mut screen = Vec::new();
        until_true(wanted, || {
            drop((&self.master).read_to_end(&mut screen));
            String::from_utf8_lossy(&screen).contains(wanted)
        });
    }

    fn detach(self) {
        self.answers("\x1d", "Detached from web-0");
        self.ends_cleanly();
    }

    fn ends_cleanly(mut self) {
        assert_eq!(code(ended(&mut self.child)), 0);
        assert!(tcgetattr(&self.master).unwrap().local_modes.contains(LocalModes::ICANON));
    }
}

#[test]
fn keys_and_sizes_reach_the_node_until_a_detach_or_its_exit() {
    check_keys_and_sizes(&mut World::new(PROMPTING));
}

/// Needs the group of [`PROMPTING`].
pub(crate) fn check_keys_and_sizes(world: &mut World) {
    world.expect(0, &["up", "--yes"]);
    world.drive();
    let first = Attached::to(world);
    let second = Attached::to(world);
    first.answers("while sleep 0.05; do stty size; done\r", "24 80");
    let size = Winsize { ws_row: 33, ws_col: 99, ws_xpixel: 0, ws_ypixel: 0 };
    tcsetwinsize(&first.master, size).unwrap();
    send(&first.child, Signal::WINCH);
    second.answers("", "33 99");
    first.detach();
    second.answers("\x03", "web-0 was ended by signal 2");
    second.ends_cleanly();
}

/// Needs a running `web` that evaluates each line after the prompt `ask> `.
pub(crate) fn check_queries(world: &World) {
    let ask = r"stty -icanon; printf '\033[6n'; read -r -d R at; stty icanon";
    let attached = Attached::to(world);
    attached.answers(&format!("{ask}; echo \"[${{at#??}}]\"\r"), "\x1b[6n");
    attached.answers("\x1b[77;7R", "[77;7]");
    let later = format!("echo $((1 + 1))nd; until rm /tmp/go 2>&-; do sleep 0.1; done; {ask}");
    attached.answers(&format!("{later}; echo $((3 + 4))th\r"), "2nd");
    attached.detach();
    let answered = || world.expect(0, &["logs", "web"]).out.matches("7th").count();
    let before = answered();
    world.expect(0, &["exec", "web", "--", "touch", "/tmp/go"]);
    until_true("the driver has answered", || answered() > before);
    Attached::to(world).detach();
}

/// Sizes and keys arrive, and so does output that starts like the header of a Docker stream.
pub(crate) fn check_input(world: &World) {
    let attached = Attached::showing(world, "7th");
    attached.answers("sleep 0.1; printf '\\001\\0\\0\\0\\177'; stty size\r", "24 80\r\nask> ");
    attached.detach();
}

pub(crate) fn check_exit(world: &World) {
    let attached = Attached::to(world);
    attached.answers("exit 3\r", "web-0 ");
    attached.ends_cleanly();
}

#[test]
fn a_failing_probe_spares_a_node_until_its_attacher_is_killed() {
    let mut world = World::new(PROMPTING);
    world.expect(0, &["up", "--yes"]);
    let before = world.pids();
    let mut attached = Attached::to(&world);
    let failures = world.dir().join("paused");
    fs::write(&failures, "").unwrap();
    world.drive();
    until_true("the probe has failed often", || fs::read(&failures).unwrap().len() > 5);
    attached.answers("echo $((6 * 7))th\r", "42th");
    send(&attached.child, Signal::KILL);
    ended(&mut attached.child);
    let process = format!("/proc/{}", before["web-0"]);
    until_true("the node is stopped", || !fs::exists(&process).unwrap());
}

#[test]
fn attach_and_empty_logs_name_the_key_for_a_terminal() {
    let world = World::new(&group("web", 1, r#"["sleep", "3600"]"#));
    world.expect(0, &["up", "--yes"]);
    for (code, verb) in [(65, "attach"), (0, "logs")] {
        let done = world.expect(code, &[verb, "web"]);
        assert!(done.err.contains("boot.tty = true"), "{done:?}");
    }
}
