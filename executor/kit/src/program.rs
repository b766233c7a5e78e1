//! Finds the program of a command on this machine.

use std::{
    env,
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
};

use rustix::fs::{Access, access};

/// Tells an agent where to look for `./program`: a JSON array of directories.
pub const DIRS_VAR: &str = "LEVELHEAD_PROGRAM_DIRS";

/// Why a command cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    #[error("program `{0}` was not found in PATH")]
    MissingFromPath(String),
    #[error("program {0} was not found")]
    Missing(String),
    #[error("{0} is not an executable file")]
    NotExecutable(PathBuf),
}

/// Finds `name` as a shell would, except that a relative path starts in each of `dirs` in turn.
///
/// A name without a slash is searched in `path`, whose relative entries start in the first of
/// `dirs`.
pub fn find(name: &str, dirs: &[PathBuf], path: &OsStr) -> Result<PathBuf, LookupError> {
    let is_path = name.contains('/');
    let dirs = match dirs.first() {
        Some(base) if !is_path => env::split_paths(path).map(|dir| base.join(dir)).collect(),
        Some(_) | None => dirs.to_vec(),
    };
    let mut tried: Vec<PathBuf> =
        dirs.iter().map(|dir| dir.join(name).components().collect()).collect();
    tried.dedup();
    if let Some(found) = tried.iter().find(|path| is_executable(path)) {
        return Ok(found.clone());
    }
    if let Some(denied) = tried.iter().find(|path| path.exists()) {
        return Err(LookupError::NotExecutable(denied.clone()));
    }
    if !is_path {
        return Err(LookupError::MissingFromPath(name.to_owned()));
    }
    let tried: Vec<_> = tried.iter().map(|path| path.display().to_string()).collect();
    Err(LookupError::Missing(tried.join(" or ")))
}

fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file()) && access(path, Access::EXEC_OK).is_ok()
}
