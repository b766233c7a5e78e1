//! The snapshots of a provider's volumes: the archives `snapshots/VOLUME/NAME.tar`.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use reconciler_model::id::ResourceName;
use serde::Serialize;

use super::{
    archive::manifest::Manifest,
    error::{VolumeError, cannot, if_found},
    losses::NotKept,
};

/// The longest name of a snapshot.
const NAME_MAX: usize = 100;

/// A snapshot or a backup.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct SavedCopy {
    /// The snapshot's name, or the backup's file name without its extension.
    pub name: String,
    /// The archive.
    pub path: PathBuf,
    /// Its description. `None` if the file is damaged.
    #[serde(flatten)]
    pub manifest: Option<Manifest>,
    /// What the copy could not keep. It is known only to the command that made the copy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_kept: Vec<NotKept>,
}

impl SavedCopy {
    /// Describes the archive at `path` by its manifest, without verifying it.
    #[doc(hidden)]
    pub fn read(path: PathBuf) -> Self {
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
        let names = names(&self.0.join(volume.as_str()))?;
        let paths =
            names.iter().filter_map(|name| self.path(volume, name.strip_suffix(".tar")?).ok());
        let mut all: Vec<_> = paths.map(SavedCopy::read).collect();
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

    /// The file `PREFIX-N`, with a number above those in use.
    pub(super) fn next(&self, volume: &ResourceName, prefix: &str) -> Result<PathBuf, VolumeError> {
        let number = |name: &String| -> Option<u64> {
            name.strip_prefix(prefix)?.strip_prefix('-')?.strip_suffix(".tar")?.parse().ok()
        };
        let last = names(&self.0.join(volume.as_str()))?.iter().filter_map(number).max();
        self.path(volume, &format!("{prefix}-{}", last.unwrap_or(0).saturating_add(1)))
    }
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let entries = if_found(fs::read_dir(dir)).map_err(cannot("list", dir))?.into_iter().flatten();
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}
