//! The snapshots of a provider's volumes: the archives `snapshots/VOLUME/NAME.tar`, and the directories
//! `snapshots/VOLUME/NAME` that restores have kept.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use reconciler_model::id::ResourceName;
use serde::{Deserialize, Serialize};

use super::{
    archive::manifest::Manifest,
    error::{VolumeError, cannot, if_found},
    file_tree::remove_tree,
    losses::NotKept,
    swap::Kept,
};

/// The longest name of a snapshot.
const NAME_MAX: usize = 100;

/// A snapshot or a backup.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SavedCopy {
    /// The snapshot's name, or the backup's file name without its extension.
    pub name: String,
    /// The archive, or the directory that a restore has kept. One on a host is `HOST:PATH`.
    pub path: PathBuf,
    /// Its description. `None` if the file is damaged.
    #[serde(flatten)]
    pub manifest: Option<Manifest>,
    /// What the copy could not keep. It is known only to the command that made the copy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_kept: Vec<NotKept>,
}

impl SavedCopy {
    /// Describes the archive at `path` by its manifest, without verifying it.
    #[doc(hidden)]
    pub fn read(path: PathBuf) -> Self {
        if let Some(kept) = Kept::of(&path) {
            return Self::new(path, Some(kept.manifest));
        }

        let manifest = File::open(&path).and_then(|mut file| Manifest::read(&mut file));
        Self::new(path, manifest.ok())
    }

    pub(super) fn new(path: PathBuf, manifest: Option<Manifest>) -> Self {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        Self { name, path, manifest, not_kept: Vec::new() }
    }
}

/// The snapshots in one provider's directory. They outlive their volumes.
#[derive(Clone, Debug)]
pub struct Snapshots(PathBuf);

impl Snapshots {
    /// The snapshots of the provider whose directory is `provider_dir`.
    pub fn new(provider_dir: &Path) -> Self {
        Self(provider_dir.join("snapshots"))
    }

    /// The volumes that have had snapshots.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn volumes(&self) -> io::Result<Vec<ResourceName>> {
        Ok(names(&self.0)?.iter().filter_map(|name| name.parse().ok()).collect())
    }

    /// The snapshots of a volume, oldest first.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn of(&self, volume: &ResourceName) -> io::Result<Vec<SavedCopy>> {
        let mut all = Vec::new();
        for name in names(&self.0.join(volume.as_str()))? {
            let archive = name.strip_suffix(".tar");
            let Ok(path) = self.path(volume, archive.unwrap_or(&name)) else { continue };
            let directory = path.with_extension("");
            if archive.is_some() {
                all.push(SavedCopy::read(path));
            } else if directory.is_dir() {
                all.push(SavedCopy::read(directory));
            }
        }
        all.sort_by_key(|one| (one.manifest.as_ref().map(|it| it.created), one.name.clone()));
        Ok(all)
    }

    /// The file of a snapshot, which need not exist.
    ///
    /// # Errors
    /// Fails if `name` is not a valid name.
    pub fn path(&self, volume: &ResourceName, name: &str) -> Result<PathBuf, VolumeError> {
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
        if !(1..=NAME_MAX).contains(&name.len()) || !name.chars().all(legal) {
            return Err(VolumeError::Invalid(format!(
                "the name of a snapshot must have 1 to {NAME_MAX} letters, digits, `-` and `_`"
            )));
        }
        Ok(self.0.join(volume.as_str()).join(format!("{name}.tar")))
    }

    pub(super) fn root(&self) -> &Path {
        &self.0
    }

    /// Deletes a snapshot, if it exists.
    pub(super) fn delete(&self, volume: &ResourceName, name: &str) -> Result<(), VolumeError> {
        let archive = self.path(volume, name)?;
        let directory = archive.with_extension("");
        let remove = |file: &Path| if_found(fs::remove_file(file)).map_err(cannot("delete", file));

        // Without its description, a directory that is half deleted is listed as damaged.
        remove(&archive)?;
        remove(&archive.with_extension("json"))?;

        // A restore links to `.VOLUME.NAME` on another disk. Of any other link, only the link goes.
        if let Ok(real) = fs::read_link(&directory)
            && real.extension().is_some_and(|end| end == name)
        {
            remove_tree(&real).map_err(cannot("delete", &real))?;
        }
        Ok(remove_tree(&directory).map_err(cannot("delete", &directory))?)
    }

    /// The file `PREFIX-N`, with a number above those in use.
    pub(super) fn next(&self, volume: &ResourceName, prefix: &str) -> Result<PathBuf, VolumeError> {
        let number = |name: &String| -> Option<u64> {
            name.strip_prefix(prefix)?.strip_prefix('-')?.split('.').next()?.parse().ok()
        };
        let last = names(&self.0.join(volume.as_str()))?.iter().filter_map(number).max();
        self.path(volume, &format!("{prefix}-{}", last.unwrap_or(0).saturating_add(1)))
    }
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let entries = if_found(fs::read_dir(dir)).map_err(cannot("list", dir))?.into_iter().flatten();
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}
