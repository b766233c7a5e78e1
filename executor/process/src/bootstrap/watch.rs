//! Detects the exit of a workload, even if an earlier driver started it.

use std::{future::Future, sync::Arc};

use executor_os::{held::Held, identity::Process};
use executor_plugin::Exit;
use reconciler_model::{
    effect::ExitStatus,
    id::Uuid,
    observed::{LeaseFacts, ProviderMetadata},
};
use tokio::sync::oneshot;

use crate::{
    context::ProcessContext,
    error::Problem,
    os::{
        exit_status::exit_of,
        identity::{Liveness, liveness},
    },
};

/// Returns a future for the exit of `workload`, or `None` if it cannot be watched.
pub(crate) fn watch(
    provider: &Arc<ProcessContext>,
    lease: &LeaseFacts,
    workload: &ProviderMetadata,
) -> Option<impl Future<Output = Exit> + Send + 'static> {
    let process = Process::from_handle(workload)?;
    let attempt: Uuid = lease.handle.get("attempt")?.parse().ok()?;
    let dir = provider.leased(lease.id.as_str())?;
    let held = match held_workload(provider, attempt, workload, &process) {
        Ok(held) => held,
        Err(problem) => {
            tracing::warn!(problem = %problem.message(), lease = %lease.id, "cannot watch a node");
            return None;
        }
    };
    let (attempt_lock, exit_pool) = (provider.attempt_lock(attempt), provider.exit_pool.clone());
    let (secrets, shim) = (provider.env.secrets.clone(), Arc::clone(&provider.shim));
    shim.monitor();
    Some(async move {
        let was_running = held.is_some();
        if let Some(held) = held {
            held.exited().await;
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

/// Holds `process`, or returns `None` if it is gone.
fn held_workload(
    provider: &ProcessContext,
    attempt: Uuid,
    workload: &ProviderMetadata,
    process: &Process,
) -> Result<Option<Arc<Held>>, Problem> {
    if let Some(known) = provider.watched(attempt, workload) {
        return Ok(Some(known));
    }
    let Liveness::Running(held) = liveness(process, attempt)? else {
        return Ok(None);
    };
    let held = Arc::new(held);
    provider.note_watched(attempt, workload, &held);
    Ok(Some(held))
}
