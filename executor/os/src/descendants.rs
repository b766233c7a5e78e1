//! The processes below a process.

use std::io;

use rustix::process::Pid;

use crate::table::children;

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

/// Makes this process the parent of the orphans below it. With the portable back end they go to `init`.
pub fn adopt_orphans() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if adopts_orphans() {
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
    }
    Ok(())
}

/// True if [`adopt_orphans`] has an effect.
pub fn adopts_orphans() -> bool {
    !crate::backend::is_posix()
}

/// Has this process killed when its parent exits. The portable back end cannot.
pub fn die_with_parent() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if !crate::backend::is_posix() {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    }
    Ok(())
}

/// The hint that is appended to the last lines of a program that daemonized.
pub const DAEMONIZED: &str = "[levelhead] The program exited but left processes in the background. Run it in the \
    foreground (for example `nginx -g 'daemon off;'` or `redis-server --daemonize no`).";
