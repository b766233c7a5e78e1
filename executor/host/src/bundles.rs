//! The `boot.files` on a host: one directory for each version, which its nodes share.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use executor_plugin::{
    boot_files,
    volume::error::{cannot, if_found},
};
use reconciler_core::id::Uuid;

/// The number of recent versions that stay even without nodes, for rollbacks.
const KEPT: usize = 5;

#[derive(Clone)]
pub(super) struct Bundles(PathBuf);

impl Bundles {
    pub(super) const fn new(dir: PathBuf) -> Self {
        Self(dir)
    }

    pub(super) fn find(&self, id: &str) -> Option<PathBuf> {
        Some(self.0.join(id)).filter(|dir| dir.is_dir())
    }

    /// Unpacks `archive`. The directory appears only when it is complete and on disk.
    pub(super) fn install(&self, id: &str, archive: &[u8]) -> io::Result<()> {
        let hidden = self.0.join(format!(".new.{id}.{}", std::process::id()));
        let install = || {
            fs::create_dir_all(&hidden)?;
            tar::Archive::new(archive).unpack(&hidden)?;
            fs::write(self.seal(id), boot_files::digest(&hidden, ".")?.0)?;
            sync_tree(&hidden)?;
            // Another server may have been faster.
            fs::rename(&hidden, self.0.join(id))
                .or_else(|error| self.find(id).map(drop).ok_or(error))
        };
        let installed = install().map_err(cannot("install boot.files in", &self.0));
        drop(fs::remove_dir_all(&hidden));
        if let Err(error) = self.prune() {
            tracing::warn!(%error, "cannot remove old versions of boot.files");
        }
        installed
    }

    /// Keeps the version `id` until `attempt` is released.
    pub(super) fn hold(&self, attempt: Uuid, id: &str) -> io::Result<()> {
        fs::create_dir_all(self.users())?;
        fs::write(self.users().join(attempt.to_string()), id)
    }

    pub(super) fn release(&self, attempt: Uuid) {
        // A node without files has no entry.
        drop(fs::remove_file(self.users().join(attempt.to_string())));
    }

    /// Deletes the old versions that no node uses, unless a node wrote to them.
    fn prune(&self) -> io::Result<()> {
        let mut used = BTreeSet::new();
        for user in if_found(fs::read_dir(self.users()))?.into_iter().flatten() {
            used.extend(if_found(fs::read_to_string(user?.path()))?);
        }
        let mut versions = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if let Some(id) = name.strip_suffix(".digest") {
                versions.push((entry.metadata()?.modified()?, id.to_owned()));
            }
        }
        versions.sort();
        for (_, id) in versions.iter().rev().skip(KEPT).filter(|(_, id)| !used.contains(id)) {
            let (dir, sealed) = (self.0.join(id), fs::read_to_string(self.seal(id))?);
            if boot_files::digest(&dir, ".").is_ok_and(|(now, _)| now == sealed) {
                let gone = self.0.join(format!(".gone.{id}"));
                fs::rename(&dir, &gone)?;
                fs::remove_file(self.seal(id))?;
                fs::remove_dir_all(gone)?;
            }
        }
        Ok(())
    }

    /// The file with the digest that a version had when it was installed.
    fn seal(&self, id: &str) -> PathBuf {
        self.0.join(format!("{id}.digest"))
    }

    fn users(&self) -> PathBuf {
        self.0.join("users")
    }
}

/// Without this, a power loss could leave empty files in a directory that counts as complete.
fn sync_tree(path: &Path) -> io::Result<()> {
    let kind = path.symlink_metadata()?.file_type();
    if kind.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| sync_tree(&entry?.path()))?;
    }
    if kind.is_symlink() { Ok(()) } else { fs::File::open(path)?.sync_all() }
}
