//! Puts what a command has brought into the run's project directory.
//!
//! Nothing there is replaced before a person has confirmed the plan. Nothing is deleted either,
//! because nodes and backups may keep data there.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use driver_config::delivered::OFFERED;
use driver_controller::Options;
use executor_source::{Store, id_of};
use executor_util::atomic_file::write_private;
use executor_volume::create_private_dir;
use reconciler_core::desired::{ClusterShape, NodeSpec};
use tracing::debug;

use super::{home::Home, images};
use crate::{
    code,
    error::{Outcome, RunError, cannot},
    journal::live_shape,
    remote_command::RemoteCommand,
};

/// The folder of a command with the files that differ from those of the project.
pub(super) const NAMED: &str = "named";
/// Exists in a command's directory once its file is that of the project.
pub(super) const COMMITTED: &str = "committed";

/// Refuses a file that would take variables from the nodes only because an env file is missing.
pub(super) fn check_env_files(home: &Home, command: &RemoteCommand) -> Outcome {
    let Some(sent) = &command.file else { return Ok(()) };
    let earlier = match home.delivered() {
        Ok(Some(earlier)) => earlier,
        Ok(None) => return Ok(()),
        Err(failure) => {
            debug!(error = failure.message, "cannot compare the env files with the last deploy");
            return Ok(());
        }
    };
    let Some((file, lost)) = sent.lost_variables(&earlier) else { return Ok(()) };
    if command
        .variables
        .as_ref()
        .is_some_and(|stored| stored.values.has_file(&file.to_string_lossy()))
    {
        return Ok(());
    }
    let variables = lost.into_iter().map(str::to_owned).collect();
    Err(RunError::MissingEnvFile { file: file.to_owned(), variables }.into())
}

/// Makes the file, the secrets and the named files of the command in `dir` those of the run. The
/// caller holds the lock of the home.
pub(super) fn commit(dir: &Path, command: &RemoteCommand) -> Outcome {
    let Some(file) = &command.file else { return Ok(()) };
    let home = Home::of_command(dir);
    let project = home.project();
    let live = live_shape(home.state().dir());
    let shapes = live.as_deref().into_iter().chain(&command.release);
    let needed: Vec<&NodeSpec> = shapes.flat_map(code::specs).collect();
    super::secrets::settle(&home)?;
    super::secrets::prune(&home)?;
    let write = || {
        fs::write(dir.join(COMMITTED), "")?;
        let mut secrets = home.secrets();
        secrets.update(&command.immediate_secrets(&secrets));
        command.sets.keep_in(&project)?;
        if let Some(stored) = &command.variables {
            write_private(&project.join(OFFERED), &stored.to_bytes())?;
        }
        // A rollback needs those of earlier releases.
        let mut used = live.as_deref().map(code::all_secrets).unwrap_or_default();
        used.extend(command.secrets.references().cloned());
        secrets.retain(|reference| live.is_none() || used.contains(reference));
        secrets.keep_in(&project)?;
        // This comes before the readable copy, which a driver must never apply.
        file.write_beside(&home.file())?;
        merge(&dir.join(NAMED), &project)
    };
    write().map_err(cannot(format!("write to {}", project.display())))?;
    if live.is_some() {
        prune_code(&home, &needed);
    }
    Ok(())
}

/// Removes the snapshots and images that none of `needed` has. A failure leaves more than is needed.
pub(super) fn prune_code(home: &Home, needed: &[&NodeSpec]) {
    let ids = code::snapshots(needed.iter().copied());
    let store = Store::of(home.state().dir());
    if let Err(error) = store.prune(|id| ids.iter().any(|needed| needed == id)) {
        debug!(%error, "cannot remove old snapshots");
    }
    images::remove_others(needed);
}

/// Gives the nodes on the server itself their `boot.files`, where they expect them.
pub(super) fn unpack_boot_files(dir: &Path, command: &RemoteCommand, options: &Options) -> Outcome {
    let groups = command.release.iter().flat_map(ClusterShape::groups);
    let mut listing = groups.filter(|group| group.spec.files().next().is_some()).peekable();
    if listing.peek().is_none() {
        return Ok(());
    }
    let local = options.machine_local();
    let store = Store::of(options.paths.dir());
    let project = Home::of_command(dir).project();
    for group in listing.filter(|group| local.contains(&group.spec.provider)) {
        let Some(id) = id_of(&group.spec) else { continue };
        let failed = cannot(format!("write the `boot.files` of `{}`", group.group));
        let scratch = tempfile::tempdir_in(dir).map_err(&failed)?;
        let files = scratch.path().join("files");
        store.check_out_synced(&id, &files).map_err(&failed)?;
        merge(&files, &project).map_err(failed)?;
    }
    Ok(())
}

/// Moves the files below `from` to their places below `to`.
fn merge(from: &Path, to: &Path) -> io::Result<()> {
    for entry in from.read_dir().into_iter().flatten() {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() && target.is_dir() {
            merge(&entry.path(), &target)?;
        } else {
            fs::rename(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Copies the file `path` of a command to the project if that lacks it, since a plan may need it.
/// Returns the copy.
pub(super) fn lend(dir: &Path, path: &Path) -> io::Result<Option<PathBuf>> {
    let target = Home::of_command(dir).project().join(path);
    if target.symlink_metadata().is_ok() {
        return Ok(None);
    }
    if let Some(parent) = target.parent() {
        create_private_dir(parent)?;
    }
    fs::copy(dir.join(NAMED).join(path), &target)?;
    Ok(Some(target))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_replaces_no_file_and_a_commit_deletes_none() {
        let home = tempfile::tempdir().unwrap();
        let command = home.path().join("visits/1");
        let project = home.path().join("project");
        for (dir, names) in
            [(command.join(NAMED), ["cert", "new"]), (project.clone(), ["cert", "data"])]
        {
            fs::create_dir_all(dir.join("tls")).unwrap();
            for name in names {
                fs::write(dir.join("tls").join(name), dir.file_name().unwrap().as_encoded_bytes())
                    .unwrap();
            }
        }
        let read = || {
            ["cert", "new", "data"]
                .map(|name| fs::read_to_string(project.join("tls").join(name)).unwrap())
        };
        assert_eq!(lend(&command, Path::new("tls/cert")).unwrap(), None);
        assert!(lend(&command, Path::new("tls/new")).unwrap().is_some());
        assert_eq!(read(), ["project", "named", "project"]);
        merge(&command.join(NAMED), &project).unwrap();
        assert_eq!(read(), ["named", "named", "project"]);
    }
}
