//! Registers a pidfd with tokio's reactor.

use std::{os::fd::OwnedFd, sync::Arc};

use tokio::io::{Interest, unix::AsyncFd};

/// Waits for readiness of a pidfd without blocking a thread.
/// `None` if the reactor cannot take it.
pub(crate) fn watchable(fd: Arc<OwnedFd>) -> Option<AsyncFd<Arc<OwnedFd>>> {
    // SAFETY: an `OwnedFd` is open for as long as it lives and always names the same descriptor;
    // the `AsyncFd` holds a share of it until it is out of the reactor.
    let registered = unsafe { AsyncFd::register_with_interest(fd, Interest::READABLE) };
    registered
        .inspect_err(|error| tracing::warn!(%error, "the reactor takes no more descriptors"))
        .ok()
}
