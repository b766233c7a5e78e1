//! Room for the descriptors through which nodes are watched: the limit on them, and the table that holds them.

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

/// The places that a process begins with.
const TABLE_LEN: i32 = 64;
/// By how much the table is made to grow at once; a place is eight bytes of the kernel's.
const GROWTH: i32 = 64;

/// Has the table grow beforehand, once `newest` shows it half full. Must be called within the runtime.
///
/// The kernel doubles a full table, and whoever opens a file meanwhile waits until every processor has let go of the old
/// one: some ten milliseconds, five times on the way to a thousand nodes.
pub(crate) fn make_room(newest: &Arc<OwnedFd>) {
    static LEN: AtomicI32 = AtomicI32::new(TABLE_LEN);
    let grown = |len: i32| (newest.as_raw_fd() >= len / 2).then(|| len.saturating_mul(GROWTH));
    let Ok(len) = LEN.fetch_update(Ordering::Relaxed, Ordering::Relaxed, grown) else { return };
    let (fd, last) = (Arc::clone(newest), len.saturating_mul(GROWTH) - 1);
    // Beyond the limit on open files this fails, and the table grows as it fills.
    drop(tokio::task::spawn_blocking(move || fcntl_dupfd_cloexec(&fd, last).map(drop)));
}

/// Watching a node takes a descriptor, and the usual soft limit is 1 024. Gives the limit before the change.
pub(crate) fn raise_limit() -> Option<Rlimit> {
    static BEFORE: OnceLock<Option<Rlimit>> = OnceLock::new();
    *BEFORE.get_or_init(raise_own_limit)
}

/// Raises the soft limit to the hard limit. Returns the limit before, if it was changed.
pub(crate) fn raise_own_limit() -> Option<Rlimit> {
    let before = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: before.maximum, maximum: before.maximum };
    (before != raised && setrlimit(Resource::Nofile, raised).is_ok()).then_some(before)
}
