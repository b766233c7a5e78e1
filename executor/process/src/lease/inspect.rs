//! Inspects one attempt, and lists all leases in the provider's directory.
//!
//! A lease that cannot be read is unknown, never absent, and does not hide the other leases. A
//! lease whose directory has disappeared is absent only once no process carries its UUID, unless
//! this process destroyed it.

use reconciler_model::{
    effect::{ExitStatus, HookSight, Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{AttemptId, LogicalNodeId, Uuid},
    redact::Redacted,
};

use super::{
    files::{LeaseDir, Owner},
    leftovers,
    owners::owners,
};
use crate::{
    bootstrap::{
        hook,
        session::{find_unrecorded, was_spawned},
    },
    context::{ProcessContext, owned_by},
    error::Problem,
    logs::files::tail,
    os::{
        exit_status::exit_of,
        identity::{Liveness, liveness},
    },
    tree::Tree,
};

/// Inspects one attempt. `leased` is true if it is known to have had a lease.
pub(crate) fn inspect(
    provider: &ProcessContext,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
    leased: bool,
) -> Inspection {
    let dir = provider.dir(slot, attempt);
    let inspection = match owned_by(&dir, run, slot, attempt) {
        Ok(Some(owner)) => present(provider, &dir, &owner),
        Ok(None) => absent(provider, &dir, attempt.uuid, leased),
        Err(problem) => Err(problem),
    };
    inspection.unwrap_or_else(|problem| Inspection::Unknown { why: problem.message() })
}

/// Inspects a lease that is new or has a watched workload, with a few reads that wait for nothing.
/// `None` in any other state.
pub(crate) fn inspect_plain(
    provider: &ProcessContext,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
) -> Option<Inspection> {
    let dir = provider.dir(slot, attempt);
    let owner = owned_by(&dir, run, slot, attempt).ok()??;
    let workload = match provider.running(attempt.uuid) {
        Some(workload) => WorkloadState::Running { workload },
        None if dir.is_starting().ok()? || dir.was_started().ok()? || was_spawned(&dir).ok()? => {
            return None;
        }
        None => WorkloadState::Absent,
    };
    let (lease, endpoint) = (owner.lease(), Some(owner.endpoint()));
    (!dir.had_hook().ok()?).then_some(Inspection::Present {
        lease,
        endpoint,
        workload,
        hook: HookSight::Nothing,
    })
}

fn absent(
    provider: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
    leased: bool,
) -> Result<Inspection, Problem> {
    if !leased || provider.has_released(attempt) {
        return Ok(Inspection::Absent);
    }
    match Tree::new(&provider.process_table, dir, attempt, None).members()?.first() {
        None => Ok(Inspection::Absent),
        Some(carrier) => Ok(Inspection::Unknown {
            why: Redacted::from(format!(
                "{} is gone, but process {} of this attempt still runs",
                dir.path().display(),
                carrier.pid.as_raw_nonzero()
            )),
        }),
    }
}

fn present(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<Inspection, Problem> {
    if let Err(problem) = provider.rotation.apply(dir) {
        tracing::warn!(problem = %problem.message(), "cannot rotate a node's output");
    }
    let workload = workload(provider, dir, owner)?;
    let hook = hook::last_hook(provider, dir, owner)?;
    Ok(Inspection::Present {
        lease: owner.lease(),
        endpoint: Some(owner.endpoint()),
        workload,
        hook,
    })
}

fn workload(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<WorkloadState, Problem> {
    if let Some(workload) = provider.running(owner.attempt) {
        return Ok(WorkloadState::Running { workload });
    }
    if provider.is_starting(dir)? {
        return unrecorded(provider, dir, owner);
    }
    let Some(started) = dir.started()? else {
        if dir.was_started()? {
            return unrecorded(provider, dir, owner);
        }
        // The record may have been lost. Log files show that a workload may exist.
        let lost =
            if was_spawned(dir)? { find_unrecorded(provider, dir, owner.attempt)? } else { None };
        return Ok(lost.map_or(WorkloadState::Absent, |process| WorkloadState::Running {
            workload: process.handle(),
        }));
    };
    if let Liveness::Running(_) = liveness(&started.process, owner.attempt)? {
        return Ok(WorkloadState::Running { workload: started.handle() });
    }
    let (exit, _) = exit_of(&provider.shim, dir, &started.process, &provider.env.secrets)?;
    Ok(WorkloadState::Exited { status: exit.status, tail: exit.tail })
}

/// The state of a start that is in progress or was interrupted, or whose record is torn. Only the
/// process table can show it.
fn unrecorded(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<WorkloadState, Problem> {
    Ok(match find_unrecorded(provider, dir, owner.attempt)? {
        Some(process) => WorkloadState::Running { workload: process.handle() },
        None if provider.attempt_lock(owner.attempt).is_busy() => WorkloadState::Unknown,
        None if was_spawned(dir)? => {
            let tail = tail(dir, &provider.env.secrets);
            WorkloadState::Exited { status: ExitStatus::Unknown, tail }
        }
        None => WorkloadState::Absent,
    })
}

/// Describes where the user finds a lease. One without a running process uses no resources.
fn site(dir: &LeaseDir, workload: &WorkloadState) -> Site {
    let path = dir.path().display();
    let (place, spent) = match workload {
        WorkloadState::Running { workload } => {
            let pid = workload.get("pid").unwrap_or("(unknown pid)");
            (format!("process {pid}, directory {path}"), false)
        }
        WorkloadState::Exited { .. } => (format!("exited process, directory {path}"), true),
        WorkloadState::Absent => (format!("no process, directory {path}"), true),
        WorkloadState::Unknown => (format!("directory {path}"), false),
    };
    Site { place: Redacted::from(place), spent, unproven: false }
}

/// When the lease was created. Its owner file is never changed.
fn created_ms(dir: &LeaseDir) -> Option<u64> {
    let written = dir.file("owner.json").metadata().ok()?.modified().ok()?;
    written.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

/// Lists the leases of `run`.
pub(crate) fn list(provider: &ProcessContext, run: Uuid) -> Listing {
    let state_dir = &provider.env.state_dir;
    if provider.fence.is_open() && !state_dir.exists() {
        let text = format!("{} was removed while it was in use", state_dir.display());
        return Listing::Unknown(Redacted::from(text));
    }
    let found = match owners(state_dir) {
        Ok(found) => found,
        Err(problem) => return Listing::Unknown(problem.message()),
    };
    leftovers::clear(provider, &found.leftovers);
    let mut listed = Vec::with_capacity(found.readable.len());
    for owner in found.readable.into_iter().filter(|owner| owner.run == run) {
        let dir =
            provider.dir(&owner.slot, AttemptId { ordinal: owner.ordinal, uuid: owner.attempt });
        if let Err(problem) = provider.rotation.apply(&dir) {
            tracing::warn!(problem = %problem.message(), "cannot rotate a node's output");
        }
        // List the lease even if the state of its workload is unknown.
        let workload = workload(provider, &dir, &owner).unwrap_or_else(|problem| {
            tracing::warn!(problem = %problem.message(), "cannot determine the state of a workload");
            WorkloadState::Unknown
        });
        let mut lease = owner.lease();
        if !owner.has_files && provider.data.has_files(&owner) {
            lease.handle = lease.handle.with_files();
        }
        lease.handle = lease.handle.listed(owner.ordinal, created_ms(&dir));
        listed.push(OwnedLease {
            site: site(&dir, &workload),
            workload,
            lease,
            endpoint: Some(owner.endpoint()),
            slot: owner.slot,
            attempt: owner.attempt,
            fence: owner.fence,
            revision: owner.revision,
        });
    }
    listed.sort_unstable_by(|a, b| a.slot.cmp(&b.slot).then(a.attempt.cmp(&b.attempt)));
    if found.bad.is_empty() {
        Listing::Complete(listed)
    } else {
        Listing::Partial(listed, Redacted::from(found.bad.join("; ")))
    }
}
