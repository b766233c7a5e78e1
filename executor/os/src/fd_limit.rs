//! Makes room for one descriptor per watched node: raises the limit and grows the descriptor table.

use std::{
    os::fd::{AsRawFd as _, OwnedFd},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI32, Ordering},
    },
};

use rustix::{
    io::fcntl_dupfd_cloexec,
    process::{Resource, Rlimit, getrlimit, setrlimit},
};

/// The soft limit that macOS accepts where its hard limit is "unlimited". That of Linux never is.
const OPEN_MAX: u64 = 10_240;
/// The initial size of a process's descriptor table.
const TABLE_LEN: i32 = 64;
/// The factor by which the table is grown. Each entry costs eight bytes of kernel memory.
const GROWTH: i32 = 64;

/// Grows the table in the background once `newest` shows that it is half full. Must be called
/// within the runtime.
///
/// The kernel doubles a full table, and any `open` meanwhile waits until every CPU has released the
/// old one. That takes about ten milliseconds, and would happen five times on the way to a thousand
/// nodes.
pub(crate) fn make_room(newest: &Arc<OwnedFd>) {
    static LEN: AtomicI32 = AtomicI32::new(TABLE_LEN);
    let grown = |len: i32| (newest.as_raw_fd() >= len / 2).then(|| len.saturating_mul(GROWTH));
    let Ok(len) = LEN.fetch_update(Ordering::Relaxed, Ordering::Relaxed, grown) else { return };
    let (fd, last) = (Arc::clone(newest), len.saturating_mul(GROWTH) - 1);
    // This fails above the limit on open files, and the table then grows as it fills.
    drop(tokio::task::spawn_blocking(move || fcntl_dupfd_cloexec(&fd, last).map(drop)));
}

/// Raises the limit on open files once, since the usual 1,024 is too low. Returns the previous
/// limit.
pub fn raise_limit() -> Option<Rlimit> {
    static BEFORE: OnceLock<Option<Rlimit>> = OnceLock::new();
    *BEFORE.get_or_init(raise_own_limit)
}

/// Raises the soft limit to the hard limit. Returns the limit before, if it was changed.
pub fn raise_own_limit() -> Option<Rlimit> {
    let before = getrlimit(Resource::Nofile);
    let highest = before.maximum.or(before.current.map(|current| current.max(OPEN_MAX)));
    let raised = Rlimit { current: highest, maximum: before.maximum };
    (before != raised && setrlimit(Resource::Nofile, raised).is_ok()).then_some(before)
}
