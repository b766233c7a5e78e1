//! Reads the owner files of all leases in a state directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::files::{LeaseDir, Owner, parse_lease_name};
use crate::error::Problem;

/// The result of scanning a state directory.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    pub(crate) readable: Vec<Owner>,
    /// One message for each lease that could not be read.
    pub(crate) bad: Vec<String>,
    /// The directories left by interrupted creates and destroys.
    pub(crate) leftovers: Vec<PathBuf>,
}

/// True for the name of a half-created or destroyed lease.
pub(crate) fn is_leftover(name: &str) -> bool {
    name.starts_with(".gone.") || name.starts_with(".new.")
}

/// Reads every owner file. A missing state directory has no leases.
pub(crate) fn owners(state_dir: &Path) -> Result<Owners, Problem> {
    let mut found = Owners::default();
    let entries = match fs::read_dir(state_dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
        Err(error) => return Err(Problem::io("list", state_dir)(error)),
    };
    for entry in entries {
        let entry = entry.map_err(Problem::io("list", state_dir))?;
        let name = entry.file_name();
        let Some(name) = name.to_str() else { continue };
        if is_leftover(name) {
            found.leftovers.push(entry.path());
        }
        let Some((slot, ordinal)) = parse_lease_name(name) else { continue };
        match LeaseDir::new(entry.path()).owner() {
            Ok(Some(owner)) if owner.slot == slot && owner.ordinal == ordinal => {
                found.readable.push(owner);
            }
            Ok(Some(_)) => found.bad.push(format!("the owner file of {name} names another lease")),
            // The lease was destroyed during the scan.
            Ok(None) => {}
            Err(problem) => found.bad.push(problem.message().as_str().to_owned()),
        }
    }
    Ok(found)
}
