//! Detects the exit of a workload at once, even if an earlier driver started it.
//!
//! A pidfd becomes readable when its process exits. It always refers to the same process, so a
//! reused process id cannot be mistaken for the workload.

use std::{
    future::Future,
    os::fd::OwnedFd,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_os::{identity::Process, sys::watchable};
use executor_plugin::Exit;
use reconciler_core::{
    effect::ExitStatus,
    id::Uuid,
    observed::{LeaseFacts, ProviderMetadata},
};
use tokio::sync::oneshot;

use crate::{
    context::ProcessContext,
    error::Problem,
    os::{
        exit_status::{exit_of, wait},
        identity::{Liveness, liveness},
    },
};

/// The length of one blocking wait, used if the reactor cannot take the descriptor.
const SLICE: Duration = Duration::from_hours(1);

/// Returns a future for the exit of `workload`, or `None` if it cannot be watched.
pub(crate) fn watch(
    provider: &Arc<ProcessContext>,
    lease: &LeaseFacts,
    workload: &ProviderMetadata,
) -> Option<impl Future<Output = Exit> + Send + 'static> {
    let process = Process::from_handle(workload)?;
    let attempt: Uuid = lease.handle.get("attempt")?.parse().ok()?;
    let dir = provider.leased(lease.id.as_str())?;
    let fd = match descriptor(provider, attempt, workload, &process) {
        Ok(fd) => fd,
        Err(problem) => {
            tracing::warn!(problem = %problem.message(), lease = %lease.id, "cannot watch a node");
            return None;
        }
    };
    let (attempt_lock, exit_pool) = (provider.attempt_lock(attempt), provider.exit_pool.clone());
    let (secrets, shim) = (provider.env.secrets.clone(), Arc::clone(&provider.shim));
    shim.monitor();
    Some(async move {
        let was_running = fd.is_some();
        if let Some(fd) = fd {
            until_exit(fd).await;
        }
        let (sender, result) = oneshot::channel();
        exit_pool.run(move || {
            // A shim that is only slow or stopped still has the status, which is worth waiting for.
            let (exit, is_clean) = loop {
                match exit_of(&shim, &dir, &process, &secrets) {
                    Ok(exit) => break exit,
                    Err(_) if sender.is_closed() => return,
                    Err(problem) => {
                        tracing::warn!(problem = %problem.message(), "waiting for an exit status");
                    }
                }
            };
            if was_running {
                attempt_lock.note_exit(is_clean);
            }
            drop(sender.send(exit));
        });
        result.await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot determine the exit status of a node");
            Exit { status: ExitStatus::Unknown, tail: "".into() }
        })
    })
}

/// A pidfd that is proven to refer to `process`, or `None` if the process is gone.
fn descriptor(
    provider: &ProcessContext,
    attempt: Uuid,
    workload: &ProviderMetadata,
    process: &Process,
) -> Result<Option<Arc<OwnedFd>>, Problem> {
    if let Some(known) = provider.watched(attempt, workload) {
        return Ok(Some(known));
    }
    let Liveness::Running(fd) = liveness(process, attempt)? else {
        return Ok(None);
    };
    let fd = Arc::new(fd);
    provider.note_watched(attempt, workload, &fd);
    Ok(Some(fd))
}

/// Waits until the process exits.
async fn until_exit(fd: Arc<OwnedFd>) {
    let fd = match watchable(fd) {
        Ok(watched) => {
            if watched.readable().await.is_ok() {
                return;
            }
            watched.into_inner()
        }
        Err(fd) => fd,
    };
    // This costs a thread, so it is used only if the reactor refused the descriptor.
    let waiting = move || while !matches!(wait(&fd, Instant::now() + SLICE), Ok(true) | Err(_)) {};
    drop(tokio::task::spawn_blocking(waiting).await);
}
