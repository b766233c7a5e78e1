//! Reports changes of the files that another machine needs to take over a run.
//!
//! A provider knows only its directory, so mirrors are registered for the whole process, by state
//! directory. Without one, a report does nothing.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Receives a file's path within the state directory and its content, or `None` if it was removed.
/// It ignores files that it does not copy.
pub type Mirror = Arc<dyn Fn(&Path, Option<&[u8]>) -> io::Result<()> + Send + Sync>;

static MIRRORS: Mutex<Vec<(PathBuf, Mirror)>> = Mutex::new(Vec::new());

fn mirrors() -> MutexGuard<'static, Vec<(PathBuf, Mirror)>> {
    MIRRORS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Removes its mirror when it is dropped.
pub struct Registration(Mirror);

impl Drop for Registration {
    fn drop(&mut self) {
        mirrors().retain(|(_, mirror)| !Arc::ptr_eq(mirror, &self.0));
    }
}

/// Sends the changes under `dir` to `mirror`, in place of any earlier one.
pub fn register(dir: &Path, mirror: Mirror) -> Registration {
    mirrors().push((dir.to_owned(), Arc::clone(&mirror)));
    Registration(mirror)
}

/// True if the changes under `path` are mirrored.
pub fn covers(path: &Path) -> bool {
    find(path).is_some()
}

/// Reports that `path` now has `content`. Call it before the effect that depends on the file.
///
/// # Errors
///
/// Fails if the copy could not be stored. The file then has its previous content again.
pub fn written(path: &Path, content: &[u8]) -> io::Result<()> {
    find(path).map_or(Ok(()), |(name, mirror)| mirror(name, Some(content)))
}

/// Removes a file and its copy.
pub fn remove(path: &Path) -> io::Result<()> {
    std::fs::remove_file(path)?;
    find(path).map_or(Ok(()), |(name, mirror)| mirror(name, None))
}

fn find(path: &Path) -> Option<(&Path, Mirror)> {
    let all = mirrors();
    all.iter().rev().find_map(|(dir, it)| Some((path.strip_prefix(dir).ok()?, Arc::clone(it))))
}
