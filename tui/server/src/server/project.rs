//! Puts what a visit has brought into the run's project directory.
//!
//! Nothing there is replaced before a person has confirmed the plan. Nothing is deleted either,
//! because nodes and backups may keep data there.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use driver_config::delivered::SecretValues;
use driver_controller::StartMode;
use executor_plugin::volume::create_private_dir;
use executor_source::{Store, id_of};
use reconciler_core::desired::{ClusterShape, NodeSpec};
use tui_session::{
    context::Context,
    known_runs::KnownRun,
    output::exit::{Exit, Failure},
    visit::Visit,
};

use super::home::Home;
use crate::{
    code,
    wire::{Outcome, cannot},
};

/// The folder of a visit with the files that differ from those of the project.
pub(super) const NAMED: &str = "named";
/// Exists in a visit once its file is that of the project.
pub(super) const COMMITTED: &str = "committed";

/// Refuses a file that would take variables from the nodes only because an env file is missing.
pub(super) fn check_env_files(home: &Home, visit: &Visit) -> Outcome {
    let earlier = home.delivered().ok().flatten();
    let both = visit.file.as_ref().zip(earlier.as_ref());
    let Some((file, lost)) = both.and_then(|(new, old)| new.lost_variables(old)) else {
        return Ok(());
    };
    let (file, lost) = (file.display(), Vec::from_iter(lost).join(", "));
    let text = format!(
        "this checkout lacks {file}, which the last deploy had, so the nodes would lose {lost}"
    );
    let hint =
        format!("copy {file} from that checkout, or create an empty file to go without them");
    Err(Failure::new(Exit::Refused, text).hint(hint))
}

/// Makes the file, the secrets and the named files of the visit in `dir` those of the run. The
/// caller holds the lock of the home.
pub(super) fn commit(dir: &Path, visit: &Visit) -> Outcome {
    let (home, Some(file)) = (Home::of_visit(dir), &visit.file) else { return Ok(()) };
    let (project, live) = (home.project(), KnownRun::read(home.state().dir()));
    let shapes = live.iter().map(|it| &*it.shape).chain(&visit.release);
    let needed: Vec<&NodeSpec> = shapes.flat_map(code::specs).collect();
    let write = || {
        fs::write(dir.join(COMMITTED), "")?;
        let mut secrets = SecretValues::kept_in(&project).unwrap_or_default().unwrap_or_default();
        secrets.update(&visit.secrets);
        // A rollback needs those of earlier releases.
        let mut used = code::secrets(needed.iter().copied());
        used.extend(visit.secrets.references().cloned());
        secrets.retain(|reference| live.is_none() || used.contains(reference));
        secrets.keep_in(&project)?;
        // This comes before the readable copy, which a driver must never apply.
        file.write_beside(&home.file())?;
        merge(&dir.join(NAMED), &project)
    };
    write().map_err(cannot(format!("write to {}", project.display())))?;
    // A failure leaves more than is needed.
    if live.is_some() {
        let ids = code::snapshots(needed.iter().copied());
        drop(Store::of(home.state().dir()).prune(|id| ids.iter().any(|it| it == id)));
        code::remove_other_images(&needed);
    }
    Ok(())
}

/// Gives the nodes on the server itself their `boot.files`, where they expect them.
pub(super) fn unpack_boot_files(dir: &Path, visit: &Visit, context: &Context) -> Outcome {
    let groups = || visit.release.iter().flat_map(ClusterShape::groups);
    let mut listing = groups().filter(|it| it.spec.files().next().is_some()).peekable();
    if listing.peek().is_none() {
        return Ok(());
    }
    let local = context.options(StartMode::Waiting, Duration::ZERO).machine_local();
    let (store, project) = (Store::of(context.paths.dir()), Home::of_visit(dir).project());
    for group in listing.filter(|it| local.contains(&it.spec.provider)) {
        let unpack = |id: String| {
            let scratch = tempfile::tempdir_in(dir)?;
            let files = scratch.path().join("files");
            store.check_out_synced(&id, &files).and_then(|()| merge(&files, &project))
        };
        let failed = cannot(format!("write the `boot.files` of `{}`", group.group));
        id_of(&group.spec).map(unpack).transpose().map_err(failed)?;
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

/// Copies the file `path` of a visit to the project if that lacks it, since a plan may need it.
/// Returns the copy.
pub(super) fn lend(dir: &Path, path: &Path) -> io::Result<Option<PathBuf>> {
    let target = Home::of_visit(dir).project().join(path);
    if target.symlink_metadata().is_ok() {
        return Ok(None);
    }
    target.parent().map(create_private_dir).transpose()?;
    fs::copy(dir.join(NAMED).join(path), &target).map(|_| Some(target))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_replaces_no_file_and_a_commit_deletes_none() {
        let home = tempfile::tempdir().unwrap();
        let (visit, project) = (home.path().join("visits/1"), home.path().join("project"));
        for (dir, names) in
            [(visit.join(NAMED), ["cert", "new"]), (project.clone(), ["cert", "data"])]
        {
            fs::create_dir_all(dir.join("tls")).unwrap();
            for name in names {
                fs::write(dir.join("tls").join(name), dir.file_name().unwrap().as_encoded_bytes())
                    .unwrap();
            }
        }
        let read = || {
            ["cert", "new", "data"]
                .map(|it| fs::read_to_string(project.join("tls").join(it)).unwrap())
        };
        assert_eq!(lend(&visit, Path::new("tls/cert")).unwrap(), None);
        assert!(lend(&visit, Path::new("tls/new")).unwrap().is_some());
        assert_eq!(read(), ["project", "named", "project"]);
        merge(&visit.join(NAMED), &project).unwrap();
        assert_eq!(read(), ["named", "named", "project"]);
    }
}
