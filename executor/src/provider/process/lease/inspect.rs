//! Looks: at one attempt by its id, and at everything that stands in the provider's directory.
//!
//! What cannot be read is unknown, never absent (P1), and one bad directory never hides another (C17). A lease
//! that was made and has no directory any more counts as absent only after no process carries its UUID, unless
//! this process saw both go.

use reconciler_core::{
    effect::{ExitStatus, Inspection, Listing, OwnedLease, Site, WorkloadState},
    id::{AttemptId, LogicalNodeId, Uuid},
    redact::Redacted,
};

use super::{
    files::{LeaseDir, Owner},
    leftovers,
    owners::owners,
};
use crate::provider::process::{
    bootstrap::{
        hook,
        session::{find_unrecorded, was_spawned},
    },
    context::{ProcessContext, owned_by},
    error::Problem,
    logs::files::tail,
    os::{
        exit_status::exit_of,
        identity::{Standing, standing},
    },
    tree::Tree,
};

/// Looks at one attempt.
pub(crate) fn inspect(
    ground: &ProcessContext,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
    leased: bool,
) -> Inspection {
    let dir = ground.dir(slot, attempt);
    let look = match owned_by(&dir, run, slot, attempt) {
        Ok(Some(owner)) => present(ground, &dir, &owner),
        Ok(None) => absent(ground, &dir, attempt.uuid, leased),
        Err(problem) => Err(problem),
    };
    look.unwrap_or_else(|problem| Inspection::Unknown { why: problem.told() })
}

fn absent(
    ground: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
    leased: bool,
) -> Result<Inspection, Problem> {
    if !leased || ground.has_released(attempt) {
        return Ok(Inspection::Absent);
    }
    match Tree::new(&ground.census, dir, attempt, None).members()?.first() {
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

fn present(ground: &ProcessContext, dir: &LeaseDir, owner: &Owner) -> Result<Inspection, Problem> {
    if let Err(problem) = ground.rotation.apply(dir) {
        tracing::warn!(problem = %problem.told(), "cannot rotate a node's output");
    }
    let workload = workload(ground, dir, owner)?;
    let hook = hook::seen(ground, dir, owner)?;
    Ok(Inspection::Present {
        lease: owner.lease(),
        endpoint: Some(owner.endpoint()),
        workload,
        hook,
    })
}

fn workload(
    ground: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<WorkloadState, Problem> {
    if let Some(workload) = ground.running(owner.attempt) {
        return Ok(WorkloadState::Running { workload });
    }
    if ground.is_starting(dir)? {
        return unrecorded(ground, dir, owner);
    }
    let Some(started) = dir.started()? else {
        // The record of a workload may have been lost; what it wrote into says that there may be one.
        let lost =
            if was_spawned(dir)? { find_unrecorded(ground, dir, owner.attempt)? } else { None };
        return Ok(lost.map_or(WorkloadState::Absent, |process| WorkloadState::Running {
            workload: process.handle(),
        }));
    };
    if let Standing::Running(_) = standing(&started.process, owner.attempt)? {
        return Ok(WorkloadState::Running { workload: started.handle() });
    }
    let (exit, _) = exit_of(&ground.shim, dir, &started.process, &ground.place.secrets)?;
    Ok(WorkloadState::Exited { status: exit.status, tail: exit.tail })
}

/// A start is under way or was broken off: only the processes themselves can tell.
fn unrecorded(
    ground: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<WorkloadState, Problem> {
    Ok(match find_unrecorded(ground, dir, owner.attempt)? {
        Some(process) => WorkloadState::Running { workload: process.handle() },
        None if ground.lane(owner.attempt).is_busy() => WorkloadState::Unknown,
        None if was_spawned(dir)? => {
            let tail = tail(dir, &ground.place.secrets);
            WorkloadState::Exited { status: ExitStatus::Unknown, tail }
        }
        None => WorkloadState::Absent,
    })
}

/// Where a person finds a lease. One of a process that has ended is a directory and takes nothing.
fn site(dir: &LeaseDir, workload: &WorkloadState) -> Site {
    let path = dir.path().display();
    let (place, spent) = match workload {
        WorkloadState::Running { workload } => {
            let pid = workload.get("pid").unwrap_or("of an id that is not known");
            (format!("process {pid}, directory {path}"), false)
        }
        WorkloadState::Exited { .. } => (format!("its process has ended, directory {path}"), true),
        WorkloadState::Absent => (format!("no process, directory {path}"), true),
        WorkloadState::Unknown => (format!("directory {path}"), false),
    };
    Site { place: Redacted::from(place), spent, unproven: false }
}

/// Lists what stands here for `run`.
pub(crate) fn list(ground: &ProcessContext, run: Uuid) -> Listing {
    let state_dir = &ground.place.state_dir;
    if ground.fence.is_open() && !state_dir.exists() {
        let text = format!("{} was removed while it was in use", state_dir.display());
        return Listing::Unknown(Redacted::from(text));
    }
    let found = match owners(state_dir) {
        Ok(found) => found,
        Err(problem) => return Listing::Unknown(problem.told()),
    };
    leftovers::clear(ground, &found.rests);
    let mut listed = Vec::with_capacity(found.readable.len());
    for owner in found.readable.into_iter().filter(|owner| owner.run == run) {
        let dir =
            ground.dir(&owner.slot, AttemptId { ordinal: owner.ordinal, uuid: owner.attempt });
        if let Err(problem) = ground.rotation.apply(&dir) {
            tracing::warn!(problem = %problem.told(), "cannot rotate a node's output");
        }
        // A lease whose workload cannot be told is a lease all the same.
        let workload = workload(ground, &dir, &owner).unwrap_or_else(|problem| {
            tracing::warn!(problem = %problem.told(), "cannot tell what runs on a lease");
            WorkloadState::Unknown
        });
        listed.push(OwnedLease {
            site: site(&dir, &workload),
            workload,
            lease: owner.lease(),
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
