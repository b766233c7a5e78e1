//! Writes a private file that appears complete or not at all, and never replaces another.
//!
//! The data goes to a file without a name (`O_TMPFILE`), which the kernel removes if the process
//! dies. [`NewFile::finish`] links it into the directory. A file system without `O_TMPFILE`, such
//! as NFS, gets a hidden `.levelhead-*.partial` file instead, which only a killed process leaves.

use std::{
    ffi::OsString,
    fs::{File, Metadata},
    io::{self, Write},
    os::{fd::AsRawFd as _, unix::ffi::OsStrExt as _},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{
        AtFlags, CWD, Mode, OFlags, RenameFlags, fchmod, linkat, openat, renameat_with, statat,
        unlinkat,
    },
    io::Errno,
};

use super::exit::{Exit, Failure};

const PRIVATE: Mode = Mode::RUSR.union(Mode::WUSR);
/// An unnamed file is linked through its entry here.
const DESCRIPTORS: &str = "/proc/self/fd";

/// A file that is being written. Dropping it discards the data.
pub struct NewFile {
    file: File,
    path: PathBuf,
    dir: File,
    name: OsString,
    /// The name of the file until it is finished, if it needs one.
    temporary: Option<String>,
}

impl NewFile {
    /// Starts a file with mode 0600. Fails if anything exists at `path`, even a dangling link.
    pub fn create(path: &Path) -> Result<Self, Failure> {
        Self::open(path, Path::new(DESCRIPTORS).is_dir()).map_err(|error| failure(path, &error))
    }

    /// Creates a file that contains `bytes`.
    pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
        let mut file = Self::create(path)?;
        file.append(bytes)?;
        file.finish()
    }

    fn open(path: &Path, try_unnamed: bool) -> io::Result<Self> {
        // `Path` ignores a trailing `/` or `/.`, which names a directory.
        let name =
            path.file_name().filter(|it| path.as_os_str().as_bytes().ends_with(it.as_bytes()));
        let name = name.ok_or(Errno::ISDIR)?.to_owned();
        let parent = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let dir = File::from(openat(CWD, parent.unwrap_or(Path::new(".")), flags, Mode::empty())?);
        match statat(&dir, &name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(_) => return Err(Errno::EXIST.into()),
            Err(Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
        let flags = OFlags::WRONLY | OFlags::CLOEXEC;
        let unnamed = try_unnamed.then(|| openat(&dir, ".", flags | OFlags::TMPFILE, PRIVATE));
        let (file, temporary) = match unnamed {
            None | Some(Err(Errno::OPNOTSUPP | Errno::ISDIR | Errno::INVAL)) => {
                let temporary = format!(".levelhead-{}.partial", uuid::Uuid::new_v4().simple());
                let flags = flags | OFlags::CREATE | OFlags::EXCL;
                (openat(&dir, &temporary, flags, PRIVATE)?, Some(temporary))
            }
            Some(opened) => (opened?, None),
        };
        let new = Self { file: file.into(), path: path.to_owned(), dir, name, temporary };
        // The umask may have removed the owner's bits.
        fchmod(&new.file, PRIVATE)?;
        Ok(new)
    }

    /// Like `write_all`, with an error that names the file.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.file.write_all(bytes).map_err(|error| failure(&self.path, &error))
    }

    /// The file's metadata. It keeps its inode when it is finished.
    pub fn metadata(&self) -> Result<Metadata, Failure> {
        self.file.metadata().map_err(|error| failure(&self.path, &error))
    }

    /// Syncs the file and gives it its name. Fails if the name was taken meanwhile.
    pub fn finish(self) -> Result<(), Failure> {
        let synced = self.file.sync_all().and_then(|()| Ok(self.link()?));
        synced.and_then(|()| self.dir.sync_all()).map_err(|error| failure(&self.path, &error))
    }

    fn link(&self) -> Result<(), Errno> {
        let Self { file, dir, name, .. } = self;
        let Some(temporary) = &self.temporary else {
            let unnamed = format!("{DESCRIPTORS}/{}", file.as_raw_fd());
            return linkat(CWD, unnamed, dir, name, AtFlags::SYMLINK_FOLLOW);
        };
        match renameat_with(dir, temporary, dir, name, RenameFlags::NOREPLACE) {
            // NFS has no such flag, but it has hard links.
            Err(Errno::INVAL | Errno::NOSYS) => linkat(dir, temporary, dir, name, AtFlags::empty()),
            renamed => renamed,
        }
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        if let Some(temporary) = &self.temporary {
            // It is already gone if it was renamed.
            drop(unlinkat(&self.dir, temporary, AtFlags::empty()).map_err(io::Error::from));
        }
    }
}

fn failure(path: &Path, error: &io::Error) -> Failure {
    let path = path.display();
    if error.kind() == io::ErrorKind::AlreadyExists {
        return Failure::new(Exit::Invalid, format!("{path} already exists; nothing was written"))
            .hint("choose another file name, or remove that file first");
    }
    Failure::new(Exit::Invalid, format!("cannot write {path}: {error}"))
        .hint("name a new file in a directory that exists, is writable and has free space")
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::MetadataExt as _};

    use super::*;

    #[test]
    fn a_file_appears_only_when_it_is_finished() {
        for unnamed in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("out");
            let entries = || fs::read_dir(dir.path()).unwrap().count();
            NewFile::open(&path, unnamed).unwrap().append(b"dropped").unwrap();
            assert_eq!(entries(), 0);

            let mut file = NewFile::open(&path, unnamed).unwrap();
            file.append(b"kept").unwrap();
            assert!(!path.exists());
            let inode = file.metadata().unwrap().ino();
            file.finish().unwrap();
            let found = fs::metadata(&path).unwrap();
            assert_eq!((found.mode() & 0o777, found.nlink(), found.ino()), (0o600, 1, inode));
            assert_eq!((fs::read(&path).unwrap(), entries()), (b"kept".to_vec(), 1));
        }
    }

    #[test]
    fn a_name_that_is_taken_meanwhile_is_not_overwritten() {
        for unnamed in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("out");
            let file = NewFile::open(&path, unnamed).unwrap();
            fs::write(&path, "theirs").unwrap();
            assert!(file.finish().unwrap_err().message.contains("already exists"));
            assert_eq!(fs::read_to_string(&path).unwrap(), "theirs");
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn a_link_or_a_directory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("target", dir.path().join("link")).unwrap();
        for name in ["link", "new/", "new/.", "..", "missing/out"] {
            assert!(NewFile::write_whole(&dir.path().join(name), b"data").is_err(), "{name}");
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
