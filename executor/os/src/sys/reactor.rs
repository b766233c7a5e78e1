//! Registers a pidfd with tokio's reactor.

use std::{os::fd::OwnedFd, sync::Arc};

use tokio::io::{Interest, unix::AsyncFd};

/// Waits for readiness of a pidfd without blocking a thread.
///
/// # Errors
/// Returns the descriptor if the reactor cannot take it.
pub fn watchable(fd: Arc<OwnedFd>) -> Result<AsyncFd<Arc<OwnedFd>>, Arc<OwnedFd>> {
    // SAFETY: an `OwnedFd` is open for as long as it lives and always names the same descriptor;
    // the `AsyncFd` holds a share of it until it is out of the reactor.
    let registered = unsafe { AsyncFd::register_with_interest(fd, Interest::READABLE) };
    registered.map_err(|error| {
        let (fd, error) = error.into_parts();
        tracing::warn!(%error, "the reactor takes no more descriptors");
        fd
    })
}
