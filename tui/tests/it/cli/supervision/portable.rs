//! Traces a run with the portable back end, and looks for the calls that only Linux has.

use std::{collections::BTreeSet, fs, process::Command};

use crate::{
    skip,
    support::world::{World, ended},
};

const GROUPS: &str = "
[group.web]
count = 1
boot.source = 'app'
boot.setup = ['true']
boot.command = ['sleep', '86397']
boot.ports = ['http']
boot.volumes = ['data:files']
policy.probes.readiness = { exec = ['true'] }
[group.shell]
count = 1
boot.command = ['sleep', '86397']
boot.tty = true
[service.web]
group = 'web'
[volume.data]
";

const SCRIPT: &str = r#"
    "$@" up -d --yes
    "$@" exec web-0 -- true
    "$@" restart web --yes
    "$@" volume backup data saved.tar
    "$@" down --yes
"#;

/// The Linux back end uses each of these in that script, which proves that the trace would show it.
const REPLACED: [&str; 11] = [
    "/proc/self/comm",
    "O_TMPFILE",
    "PR_SET_CHILD_SUBREAPER",
    "RLIMIT_LOCKS",
    "SO_ACCEPTCONN",
    "TIOCGPTPEER",
    "execve(\"/proc/",
    "pidfd_open(",
    "signalfd4(",
    "sun_path=@",
    "syncfs(",
];
/// It uses these only in other situations. tokio's epoll is not listed, because it has one of its own
/// on each system; the shim has no tokio, and is checked apart.
const OTHERS: [&str; 11] = [
    "/proc/locks",
    "/proc/self/fd",
    "CLONE_INTO_CGROUP",
    "RENAME_",
    "cgroup.procs",
    "close_range(",
    "fadvise64(",
    "fallocate(",
    "inotify_",
    "memfd_create(",
    "pidfd_send_signal(",
];

/// Leaves out the most frequent calls, because each one that is traced stops its process.
const TRACED: &str = "trace=!close,fcntl,futex,read,/^readlink,write,%memory,%%stat";

fn trace(is_posix: bool) -> String {
    let dir = tempfile::tempdir().unwrap();
    // The paths of its sockets are too long for their addresses.
    let state = dir.path().join("long".repeat(30));
    let world = World::at(dir, state, GROUPS);
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/code"), "").unwrap();
    let log = world.dir().join("calls");
    let levelhead = world.command(&["-f", "FILE"]);
    let mut strace = world.program("strace");
    strace.args(["-fqq", "--seccomp-bpf", "-e", TRACED, "-o"]).arg(&log);
    strace
        .args(["sh", "-ec", SCRIPT, "sh"])
        .arg(levelhead.get_program())
        .args(levelhead.get_args());
    strace.current_dir(world.dir()).env_remove("LEVELHEAD_POSIX");
    if is_posix {
        strace.env("LEVELHEAD_POSIX", "1");
    }
    // It ends only once the driver, the shim and the proxy have.
    assert!(ended(&mut strace.spawn().unwrap()).success());
    fs::read_to_string(log).unwrap()
}

fn shim_uses_epoll(trace: &str) -> bool {
    let calls = || trace.lines().filter_map(|line| line.split_once(' '));
    let starts = calls().filter(|(_, call)| call.contains("[\"levelhead-shim\""));
    let shims: BTreeSet<_> = starts.map(|(pid, _)| pid).collect();
    assert!(!shims.is_empty());
    calls().any(|(pid, call)| shims.contains(pid) && call.contains("epoll_"))
}

#[test]
fn portable_back_end_makes_none_of_the_calls_of_the_linux_one() {
    if !Command::new("strace").arg("true").output().is_ok_and(|done| done.status.success()) {
        return skip::missing("strace");
    }
    let linux = trace(false);
    for call in REPLACED {
        assert!(linux.contains(call), "the script no longer leads to {call}");
    }
    assert!(shim_uses_epoll(&linux));

    let portable = trace(true);
    let is_linux_only =
        |line: &&str| REPLACED.iter().chain(&OTHERS).any(|call| line.contains(call));
    // tokio waits for its children in this way.
    let own = portable.lines().filter(|line| !line.contains("PIDFD_NONBLOCK"));
    assert_eq!(own.filter(is_linux_only).collect::<Vec<_>>(), [""; 0]);
    assert!(!shim_uses_epoll(&portable));
}
