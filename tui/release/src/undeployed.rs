//! Finds what `up` would deploy from the working copy.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::history::{Undeployed, UndeployedCause as Cause};
use executor_source::Mode;
use reconciler_core::{desired::RunNodeGroupSpec, release::FileCounts, tree::CollectTree as _};
use tui_session::context::Context;

use crate::{build_context::BuildContext, working_copy::WorkingCopy};

/// The groups whose working copy differs from their release. A folder that cannot be read, or a
/// driver on another machine, gives none.
pub fn undeployed(context: &Context) -> Vec<Undeployed> {
    if let Some(command) = tui_session::remote_command::current() {
        return command.undeployed.clone();
    }
    let Some(live) = context.config.applied().filter(|it| !it.origin().down) else {
        return Vec::new();
    };
    let (copy, releases) = (WorkingCopy::of(context), &live.origin().releases);
    let (mut sources, mut contexts) = (BTreeMap::new(), BTreeMap::new());
    let mut compare = |file: &RunNodeGroupSpec| -> Option<(Cause, Option<FileCounts>)> {
        let (name, running) = (&file.group, &live.group(&file.group)?.spec);
        if let Some((source, id)) =
            file.spec.source().zip(running.source().and_then(|it| it.snapshot))
        {
            let take = |dir: &String| copy.source(dir, Mode::Compare).ok().map(|it| (it.id(), it));
            let (now, snapshot) = sources.entry(source.dir).or_insert_with_key(take).as_ref()?;
            if *now != id {
                return Some((Cause::Source, copy.changes(snapshot, &id)));
            }
        }
        if let Some(build) = context.config.resolved.as_ref()?.builds.get(name)
            && (build.tag.is_some() || file.count > 0 || live.needs_image(name))
            && let Some(built) =
                running.shape.image.as_ref().and_then(|it| releases.contexts.get(it))
        {
            // Each Dockerfile may have its own ignore file.
            let key = (&build.context, &build.dockerfile);
            let take = || copy.context_id(build, Mode::Compare).ok();
            if contexts.entry(key).or_insert_with(take).as_ref()? != built {
                return Some((Cause::Build, None));
            }
        }
        if file.spec.files().next().is_some() && file.spec.files().ne(running.files()) {
            return Some((Cause::Files, None));
        }
        let written = releases.undone.get(name).filter(|it| **it == file.spec.written_digest());
        written.filter(|it| **it != running.written_digest()).map(|_| (Cause::Rollback, None))
    };
    let found = context.loaded.shape.groups().filter_map(|group| {
        compare(group).map(|(cause, files)| Undeployed { group: group.group.clone(), cause, files })
    });
    found.collect()
}

/// One line for all groups with the same difference.
pub fn undeployed_lines(context: &Context, all: &[Undeployed]) -> Vec<String> {
    let mut groups: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for edit in all {
        groups.entry(edit.summary()).or_default().push(edit.group.as_str());
    }
    let line = |(detail, groups): (String, Vec<&str>)| {
        let (groups, up) = (groups.join(", "), context.command("up"));
        format!("{groups}: the working copy differs from the release ({detail}); `{up}` deploys it")
    };
    groups.into_iter().map(line).collect()
}

/// The remarks that a deploy prints about its folders, for a screen that hides that output.
pub fn source_remarks(context: &Context) -> Vec<String> {
    let copy = WorkingCopy::of(context);
    let sources = context.loaded.shape.groups().filter_map(|group| group.spec.source());
    let dirs: BTreeSet<_> = sources.map(|source| source.dir).collect_tree();
    let remarks = |dir: &String| match copy.folder(dir) {
        Ok(folder) => folder.remarks(dir),
        Err(error) => vec![format!("warning: cannot read source `{dir}`: {error}")],
    };
    let file = context.config.resolved.as_ref();
    let builds = file.into_iter().flat_map(|file| file.builds.values());
    let of_builds: BTreeSet<_> = builds
        .flat_map(|build| BuildContext::new(&copy.base, build, file).examine())
        .flat_map(|(_unfit, remarks)| remarks)
        .collect_tree();
    dirs.iter().flat_map(remarks).chain(of_builds).collect()
}
