//! The processes below a process, from `/proc`.

use std::fs;

use rustix::process::Pid;

/// The children of `parent`, zombies included. `None` if the kernel does not list children or
/// `parent` is gone.
///
/// A child can be missed if another one is reaped during the call.
pub fn children(parent: Pid) -> Option<Vec<Pid>> {
    let threads = fs::read_dir(format!("/proc/{}/task", parent.as_raw_nonzero())).ok()?;
    let lists =
        threads.flatten().filter_map(|it| fs::read_to_string(it.path().join("children")).ok());
    let list = lists.reduce(|all, more| all + " " + &more)?;
    Some(list.split_ascii_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)).collect())
}

/// The children of `ancestor`, their children, and so on.
pub fn descendants(ancestor: Pid) -> Vec<Pid> {
    let mut found = children(ancestor).unwrap_or_default();
    let mut next = 0;
    while let Some(pid) = found.get(next).copied() {
        found.extend(children(pid).unwrap_or_default());
        next += 1;
    }
    found
}

/// The hint that is appended to the last lines of a program that daemonized.
pub const DAEMONIZED: &str = "[levelhead] The program exited but left processes in the background. Run it in the \
    foreground (for example `nginx -g 'daemon off;'` or `redis-server --daemonize no`).";
