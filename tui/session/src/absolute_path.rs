//! Resolves paths given on the command line.

use std::path::{Path, PathBuf};

use crate::output::exit::{Exit, Failure};

/// Makes `dir` absolute without resolving symbolic links.
pub fn absolute(dir: &Path) -> Result<PathBuf, Failure> {
    std::path::absolute(dir).map_err(|error| {
        Failure::new(Exit::Usage, format!("cannot use {}: {error}", dir.display()))
    })
}
