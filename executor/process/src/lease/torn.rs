//! Removes the leases whose owner file did not survive a power loss.
//!
//! Such a lease belongs to no attempt, so it could never be inspected or destroyed. Once it is
//! removed, the driver finds its node gone and replaces it. Slot data and volumes are elsewhere,
//! and its output goes to the slot's archive.

use std::{
    fs::{self, File},
    time::Instant,
};

use executor_kit::{ledger::names_in, unique::unique_name};
use executor_os::{held::hold, identity::boot_id};

use super::{
    cleanup::remove_tree,
    files::{LeaseDir, parse_lease_name},
};
use crate::{context::ProcessContext, data, error::Problem, logs::archive};

/// Call it when the provider is built. A file that is damaged later was not torn by a power loss.
pub(crate) fn clear(provider: &ProcessContext) {
    let began = Instant::now();
    let names = match names_in(&provider.env.state_dir) {
        Ok(names) => names,
        Err(error) => return tracing::debug!(%error, "cannot search for torn leases"),
    };
    for dir in names.iter().filter_map(|name| provider.leased(name)) {
        // The next listing reports a lease that stays.
        if let Err(problem) = clear_one(provider, &dir, began) {
            tracing::debug!(problem = %problem.message(), "cannot check or remove a torn lease");
        }
    }
}

fn clear_one(provider: &ProcessContext, dir: &LeaseDir, began: Instant) -> Result<(), Problem> {
    if !dir.has_lost_owner()? {
        return Ok(());
    }
    // A command and a driver may do this at once. The second one then finds no directory to list.
    let lock = File::open(dir.path()).map_err(Problem::io("open", dir.path()))?;
    lock.lock().map_err(Problem::io("lock", dir.path()))?;
    // The workloads of release 0.1 keep their data in the lease.
    let mut is_kept = data::has_data(dir.path()).map_err(Problem::io("list", dir.path()))?;
    let lease = dir.name();
    if workload_runs(dir)? || provider.process_table.has_process_of(dir, began)? {
        tracing::debug!(lease, "keeping a lease without an owner, because it has a process");
        return Ok(());
    }
    if let Some((slot, ordinal)) = parse_lease_name(lease)
        && let Err(problem) = archive::keep(provider, dir, &slot, ordinal)
    {
        tracing::debug!(problem = %problem.message(), "cannot archive the output of a torn lease");
        is_kept = true;
    }
    let aside = provider.env.state_dir.join(format!(".torn.{lease}-{}", unique_name()));
    fs::rename(dir.path(), &aside).map_err(Problem::io("move", dir.path()))?;
    if is_kept {
        tracing::warn!(lease, files = %aside.display(), "set aside a lease whose owner file is torn");
        return Ok(());
    }
    tracing::warn!(lease, "removed a lease whose owner file is torn, as after a power loss");
    remove_tree(&aside)
}

/// This also finds a workload that has overwritten its environment.
fn workload_runs(dir: &LeaseDir) -> Result<bool, Problem> {
    let Some(started) = dir.started()? else { return Ok(false) };
    let Some(pid) = started.process.pid() else { return Ok(false) };
    Ok(started.process.boot == boot_id()? && hold(pid, started.process.start)?.is_some())
}
