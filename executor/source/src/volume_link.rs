//! Links a path in a release to a volume, which starts with the files that were at that path.
//!
//! The files get a second name in the volume, and then the path is exchanged for a link, in earlier
//! releases too. A node that still runs there keeps its open files, and writes new ones to the volume.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    fs, io,
    os::unix::fs::{MetadataExt, symlink},
    path::{Path, PathBuf},
    time::Instant,
};

use executor_plugin::WrittenFiles;
use executor_volume::error::if_found;
use reconciler_model::{id::GroupId, tree::CollectTree as _};

use crate::{
    Trees,
    built::DATABASES,
    files::{remove_tree, sync_all},
    written::walk,
};

impl Trees {
    /// Makes `path` in the directory `key` a link to `volume`. If `group` is given, the volume first gets
    /// the files that the nodes of that group wrote there.
    pub fn link_volume(
        &self,
        key: &str,
        (path, volume): (&Path, &Path),
        group: Option<&GroupId>,
        deadline: Instant,
    ) -> io::Result<()> {
        let _lock = self.lock(".volumes", deadline)?;
        let earlier =
            group.map(|group| self.by_last_use(group, path)).transpose()?.unwrap_or_default();
        let in_volume = volume.join(path.file_name().unwrap_or_default());
        // The path of a database is a file, even before it exists.
        let is_file =
            path.extension().is_some_and(|found| DATABASES.iter().any(|known| found == *known))
                || in_volume.is_file()
                || earlier
                    .iter()
                    .map(String::as_str)
                    .chain([key])
                    .any(|key| self.path(key).join(path).is_file());
        let target = if is_file { &in_volume } else { volume };
        let is_new = group.is_some()
            && if is_file { !target.exists() } else { fs::read_dir(volume)?.next().is_none() };
        for old in earlier.iter().filter(|old| *old != key) {
            self.exchange(old, path, target, false)?;
        }
        let link = self.place_of(key, path)?;
        match if_found(link.symlink_metadata())? {
            Some(found) if !found.is_symlink() => self.exchange(key, path, target, is_new)?,
            Some(_) if fs::read_link(&link)? == target => {}
            Some(_) | None => self.link(key, path, target)?,
        }
        if group.is_some() && !is_file {
            self.publish_built(key, path, volume)?;
        }
        Ok(())
    }

    /// Makes `path` in the directory `key` a link to `target`, in place of any code that is there.
    fn link(&self, key: &str, path: &Path, target: &Path) -> io::Result<()> {
        symlink(target, self.clear(key, path)?)
    }

    /// Makes room at `path` in the directory `key`, and returns that place.
    pub(crate) fn clear(&self, key: &str, path: &Path) -> io::Result<PathBuf> {
        let link = self.place_of(key, path)?;
        match if_found(link.symlink_metadata())? {
            Some(found) if found.is_dir() => remove_tree(&link)?,
            Some(_) => fs::remove_file(&link)?,
            None => fs::create_dir_all(link.parent().unwrap_or(&link))?,
        }
        Ok(link)
    }

    /// The full `path`, unless a link on its way could lead out of the directory `key`.
    pub(crate) fn place_of(&self, key: &str, path: &Path) -> io::Result<PathBuf> {
        let dir = self.path(key);
        match path.ancestors().skip(1).find(|folder| dir.join(folder).is_symlink()) {
            Some(link) => Err(io::Error::other(format!("{} is a link", link.display()))),
            None => Ok(dir.join(path)),
        }
    }

    /// The recent directories of `group` that have `path` themselves. Of two files with one name, that
    /// of the directory which served last is the right one.
    fn by_last_use(&self, group: &GroupId, path: &Path) -> io::Result<Vec<String>> {
        let mut keys = self.recent(group)?;
        keys.retain(|key| {
            self.is_ready(key)
                && self.place_of(key, path).is_ok_and(|place| place.exists() && !place.is_symlink())
        });
        if keys.len() > 1 {
            let used: BTreeSet<_> = self.users()?.into_values().collect_tree();
            keys.sort_by_cached_key(|key| Reverse((used.contains(key), self.left_at(key))));
        }
        Ok(keys)
    }

