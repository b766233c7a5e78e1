//! A private file that gets its name only once it is complete.

use std::{
    fs::{self, File},
    io,
    os::{fd::AsRawFd as _, unix::fs::OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, renameat_with};

pub(in crate::volume) struct NewFile {
    pub(in crate::volume) file: File,
    /// Its name until then, on a file system that has no unnamed files.
    hidden: Option<PathBuf>,
}

impl NewFile {
    /// Creates a file beside `target`. An unnamed file leaves nothing behind, even after a kill.
    pub(in crate::volume) fn beside(target: &Path) -> io::Result<Self> {
        let mut options = File::options();
        options.read(true).write(true).mode(0o600);
        if let Ok(file) = options.clone().custom_flags(libc::O_TMPFILE).open(parent(target)) {
            return Ok(Self { file, hidden: None });
        }
        let hidden = parent(target).join(format!(".levelhead-{}.partial", std::process::id()));
        Ok(Self { file: options.create_new(true).open(&hidden)?, hidden: Some(hidden) })
    }

    /// Gives the file the name `target`, and fails if that is taken.
    pub(in crate::volume) fn publish(self, target: &Path) -> io::Result<()> {
        if let Some(hidden) = &self.hidden {
            // Some file systems have no such rename, and others no links.
            renameat_with(CWD, hidden, CWD, target, RenameFlags::NOREPLACE)
                .or_else(|_unsupported| fs::hard_link(hidden, target))?;
        } else {
            let unnamed = format!("/proc/self/fd/{}", self.file.as_raw_fd());
            linkat(CWD, unnamed, CWD, target, AtFlags::SYMLINK_FOLLOW)?;
        }
        File::open(parent(target))?.sync_all()
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // After a rename there is nothing to remove.
        drop(self.hidden.as_ref().map(fs::remove_file));
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
