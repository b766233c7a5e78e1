//! Moves unchanged files from the directory of an old release to that of a new one.
//!
//! Setups and nodes may have done anything to the old directory, so each file is verified first.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use crate::files::copy_hashing;

/// A directory that is about to be deleted.
pub(crate) struct Donor {
    root: Option<PathBuf>,
    /// The last folder that was found to be inside it.
    checked: PathBuf,
}

impl Donor {
    pub(crate) fn at(root: Option<&Path>) -> Self {
        Self { root: root.and_then(|root| root.canonicalize().ok()), checked: PathBuf::new() }
    }

    /// Moves the file `name` to `to` if it has this hash and size. Otherwise the caller writes a new one.
    pub(crate) fn give(&mut self, name: &Path, content: (&str, u64), to: &Path) -> Option<File> {
        let from = self.root.as_ref()?.join(name);
        self.try_move(&from, content, to).unwrap_or_else(|error| {
            tracing::trace!(%error, "not reusing {}", from.display());
            None
        })
    }

    fn try_move(
        &mut self,
        from: &Path,
        (hash, size): (&str, u64),
        to: &Path,
    ) -> io::Result<Option<File>> {
        let folder = from.parent().unwrap_or(from);
        if folder != self.checked {
            // A link may lead to a volume.
            if folder.canonicalize()? != folder {
                return Ok(None);
            }
            folder.clone_into(&mut self.checked);
        }
        let found = from.symlink_metadata()?;
        let is_own = found.nlink() == 1 && found.uid() == rustix::process::geteuid().as_raw();
        if !found.is_file() || !is_own || found.len() != size {
            return Ok(None);
        }
        let file = File::open(from)?;
        if copy_hashing(&file, io::sink())?.0 != hash {
            return Ok(None);
        }
        // A release in between may have had other content, which HTTP caches tell apart by the time.
        file.set_modified(SystemTime::now())?;
        fs::rename(from, to)?;
        Ok(Some(file))
    }
}