    /// Moves the written files at `path` in the directory `key` to `target`, and `with_code` all others
    /// too. One that `target` has already stays with the files of removed releases.
    fn exchange(&self, key: &str, path: &Path, target: &Path, with_code: bool) -> io::Result<()> {
        let place = self.place_of(key, path)?;
        let before = files_at(&place)?;
        let written: BTreeSet<_> =
            self.written(key)?.files.into_iter().map(|file| file.path).collect_tree();
        // The log of a database can have changes that its main file lacks.
        let is_written = |file: &Path| {
            let file = below(path, file);
            written.contains(&file) || written.contains(&with_ending(&file, "-wal"))
        };
        let code: BTreeSet<_> = before.iter().filter(|file| !is_written(file)).collect_tree();
        let is_moved = |file: &PathBuf| with_code || !code.contains(file);
        // A side file must never meet the database of another release.
        let is_taken = |file: &PathBuf| {
            below(target, WrittenFiles::database_of(file)).symlink_metadata().is_ok()
        };
        let moved: Vec<_> =
            before.iter().filter(|file| is_moved(file) && !is_taken(file)).collect();
        if place.is_file() && !moved.is_empty() {
            for ending in WrittenFiles::SQLITE_SIDE_FILES {
                add(&with_ending(&place, ending), &with_ending(target, ending))?;
            }
        }
        // Side files come first, so that a repeat after an interruption does not leave them out.
        for file in moved.iter().rev() {
            add(&below(&place, file), &below(target, file))?;
        }
        let aside = self.written_dir(key)?.join(path);
        fs::create_dir_all(aside.parent().unwrap_or(&aside))?;
        if aside.is_symlink() {
            fs::remove_file(&aside)?;
        }
        symlink(target, &aside)?;
        if !executor_os::files::exchange(&aside, &place)? {
            // The place is missing for a moment. An interruption leaves its files with those of
            // removed releases.
            fs::remove_file(&aside)?;
            fs::rename(&place, &aside)?;
            symlink(target, &place)?;
        }
        sync_all(&self.dir)?;
        for file in files_at(&aside)? {
            let from = below(&aside, &file);
            let to = below(target, &file);
            if before.binary_search(&file).is_err() && !is_taken(&file) {
                add(&from, &to)?;
            }
            if code.contains(&file) || is_same_file(&from, &to) {
                fs::remove_file(from)?;
            }
        }
        if files_at(&aside)?.is_empty() {
            remove_tree(&aside)?;
        }
        // Only empty folders go.
        drop(aside.ancestors().skip(1).try_for_each(fs::remove_dir));
        Ok(())
    }
}

/// The sorted files below `place`, or the empty path if it is a file itself.
fn files_at(place: &Path) -> io::Result<Vec<PathBuf>> {
    if place.is_file() {
        return Ok(vec![PathBuf::new()]);
    }
    Ok(walk(place)?.into_iter().map(|file| file.path).collect())
}

fn below(place: &Path, file: &Path) -> PathBuf {
    if file.as_os_str().is_empty() { place.to_owned() } else { place.join(file) }
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

/// Gives the file `from`, if it exists, the name `to`, unless that exists.
fn add(from: &Path, to: &Path) -> io::Result<()> {
    let folder = to.parent().unwrap_or(to);
    fs::create_dir_all(folder)?;
    match fs::hard_link(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            if from.is_file() {
                let copy = tempfile::NamedTempFile::new_in(folder)?;
                fs::copy(from, &copy)?;
                copy.persist_noclobber(to)?;
            }
            Ok(())
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => if_found(linked).map(drop),
    }
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity =
        |path: &Path| path.symlink_metadata().map(|found| (found.dev(), found.ino())).ok();
    identity(one).is_some_and(|found| Some(found) == identity(other))
}
