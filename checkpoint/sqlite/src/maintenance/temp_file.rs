//! A private temporary file that is renamed into place when it is complete.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use rustix::fs::OFlags;

/// Why a file could not be created.
#[derive(Debug, thiserror::Error)]
pub enum PartError {
    /// The target already exists, and is not overwritten.
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    /// Another process replaced the temporary file. The replacement is left untouched.
    #[error("the temporary file {} was replaced by another process", .0.display())]
    Swapped(PathBuf),
    /// Reading or writing failed.
    #[error("cannot write {}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl PartError {
    /// Wraps an I/O error for `path`.
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        |source| Self::Io { path: path.to_owned(), source }
    }
}

/// An unfinished file. Dropping it deletes it, unless another file has taken its name.
#[derive(Debug)]
pub(crate) struct TempFile {
    path: PathBuf,
    file: File,
    persisted: bool,
}

impl TempFile {
    /// Creates a temporary file next to `target`, which must not exist.
    pub(crate) fn create(target: &Path) -> Result<Self, PartError> {
        if fs::symlink_metadata(target).is_ok() {
            return Err(PartError::Exists(target.to_owned()));
        }
        let name = target.file_name().unwrap_or_default().to_string_lossy();
        let path = target.with_file_name(format!(".{name}.{}.part", std::process::id()));
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(0o600)
            .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
            .open(&path)
            .map_err(PartError::io(&path))?;
        Ok(Self { path, file, persisted: false })
    }

    /// The temporary path.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// Syncs the file and renames it to `target`, unless that exists by now.
    pub(crate) fn persist(mut self, target: &Path) -> Result<(), PartError> {
        self.file.sync_all().map_err(PartError::io(&self.path))?;
        if !self.is_ours() {
            return Err(PartError::Swapped(self.path.clone()));
        }
        match checkpoint_os::files::rename_new(&self.path, target) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(PartError::Exists(target.to_owned()));
            }
            renamed => renamed.map_err(PartError::io(target))?,
        }
        self.persisted = true;
        sync_dir_of(target).map_err(PartError::io(target))
    }

    /// True if the path still refers to the file that was created.
    fn is_ours(&self) -> bool {
        let (Ok(named), Ok(held)) = (fs::symlink_metadata(&self.path), self.file.metadata()) else {
            return false;
        };
        (named.dev(), named.ino()) == (held.dev(), held.ino())
    }
}

impl Drop for TempFile {
    fn drop(&mut self) {
        if !self.persisted && self.is_ours() {
            // If this fails, the `.part` suffix shows that the file is a leftover.
            fs::remove_file(&self.path).unwrap_or_default();
        }
    }
}

/// Syncs the directory that contains `path`.
pub(crate) fn sync_dir_of(path: &Path) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{PartError, TempFile};

    /// A file that was swapped during writing is neither renamed nor deleted.
    #[test]
    fn a_swapped_file_is_left_alone() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("copy.db");
        let temp = TempFile::create(&target).unwrap();
        let path = temp.path().to_owned();
        fs::rename(&path, home.path().join("elsewhere")).unwrap();
        fs::write(&path, "somebody else's").unwrap();
        assert!(matches!(temp.persist(&target), Err(PartError::Swapped(_))));
        assert_eq!(fs::read_to_string(&path).unwrap(), "somebody else's");
        assert!(!target.exists());
    }

    /// An abandoned file is deleted, and an existing target is not overwritten.
    #[test]
    fn an_unfinished_file_goes_and_a_finished_one_stays() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("copy.db");
        let temp = TempFile::create(&target).unwrap();
        let path = temp.path().to_owned();
        drop(temp);
        assert!(!path.exists());
        let temp = TempFile::create(&target).unwrap();
        fs::write(&target, "came first").unwrap();
        assert!(matches!(temp.persist(&target), Err(PartError::Exists(_))));
        assert_eq!(fs::read_to_string(&target).unwrap(), "came first");
        assert!(!path.exists());
    }
}
