//! Names the file that a project really has.
//!
//! A project that runs from its Procfile or Compose file is still identified by the path of the
//! `cluster.toml` that it lacks. No message and no suggested command may show that path.

use std::path::{Path, PathBuf};

use crate::output::exit::{Exit, Failure};

/// The file that is converted in place of `file`, if there is one.
pub fn source(file: &Path) -> Option<PathBuf> {
    if file.exists() || !file.ends_with("cluster.toml") {
        return None;
    }
    driver_import::find_project(file.parent()?)
}

/// `file` or its [`source`]. Every verb accepts either.
pub fn shown(file: &Path) -> PathBuf {
    source(file).unwrap_or_else(|| file.to_owned())
}

/// The name of the text that is converted in place of `file`. Its lines are not those of the source.
pub(crate) fn of_conversion(file: &Path) -> Option<String> {
    let name = format!("{} (converted)", source(file)?.file_name()?.display());
    Some(file.with_file_name(name).display().to_string())
}

/// Says why `file` could not be loaded.
pub(crate) fn fault(file: &Path) -> String {
    if file.exists() || driver_config::stand_in::is_used(file) {
        format!("{} is not valid", shown(file).display())
    } else {
        format!("{} does not exist", file.display())
    }
}

/// Refuses an action on the text of `file`, if the project has none.
pub fn require(file: &Path) -> Result<(), Failure> {
    let Some(source) = source(file) else { return Ok(()) };

    let text = format!("{} is not a cluster file", source.display());
    Err(Failure::new(Exit::Invalid, text).hint("`levelhead init --project` writes one"))
}
