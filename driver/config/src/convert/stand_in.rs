//! The file that `dev` converts from a Procfile or a Compose file, for a project without one.
//!
//! It is kept beside the state directories, and read as if it were in the project. So all verbs find
//! the run, nothing is added to the checkout, and a file that is written later continues the same run.

use std::{
    fs, io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use checkpoint::local::paths::StatePaths;
use executor_util::atomic_file::if_found;
use sha2::{Digest as _, Sha256};

use crate::{ReadError, Source, absolute_path};

/// A newer conversion that only this process reads. Its path is that of the stand-in.
static PREVIEW: OnceLock<Source> = OnceLock::new();

/// Makes this process read `text` in place of the stand-in at `path`. A command that only looks must
/// not store it, because a driver applies whatever the stand-in says the next time that it reads it.
pub fn set_preview(path: &Path, text: &str) {
    PREVIEW.get_or_init(|| Source::new(path, text));
}

/// The conversion that [`set_preview`] was given.
pub fn preview() -> Option<&'static Source> {
    PREVIEW.get()
}

/// The place of the stand-in for `file`. `None` if the user has no home directory.
pub fn path(file: &Path) -> Option<PathBuf> {
    let name = hex::encode(Sha256::digest(absolute_path(file).as_os_str().as_bytes()));
    Some(StatePaths::home().ok()?.join(".converted").join(name))
}

/// True if `file` is missing, and has a stand-in.
pub fn is_used(file: &Path) -> bool {
    !file.exists() && path(file).is_some_and(|path| path.exists())
}

/// Reads `file`, or else its stand-in.
pub fn read(file: &Path) -> Result<Source, ReadError> {
    crate::read(file).or_else(|error| match path(file) {
        Some(path) if is_used(file) => {
            let source = match preview() {
                Some(preview) if preview.path == path => preview.clone(),
                Some(_) | None => crate::read(&path)?,
            };
            Ok(Source { path: file.to_owned(), ..source })
        }
        Some(_) | None => Err(error),
    })
}

/// Removes the stand-in of a `file` that now exists, so that it cannot come back if that is deleted.
pub fn retire(file: &Path) -> io::Result<()> {
    match path(file) {
        Some(path) if file.exists() && path.exists() => if_found(fs::remove_file(path)).map(drop),
        Some(_) | None => Ok(()),
    }
}
