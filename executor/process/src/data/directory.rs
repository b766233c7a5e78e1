//! Creates and removes data directories.
//!
//! Only its owner can enter the state directory, and often its parents too. The data of a node that
//! runs as another user is therefore stored under [`SHARED`], and `data/<slot>` is a symbolic link
//! to it.
//!
//! On a host, the provider's directory has the name of the host or the machine. Checkpoints often have
//! full paths, so the data of a job with outputs is in [`OF_JOBS`] instead, with such a link too.

use std::{
    fs::{self, DirBuilder, Permissions},
    io::{self, ErrorKind},
    os::unix::{
        ffi::OsStrExt as _,
        fs::{DirBuilderExt as _, PermissionsExt as _, symlink},
    },
    path::{Path, PathBuf},
};

use executor_volume::file_tree::remove_tree;
use reconciler_model::{
    desired::NodeSpec,
    id::{PlanHash, Uuid},
};

use crate::{
    error::Problem,
    lease::files::{LeaseDir, Owner},
};

/// The data of nodes that run as another user than the driver.
const SHARED: &str = "/var/lib/levelhead-data";
/// The folder in a run's directory on a host.
const OF_JOBS: &str = "job-data";

/// Returns the absolute path of a lease's data directory, which is created with mode 0700 if it is
/// missing.
pub(crate) fn prepare(
    state_dir: &Path,
    dir: &LeaseDir,
    owner: &Owner,
    spec: &NodeSpec,
) -> Result<PathBuf, Problem> {
    let Some(set) = owner.data else { return Ok(dir.path().to_owned()) };
    let name = set.name(&owner.slot);
    let path = state_dir.join("data").join(&name);
    if path.is_symlink() {
        // A missing target may be a disk that is not mounted. Starting with empty data would hide
        // that.
        return fs::canonicalize(&path).map_err(Problem::io("follow the link", path));
    }
    if !runs_as_other_user(spec) {
        if let Some(run) = spec.job_data_dir().filter(|run| !run.is_empty()) {
            let target = Path::new(run).join(OF_JOBS).join(owner.slot.to_string());
            if link_if_unused(&path, &target).map_err(Problem::io("create", &target))? {
                return fs::canonicalize(&path).map_err(Problem::io("follow the link", path));
            }
        }
        return create(&path).map(|()| path.clone()).map_err(Problem::io("create", &path));
    }
    let target = shared_dir(state_dir, owner.run).join(name);
    match share(&path, &target) {
        Ok(()) => Ok(target),
        Err(error) if error.kind() == ErrorKind::CrossesDevices => Err(Problem::Invalid(format!(
            "`boot.user` cannot reach the slot's data; stop the group, run `mv -T {} {}` and apply again",
            path.display(),
            target.display()
        ))),
        Err(error) => Err(Problem::io("create", target)(error)),
    }
}

/// The directory under [`SHARED`] of one provider of `run`.
pub(crate) fn shared_dir(state_dir: &Path, run: Uuid) -> PathBuf {
    Path::new(SHARED)
        .join(format!("{run}-{}", PlanHash::of(state_dir.as_os_str().as_bytes()).short()))
}

/// Creates the directories above `target`, so that other users can pass through them.
pub(crate) fn create_shared_parents(target: &Path) -> io::Result<()> {
    for parent in target.ancestors().skip(1).take(2) {
        create(parent)?;
        fs::set_permissions(parent, Permissions::from_mode(0o711))?;
    }
    Ok(())
}

pub(crate) fn runs_as_other_user(spec: &NodeSpec) -> bool {
    let is_root = |user: &str| matches!(user.split(':').next(), Some("root" | "0"));
    rustix::process::geteuid().is_root() && spec.settings().user.is_some_and(|user| !is_root(&user))
}

fn create(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Moves the directory at `link`, if there is one, to `target` and leaves a link in its place.
fn share(link: &Path, target: &Path) -> io::Result<()> {
    create_shared_parents(target)?;
    remove_if_empty(link);
    if link.exists() { fs::rename(link, target) } else { create(target) }?;
    link.parent().map_or(Ok(()), create)?;
    symlink(target, link)
}

/// Creates `target`, and a link to it. Returns false if either has data already.
fn link_if_unused(link: &Path, target: &Path) -> io::Result<bool> {
    remove_if_empty(link);
    if link.exists() {
        return Ok(false);
    }
    target.parent().map_or(Ok(()), create)?;
    match DirBuilder::new().mode(0o700).create(target) {
        // Two hosts of the file may be one machine.
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
        created => created?,
    }
    link.parent().map_or(Ok(()), create)?;
    symlink(target, link).map(|()| true)
}

/// The directory under [`SHARED`] or [`OF_JOBS`] that `path` links to. A link that the user made has none.
fn shared_target(path: &Path) -> Option<PathBuf> {
    let is_of_job = |target: &Path| {
        let folder = target.parent().filter(|folder| folder.ends_with(OF_JOBS));
        folder.and_then(Path::parent).is_some_and(|run| path.starts_with(run))
    };
    fs::read_link(path).ok().filter(|target| target.starts_with(SHARED) || is_of_job(target))
}

/// Where the files of the data directory `path` are.
pub(super) fn location(path: &Path) -> PathBuf {
    shared_target(path).unwrap_or_else(|| path.to_owned())
}

pub(crate) fn is_empty(path: &Path) -> bool {
    fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none())
}

/// Removes an empty data directory. Any failure leaves it in place, which does no harm.
pub(super) fn remove_if_empty(path: &Path) {
    let removed = match shared_target(path) {
        Some(target) if is_empty(&target) => fs::remove_file(path).and_then(|()| {
            // Not recursive, in case something was written meanwhile.
            fs::remove_dir(&target).and_then(|()| target.parent().map_or(Ok(()), fs::remove_dir))
        }),
        Some(_) => Ok(()),
        None => fs::remove_dir(path),
    };
    if let Err(error) = removed {
        tracing::trace!(path = %path.display(), %error, "a data directory is kept");
    }
}

/// Deletes a data directory with its content. Of a link that the user made, only the link is
/// deleted.
pub(super) fn delete(path: &Path) -> io::Result<()> {
    if let Some(target) = shared_target(path) {
        remove_tree(&target)?;
        if let Some(run) = target.parent().filter(|run| is_empty(run)) {
            fs::remove_dir(run)?;
        }
    }
    remove_tree(path)
}
