//! Says before a job rents anything which of its data it will have.

use std::{fs, path::Path};

use driver_protocol::Refusal;
use executor_source::scan::Listing;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    hazard::Hazard,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};
use walkdir::WalkDir;

use crate::{folder::list, working_copy::WorkingCopy};

/// An ignored path with this many bytes may be a data set.
const LARGE: u64 = 1 << 20;
/// The entries of a folder that are read for its size.
const ENTRIES_MAX: usize = 20_000;

/// The size of the first files below `path`.
fn size_of(path: &Path) -> u64 {
    let entries = WalkDir::new(path).follow_links(true).into_iter().take(ENTRIES_MAX).flatten();
    let files = entries.filter(|entry| !entry.file_type().is_dir());
    files.filter_map(|file| file.metadata().ok()).map(|facts| facts.len()).sum()
}

/// Checks the results that `up --resume` may need, and that a person has moved or deleted. Returns false if
/// the flag must be dropped, because it would only replace a job's run by one that starts from nothing.
pub(crate) fn may_resume(context: &Context, file: &ClusterShape) -> Result<bool, Failure> {
    let live = context.config.applied().filter(|live| !live.origin().down);
    let (mut endangered, mut is_needed) = (None, false);
    for group in file.groups() {
        let outputs = file.settings(&group.group).and_then(|own| own.job.outputs.as_ref());
        let Some(outputs) = outputs else { continue };
        let old = live.and_then(|live| live.group(&group.group));
        let goes_back = old.is_some_and(|old| old.revision == group.revision && old.count > 0);
        is_needed |= !goes_back;
        let folder = executor_results::folder(&context.base_dir(), &outputs.to);
        let is_known = |name: &String| folder.join(".levelhead").join(name).exists();
        for index in 0..group.count {
            let slot = format!("{}-{index}", group.group);
            let numbered = (1..u32::MAX).map(|number| format!("{slot}.{number}"));
            let needed = if goes_back { numbered.take_while(is_known).last() } else { Some(slot) };
            let Some(name) = needed.filter(|name| is_known(name) && !folder.join(name).exists())
            else {
                continue;
            };
            let moved = format!("{}/{name} was moved or deleted", outputs.to);
            if goes_back {
                endangered = Some(moved);
            } else if !context.config.allows(Hazard::EmptyData) {
                let message = format!("{moved}, so that run would start from nothing");
                let next_step = "move it back, and try again";
                return Err(
                    Refusal::hazard(Hazard::EmptyData, message, Vec::new(), next_step).into()
                );
            }
        }
    }
    let Some(moved) = endangered else { return Ok(true) };
    if is_needed {
        let message =
            format!("{moved}, so --resume cannot return to that run; nothing was changed");
        return Err(Failure::new(Exit::Refused, message).hint("move it back, and try again"));
    }
    print::note(format!(
        "warning: {moved}, so --resume changes nothing; to return to that run, move it back first"
    ));
    Ok(false)
}

pub(crate) fn check_inputs(
    context: &Context,
    file: &ClusterShape,
    group: &RunNodeGroupSpec,
) -> Result<(), Failure> {
    let is_on_server =
        context.config.resolved.as_ref().is_some_and(|file| file.driver.host.is_some());
    for input in file.settings(&group.group).iter().flat_map(|own| &own.job.inputs) {
        let subject = format!("the input `{}` of `{}`", input.from, group.group);

        if !is_on_server
            && let Err(error) =
                executor_results::folder(&context.base_dir(), &input.from).metadata()
        {
            let hint = "correct `inputs`; a relative path starts beside the cluster file";
            return Err(
                Failure::new(Exit::Invalid, format!("cannot read {subject}: {error}")).hint(hint)
            );
        }
    }
    Ok(())
}

/// False for hidden folders, packages, caches and results.
fn may_be_data(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !name.starts_with('.')
        && !["node_modules", "__pycache__"].contains(&&*name)
        && !["pyvenv.cfg", "CACHEDIR.TAG", ".levelhead"].iter().any(|mark| path.join(mark).exists())
}

/// Names the large paths that the source `dir` of a job with outputs leaves out.
pub(crate) fn name_ignored(copy: &WorkingCopy, file: &ClusterShape, dir: &str, listing: &Listing) {
    let mut users =
        file.groups().filter(|group| group.spec.source().is_some_and(|source| source.dir == dir));
    if !users.any(|group| file.settings(&group.group).is_some_and(|own| own.job.outputs.is_some()))
    {
        return;
    }
    let root = copy.base.join(dir);
    let known: Vec<_> = copy.excluded.iter().flat_map(|path| path.canonicalize()).collect();
    let mut large = Vec::new();
    for folder in listing.folders() {
        for entry in fs::read_dir(root.join(folder)).into_iter().flatten().flatten() {
            let name = folder.join(entry.file_name());
            let path = entry.path();
            if listing.has(&name)
                || !may_be_data(&path)
                || path
                    .canonicalize()
                    .is_ok_and(|path| known.iter().any(|one| one.starts_with(&path)))
            {
                continue;
            }
            let bytes = size_of(&path);
            large.extend(
                (bytes >= LARGE)
                    .then(|| format!("{} ({} MiB or more)", name.display(), bytes >> 20)),
            );
        }
    }
    large.sort();
    if let Some(paths) = list(large) {
        print::note(format!(
            "warning: source `{dir}` leaves out the ignored {paths}; list in `inputs` what the job reads"
        ));
    }
}
