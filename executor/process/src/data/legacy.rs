//! Leases made by release 0.1, whose processes work in the lease directory itself.
//!
//! Such a lease keeps that working directory for as long as it exists. When it is destroyed, the
//! directory becomes the slot's data directory in one rename, so a crash of the driver cannot split
//! the data.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::Path,
};

use executor_kit::ledger::names_in;
use reconciler_model::desired::{HookPoint, ProbeKind};

/// The files that the provider writes in a lease directory, apart from logs.
const LEASE_FILES: [&str; 10] = [
    "owner.json",
    "starting",
    "process.json",
    "hook.json",
    "hook.json.new",
    "hook.exit",
    "volumes.json",
    "stdout.pipe",
    "stderr.pipe",
    executor_os::mark_file::NAME,
];

/// True for a file that the provider wrote, and not the workload.
fn is_lease_file(name: &str) -> bool {
    let Some((log, "" | ".1" | ".1.new" | ".turn" | ".times" | ".1.times")) =
        name.split_once(".log")
    else {
        return LEASE_FILES.contains(&name);
    };
    matches!(log, "stdout" | "stderr" | "verify")
        || HookPoint::ALL.iter().any(|point| log.strip_prefix("hook-") == Some(point.as_str()))
        || ProbeKind::ALL.iter().any(|kind| log.strip_prefix("probe-") == Some(kind.as_str()))
}

/// True if the workload left anything in its lease directory.
pub(crate) fn has_data(lease: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(lease)? {
        if !entry?.file_name().to_str().is_some_and(is_lease_file) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Turns a lease directory into the data directory `data`.
pub(super) fn convert(lease: &Path, data: &Path) -> io::Result<()> {
    if let Some(parent) = data.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
    }
    fs::rename(lease, data)?;
    for name in names_in(data)?.iter().filter(|name| is_lease_file(name)) {
        if let Err(error) = fs::remove_file(data.join(name)) {
            tracing::warn!(%error, name, "cannot remove a file of the lease from the slot's data");
        }
    }
    Ok(())
}
