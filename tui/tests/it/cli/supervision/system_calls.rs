//! Counts the system calls of a start, which unlike its time hardly depend on the machine's load.

use std::{fs, process::Command};

use crate::{
    skip,
    support::world::{World, ended, until_true},
};

/// The limit for one node, in the driver and the shim together. It takes about 110.
const CALLS_MAX: usize = 130;

/// Waits, wake-ups, memory and the journal's batches vary with the timing, and a debug build checks
/// each descriptor with `fcntl` before it closes it.
const VARIABLE: &str =
    "futex,sched_yield,/^epoll_p?wait,write,pwrite64,fdatasync,fcntl,statfs,%memory";

/// The calls up to the end of `up` with `count` nodes, without those of the nodes' own program.
fn calls(count: usize) -> Vec<String> {
    let world = World::new(&format!(
        "[group.a]\ncount = {count}\nboot.command = ['/bin/sleep', '86398']\nboot.settle = '0s'\n"
    ));
    let (log, up) = (world.dir().join("calls"), world.command(&["up", "--yes", "FILE"]));
    let mut strace = world.program("strace");
    strace.args(["-fqq", "-e", &format!("trace=!{VARIABLE}"), "-o"]).arg(&log);
    let mut strace = strace.arg(up.get_program()).args(up.get_args()).spawn().unwrap();
    let read = || fs::read_to_string(&log).unwrap_or_default();
    until_true("`up` has ended", || read().contains("exit_group("));
    let (text, nodes) = (read(), world.pids());
    assert_eq!(nodes.len(), count);
    world.expect(0, &["down", "--yes"]);
    ended(&mut strace);

    let (mut executed, mut calls) = (Vec::new(), Vec::new());
    for (pid, call) in text.lines().filter_map(|line| line.split_once(' ')) {
        if !executed.contains(&pid) && !call.trim_start().starts_with(['<', '-', '+']) {
            calls.push(call.to_owned());
            executed.extend(call.contains("execve(\"/bin/sleep\"").then_some(pid));
        }
    }
    calls
}

#[test]
fn start_of_a_process_stays_cheap() {
    if !Command::new("strace").arg("true").output().is_ok_and(|it| it.status.success()) {
        return skip::missing("strace");
    }
    let (few, many) = (calls(5), calls(45));
    let each = (many.len() - few.len()) / 40;
    assert!(each <= CALLS_MAX, "a start takes {each} system calls");
    if cfg!(target_arch = "x86_64") {
        let copies =
            |call: &&String| call.trim_start().starts_with("clone") && !call.contains("CLONE_VM");
        assert!(
            many.iter().filter(copies).count() < 5,
            "the shim's memory is copied for each node"
        );
    }
}
