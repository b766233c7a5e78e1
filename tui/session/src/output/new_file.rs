//! Writes a private file that appears complete or not at all, and never replaces another.

use std::{
    fs::Metadata,
    io::{self, Write},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use executor_os::files;
use rustix::io::Errno;

use super::exit::{Exit, Failure};

/// A file that is being written. Dropping it discards the data.
pub struct NewFile {
    new: files::NewFile,
    path: PathBuf,
}

impl NewFile {
    /// Starts a file with mode 0600. Fails if anything exists at `path`, even a dangling link.
    pub fn create(path: &Path) -> Result<Self, Failure> {
        Self::open(path).map_err(|error| failure(path, &error))
    }

    /// Creates a file that contains `bytes`.
    pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
        let mut file = Self::create(path)?;
        file.append(bytes)?;
        file.finish()
    }

    fn open(path: &Path) -> io::Result<Self> {
        // `Path` ignores a trailing `/` or `/.`, which names a directory.
        let name = path.file_name().ok_or(Errno::ISDIR)?;
        if !path.as_os_str().as_bytes().ends_with(name.as_bytes()) {
            return Err(Errno::ISDIR.into());
        }
        match path.symlink_metadata() {
            Ok(_) => return Err(Errno::EXIST.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(Self { new: files::NewFile::beside(path)?, path: path.to_owned() })
    }

    /// Like `write_all`, with an error that names the file.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.new.file.write_all(bytes).map_err(|error| failure(&self.path, &error))
    }

    /// The file's metadata. It keeps its inode when it is finished.
    pub fn metadata(&self) -> Result<Metadata, Failure> {
        self.new.file.metadata().map_err(|error| failure(&self.path, &error))
    }

    /// Syncs the file and gives it its name. Fails if the name was taken meanwhile.
    pub fn finish(self) -> Result<(), Failure> {
        let published = self.new.file.sync_all().and_then(|()| self.new.publish(&self.path));
        published.map_err(|error| failure(&self.path, &error))
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.new.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.new.file.flush()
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
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        let entries = || fs::read_dir(dir.path()).unwrap().count();
        NewFile::open(&path).unwrap().append(b"dropped").unwrap();
        assert_eq!(entries(), 0);

        let mut file = NewFile::open(&path).unwrap();
        file.append(b"kept").unwrap();
        assert!(!path.exists());
        let inode = file.metadata().unwrap().ino();
        file.finish().unwrap();
        let found = fs::metadata(&path).unwrap();
        assert_eq!((found.mode() & 0o777, found.nlink(), found.ino()), (0o600, 1, inode));
        assert_eq!((fs::read(&path).unwrap(), entries()), (b"kept".to_vec(), 1));
    }

    #[test]
    fn a_name_that_is_taken_meanwhile_is_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        let file = NewFile::open(&path).unwrap();
        fs::write(&path, "theirs").unwrap();
        assert!(file.finish().unwrap_err().message.contains("already exists"));
        assert_eq!(fs::read_to_string(&path).unwrap(), "theirs");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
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
