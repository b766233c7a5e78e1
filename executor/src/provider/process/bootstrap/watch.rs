//! Notices the end of a workload at once, also of one that an earlier driver started.
//!
//! The kernel makes a pidfd readable when its process ends. It refers to one process for ever, so a process that
//! gets the same id later is never mistaken for it.

use std::{
    future::Future,
    os::fd::OwnedFd,
    sync::Arc,
    time::{Duration, Instant},
};

use reconciler_core::{
    effect::ExitStatus,
    id::Uuid,
    observed::{LeaseFacts, ProviderMetadata},
};
use tokio::sync::oneshot;

use crate::{
    plugin::Exit,
    provider::process::{
        context::ProcessContext,
        error::Problem,
        lease::files::Process,
        os::{
            exit_status::{exit_of, wait},
            identity::{Standing, standing},
        },
        sys::watchable,
    },
};

/// How long one wait on a thread lasts, where the reactor takes no more descriptors.
const SLICE: Duration = Duration::from_hours(1);

/// Waits for the end of `workload`; `None` if it cannot be watched, so that only looks tell.
pub(crate) fn watch(
    ground: &Arc<ProcessContext>,
    lease: &LeaseFacts,
    workload: &ProviderMetadata,
) -> Option<impl Future<Output = Exit> + Send + 'static> {
    let process = Process::from_handle(workload)?;
    let attempt: Uuid = lease.handle.get("attempt")?.parse().ok()?;
    let dir = ground.leased(lease.id.as_str())?;
    let fd = match descriptor(ground, attempt, workload, &process) {
        Ok(fd) => fd,
        Err(problem) => {
            tracing::warn!(problem = %problem.told(), lease = %lease.id, "cannot watch a node");
            return None;
        }
    };
    let (lane, errands) = (ground.lane(attempt), ground.errands.clone());
    let (secrets, shim) = (ground.place.secrets.clone(), Arc::clone(&ground.shim));
    shim.monitor();
    Some(async move {
        let was_running = fd.is_some();
        if let Some(fd) = fd {
            until_end(fd).await;
        }
        let (sender, answer) = oneshot::channel();
        errands.run(move || {
            // A shim that is only slow or stopped still has the status, which is worth waiting for.
            let (exit, is_clean) = loop {
                match exit_of(&shim, &dir, &process, &secrets) {
                    Ok(exit) => break exit,
                    Err(_) if sender.is_closed() => return,
                    Err(problem) => {
                        tracing::warn!(problem = %problem.told(), "waiting for an exit status");
                    }
                }
            };
            if was_running {
                lane.note_exit(is_clean);
            }
            drop(sender.send(exit));
        });
        answer.await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot tell how a node ended");
            Exit { status: ExitStatus::Unknown, tail: "".into() }
        })
    })
}

/// A descriptor that is proven to refer to the `process` of `workload`; `None` if that is gone.
fn descriptor(
    ground: &ProcessContext,
    attempt: Uuid,
    workload: &ProviderMetadata,
    process: &Process,
) -> Result<Option<Arc<OwnedFd>>, Problem> {
    if let Some(known) = ground.watched(attempt, workload) {
        return Ok(Some(known));
    }
    let Standing::Running(fd) = standing(process, attempt)? else {
        return Ok(None);
    };
    let fd = Arc::new(fd);
    ground.note_watched(attempt, workload, &fd);
    Ok(Some(fd))
}

/// Waits until the process exits.
async fn until_end(fd: Arc<OwnedFd>) {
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
