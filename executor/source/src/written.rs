//! Finds the files that nodes wrote into the directory of a release, and keeps them when it goes.

use std::{
    collections::HashSet,
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use executor_plugin::WrittenFiles;
use executor_volume::error::if_found;

use crate::{
    Trees,
    files::{short_hash, sync_all},
};

/// A file or a link, by its path below the directory that was read.
#[derive(Clone)]
pub(crate) struct Found {
    pub(crate) path: PathBuf,
    metadata: Metadata,
}

impl Found {
    fn line(&self) -> String {
        let Self { path, metadata } = self;
        format!(
            "{} {} {} {}\n",
            path.display(),
            metadata.len(),
            metadata.mtime(),
            metadata.mtime_nsec()
        )
    }
}

/// The files that nodes wrote into one directory.
#[derive(Default)]
pub struct Changes {
    pub(crate) files: Vec<Found>,
    /// The folders that also have code.
    code_folders: HashSet<PathBuf>,
}

impl Changes {
    /// `None` if there are no files.
    pub fn bytes(&self) -> Option<u64> {
        self.files.iter().map(|file| file.metadata.len()).reduce(u64::saturating_add)
    }

    /// The files whose paths are not `settled`.
    #[must_use]
    pub fn without(&self, settled: impl Fn(&Path) -> bool) -> Self {
        let files = self.files.iter().filter(|file| !settled(&file.path)).cloned().collect();
        Self { files, code_folders: self.code_folders.clone() }
    }

    /// The files that may be data, each counted for its topmost folder without code.
    pub fn data(&self) -> WrittenFiles {
        let mut data = WrittenFiles::default();
        for file in &self.files {
            if WrittenFiles::is_scratch(&file.path) {
                continue;
            }
            let folders = file
                .path
                .ancestors()
                .take_while(|path| path.parent().is_some() && !self.code_folders.contains(*path));
            let uploads = file.path.ancestors().filter(|path| WrittenFiles::is_for_uploads(path));
            let top = folders.chain(uploads).min().unwrap_or(&file.path);
            let name = WrittenFiles::database_of(top).to_string_lossy();
            data.insert(name.into_owned(), file.metadata.len());
        }
        data
    }

    /// The databases among the files of [`Self::data`], which are below `dir`.
    pub fn databases(&self, dir: &Path) -> io::Result<WrittenFiles> {
        let mut databases = WrittenFiles::default();
        for file in &self.files {
            if !file.metadata.is_file() || WrittenFiles::is_scratch(&file.path) {
                continue;
            }

            // The node may have removed it since.
            let Some(content) = if_found(fs::File::open(dir.join(&file.path)))? else { continue };
            if WrittenFiles::is_database(content)? {
                let name = WrittenFiles::database_of(&file.path).to_string_lossy();
                databases.insert(name.into_owned(), file.metadata.len());
            }
        }
        Ok(databases)
    }
}

impl Trees {
    /// The files of the directory `key` that are new or have changed since it was made.
    pub fn written(&self, key: &str) -> io::Result<Changes> {
        let dir = self.path(key);
        let seal = self.seal(key).metadata()?;
        let listed = if_found(fs::read_to_string(self.beside(key, "files")))?;
        let listed: Option<HashSet<_>> =
            listed.as_ref().map(|text| text.split_inclusive('\n').collect());
        let mut changes = Changes::default();
        for file in walk(&dir)? {
            let is_code = match &listed {
                Some(listed) => listed.contains(file.line().as_str()),
                // An earlier version made the directory.
                None => {
                    (file.metadata.ctime(), file.metadata.ctime_nsec())
                        <= (seal.mtime(), seal.mtime_nsec())
                }
            };
            if is_code {
                // A file such as `.gitkeep` only marks a folder for data.
                if !file
                    .path
                    .file_name()
                    .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
                    && let Some(folder) = file.path.parent()
                    && !changes.code_folders.contains(folder)
                {
                    changes.code_folders.extend(folder.ancestors().map(Path::to_owned));
                }
            } else if file.metadata.is_file()
                || fs::read_link(dir.join(&file.path)).is_ok_and(|target| target.is_relative())
            {
                changes.files.push(file);
            }
        }
        Ok(changes)
    }

    /// The files that are left of the directories which were removed.
    pub fn left_behind(&self) -> io::Result<Changes> {
        Ok(Changes { files: walk(&self.dir.join("written"))?, ..Changes::default() })
    }

    /// The downloads and the inputs of jobs.
    pub fn cached(&self) -> io::Result<Changes> {
        Ok(Changes { files: walk(&self.cache())?, ..Changes::default() })
    }

    /// The place for the written files of `key`. The same code can be deployed again later.
    pub(crate) fn written_dir(&self, key: &str) -> io::Result<PathBuf> {
        let seal = self.seal(key).metadata()?;
        Ok(self.dir.join("written").join(format!(
            "{}.{:09}-{key}",
            seal.mtime(),
            seal.mtime_nsec()
        )))
    }

    /// Gives `files` a second name outside the directory `key`, which needs no room.
    pub(crate) fn keep_written(&self, key: &str, files: &[Found]) -> io::Result<()> {
        if files.is_empty() {
            return Ok(());
        }
        let kept = self.written_dir(key)?;
        for file in files {
            let to = kept.join(&file.path);
            fs::create_dir_all(to.parent().unwrap_or(&kept))?;
            if_found(fs::remove_file(&to))?;
            fs::hard_link(self.path(key).join(&file.path), to)?;
        }
        sync_all(&kept)
    }
}

/// Everything but folders below `dir`, sorted. Nodes may add and remove files meanwhile.
pub(crate) fn walk(dir: &Path) -> io::Result<Vec<Found>> {
    let mut open = vec![PathBuf::new()];
    let mut files = Vec::new();
    while let Some(folder) = open.pop() {
        for entry in if_found(fs::read_dir(dir.join(&folder)))?.into_iter().flatten() {
            let entry = entry?;
            let Some(metadata) = if_found(entry.metadata())? else { continue };
            let path = folder.join(entry.file_name());
            if !metadata.is_dir() {
                files.push(Found { path, metadata });
            } else if entry.file_name() != "__pycache__" {
                open.push(path);
            }
        }
    }
    files.sort_by_cached_key(|file| sort_key(&file.path));
    Ok(files)
}

/// Gives the order of `Path`, which would split both paths again for each comparison.
fn sort_key(path: &Path) -> Vec<u8> {
    let bytes = path.as_os_str().as_encoded_bytes();
    bytes.iter().map(|&byte| if byte == b'/' { 0 } else { byte }).collect()
}

/// One line for each file below `dir`, which changes when that file is written.
pub(crate) fn listing(dir: &Path) -> io::Result<String> {
    Ok(walk(dir)?.iter().map(Found::line).collect())
}

/// The seal of a directory with this listing. An earlier version keeps the directory if that differs.
pub(crate) fn signature(listing: &str) -> String {
    format!("times {}", short_hash(listing))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The order is part of the seal, which earlier versions check.
    #[test]
    fn files_are_listed_in_the_order_of_their_paths() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("a")).unwrap();
        let names = ["a/z", "a b", "a.py", "ab", "é"].map(PathBuf::from);
        assert!(names.is_sorted());
        for name in &names {
            fs::write(dir.path().join(name), "").unwrap();
        }
        let found: Vec<_> = walk(dir.path()).unwrap().into_iter().map(|file| file.path).collect();
        assert_eq!(found, names);
    }
}
