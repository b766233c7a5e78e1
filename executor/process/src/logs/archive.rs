//! Moves an attempt's output into the slot's archive when its lease is destroyed.

use std::{fs, io, path::Path};

use executor_output::{Archive, older, times_file, turn_file};
use reconciler_model::id::{AttemptOrdinal, LogicalNodeId};

use super::files::log_names;
use crate::{
    context::ProcessContext,
    error::Problem,
    lease::{
        cleanup::remove_tree,
        files::{LeaseDir, exists},
    },
};

/// Archives the output in `dir`. An attempt that wrote nothing takes no place in the archive.
pub(crate) fn keep(
    provider: &ProcessContext,
    dir: &LeaseDir,
    slot: &LogicalNodeId,
    ordinal: AttemptOrdinal,
) -> Result<(), Problem> {
    let names = log_names();
    let is_log = |name: &str| names.iter().any(|log| log == name.trim_end_matches(".1"));
    if !dir.files()?.iter().any(|(name, len)| *len > 0 && is_log(name)) {
        return Ok(());
    }
    provider.rotation.apply(dir)?;
    let logs = names.iter().map(|name| dir.file(name));
    let mut files = logs.flat_map(|log| {
        [times_file(&older(&log)), times_file(&log), older(&log), turn_file(&log), log]
    });
    Archive::new(&provider.env.state_dir, slot)
        .add(ordinal, |to| files.try_for_each(|file| link_into(&file, to)))
        .map_err(Problem::io("archive the output in", dir.path()))
}

/// A hard link leaves the lease complete until it is removed, so `logs --follow` never sees half of
/// the files.
fn link_into(file: &Path, dir: &Path) -> io::Result<()> {
    let target = dir.join(file.file_name().unwrap_or_default());
    match fs::hard_link(file, &target) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(_unsupported) => fs::copy(file, &target).map(drop),
        Ok(()) => Ok(()),
    }
}

/// Deletes the archive of `slot` in the background; succeeds if there is none. Must be called
/// within the runtime.
pub(crate) fn forget(provider: &ProcessContext, slot: &LogicalNodeId) -> Result<(), Problem> {
    let archive = Archive::new(&provider.env.state_dir, slot);
    // Mostly there is none, and a rename would lock the directory of all leases to find that out.
    if !exists(archive.dir())? {
        return Ok(());
    }
    let gone = provider.gone_path(&slot.to_string());
    remove_tree(&gone)?;
    fs::rename(archive.dir(), &gone).map_err(Problem::io("remove", archive.dir()))?;
    provider.sweeper.enqueue(gone);
    Ok(())
}
