//! Keeps the state directory private to its owner, and refuses files that are unsafe to use.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use checkpoint_journal::store::OpenError;

use super::paths::{SHM, StatePaths, WAL, with_suffix};

/// The mode of the state directory.
const DIR: u32 = 0o700;
/// The mode of the files in it.
const FILE: u32 = 0o600;

/// Creates the state directory `dir` with mode 0700. If it exists, removes group and other access.
///
/// # Errors
///
/// Refuses a symlink, another user's directory, and one whose mode denies its owner access. Fails
/// if the directory cannot be created.
pub fn make_dir(dir: &Path) -> Result<(), OpenError> {
    let fail = |error| OpenError::io(dir, error);
    match fs::symlink_metadata(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            DirBuilder::new().recursive(true).mode(DIR).create(dir).map_err(fail)?;
            if let Some(parent) = dir.parent() {
                File::open(parent).and_then(|parent| parent.sync_all()).map_err(fail)?;
            }
        }
        Err(error) => return Err(fail(error)),
        Ok(_there) => {}
    }
    check_own(dir, true)?;
    restrict(dir, DIR)
}

/// Checks that the modes of the state directory and its journal files allow the owner to write.
/// Changes nothing.
///
/// # Errors
///
/// Fails if an existing path's mode denies its owner access.
pub fn check_modes(paths: &StatePaths) -> Result<(), OpenError> {
    let files = files(paths).into_iter().chain([paths.lock()]).map(|path| (path, FILE));
    let all = [(paths.dir().to_owned(), DIR)].into_iter().chain(files);
    all.filter(|(path, _)| path.exists())
        .try_for_each(|(path, wanted)| mode(&path, wanted).map(drop))
}

/// The mode of `path`, if it includes the `wanted` bits.
///
/// Removing the owner's access is taken as deliberate, so it is refused even when running as root.
fn mode(path: &Path, wanted: u32) -> Result<u32, OpenError> {
    let fail = |error| OpenError::io(path, error);
    let mode = fs::symlink_metadata(path).map_err(fail)?.permissions().mode() & 0o7777;
    if mode & wanted != wanted {
        let found = mode & 0o777;
        return Err(OpenError::Narrow { path: path.to_owned(), found, wanted });
    }
    Ok(mode)
}

/// Removes group and other access. Never adds access for the owner.
fn restrict(path: &Path, wanted: u32) -> Result<(), OpenError> {
    let fail = |error| OpenError::io(path, error);
    if mode(path, wanted)? & 0o077 != 0 {
        fs::set_permissions(path, fs::Permissions::from_mode(wanted)).map_err(fail)?;
    }
    Ok(())
}

/// Refuses links, wrong file types and other users' files. A missing path is fine.
pub(crate) fn check_own(path: &Path, is_dir: bool) -> Result<(), OpenError> {
    let refuse = |why| Err(OpenError::Unsafe { path: path.to_owned(), why });
    let found = match fs::symlink_metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(OpenError::io(path, error)),
    };
    if found.file_type().is_symlink() {
        return refuse("it is a symbolic link");
    }
    if found.is_dir() != is_dir || !(found.is_dir() || found.is_file()) {
        return refuse("it has the wrong file type");
    }
    if found.uid() != rustix::process::geteuid().as_raw() {
        return refuse("it belongs to another user");
    }
    if !is_dir && found.nlink() != 1 {
        return refuse("it has another hard link");
    }
    Ok(())
}

/// Checks every file that `SQLite` will open.
pub(crate) fn check_files(paths: &StatePaths) -> Result<(), OpenError> {
    files(paths).iter().try_for_each(|path| check_own(path, false))
}

/// Removes group and other access from every existing file that a driver writes.
pub(crate) fn restrict_files(paths: &StatePaths) -> Result<(), OpenError> {
    let existing = files(paths).into_iter().chain([paths.lock()]).filter(|path| path.exists());
    for path in existing {
        check_own(&path, false)?;
        restrict(&path, FILE)?;
    }
    Ok(())
}

/// The database, its sidecar files and a pending replacement.
fn files(paths: &StatePaths) -> Vec<PathBuf> {
    let journal = paths.journal();
    let own = ["", WAL, SHM].iter().map(|end| with_suffix(&journal, end));
    own.chain([paths.next_journal()]).collect()
}
