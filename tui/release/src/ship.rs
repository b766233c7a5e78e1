//! Gives the shape of a file the ids of its code.

use std::{collections::BTreeMap, io, sync::Arc};

use driver_protocol::Edit;
use executor_source::{Mode, Snapshot, id_of, scan::IGNORE_FILE};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::GroupId,
    release::{ReleaseNote, Source},
    tree::CollectTree as _,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::{build::Builder, git, idle, machines::Machines, unfit, working_copy::WorkingCopy};

/// The purpose of an edit.
#[derive(Clone, Copy, Debug)]
pub enum Intent<'a> {
    /// Keeps no snapshot. Images are built, since their ids are part of the plan.
    Plan,
    /// Like `Plan`, and contacts no host.
    OfflinePlan,
    Deploy {
        message: Option<&'a str>,
    },
}

/// The edit that applies the file with the code that is on disk now.
pub fn file_edit(context: &Context, intent: Intent<'_>) -> Result<Edit, Failure> {
    let mut edit = context.file_edit()?;
    let Edit::File { shape, .. } = &mut edit else { return Ok(edit) };
    if let Some(sent) = tui_session::remote_command::current().and_then(|it| it.release.clone()) {
        **shape = sent;
        return Ok(edit);
    }
    if context.config.resolved.as_ref().is_some_and(|it| it.driver.is_delivered) {
        let text = "this is the server's copy of the file, and has no code beside it";
        return Err(Failure::new(Exit::Refused, text).hint("run this in a checkout of the project"));
    }
    let machines = Machines::of(context);
    // With `--attach`, the logins and the binaries are those of the driver's machine.
    let asks_hosts = context.remote.is_none() && !matches!(intent, Intent::OfflinePlan);
    if asks_hosts {
        machines.survey().map_err(|error| Failure::internal("cannot contact the hosts", &error))?;
        machines.require_binaries()?;
        crate::clusters::warn(context, machines.clusters());
    }
    let (copy, mut note) = (WorkingCopy::of(context), ReleaseNote::default());
    note.allowed = shape.origin().options.release.allowed;
    let mut mode = Mode::Compare;
    if let Intent::Deploy { message } = intent {
        note.message = message.map(str::to_owned);
        git::note_commit(&copy.base, &mut note);
        let known =
            context.config.applied().into_iter().flat_map(|live| &live.origin().releases.list);
        if context.remote.is_none() {
            note.known_release = Some(known.map(|release| release.number).max().unwrap_or(0));
        }
        mode = Mode::Keep;
    }
    let mut taken = BTreeMap::new();
    let mut specs = snapshots(context, &copy, (shape, mode), &mut note, &mut taken)?;
    if asks_hosts {
        crate::servers::check_before_deploy(context, &copy.store, &taken)?;
    }
    let mut builder = Builder::new(context, &copy, mode, machines);
    specs.extend(images(context, shape, &mut builder, &mut note)?);
    let coded = shape.with_code(|it| specs.get(&it.group).unwrap_or(&it.spec).clone());
    if mode == Mode::Keep {
        let live = context.config.applied();
        let needed: Vec<&NodeSpec> = live
            .into_iter()
            .chain([&coded])
            .flat_map(ClusterShape::needed_specs)
            .map(Arc::as_ref)
            .collect();
        // Only the driver's machine knows what the run needs. A failure leaves more than is needed.
        // The code of a release that is preparing is not in the shape yet.
        if live.is_some_and(|live| live.origin().releases.preparing.is_none()) {
            drop(
                copy.store.prune(|id| needed.iter().any(|it| id_of(it).is_some_and(|it| it == id))),
            );
            builder.remove_others(&needed);
        }
    }
    let mut origin = coded.origin().clone();
    origin.options.release = note;
    origin.options.resumes =
        origin.options.resumes && crate::data_sets::may_resume(context, &coded)?;
    **shape = coded.with_origin(origin);
    Ok(edit)
}

/// The specs of the groups with `shape.build`, each with its image. An idle group gets one only if
/// another group needs the same.
fn images(
    context: &Context,
    file: &ClusterShape,
    builder: &mut Builder<'_>,
    note: &mut ReleaseNote,
) -> Result<BTreeMap<GroupId, NodeSpec>, Failure> {
    let builds = context.config.resolved.iter().flat_map(|resolved| &resolved.builds);
    let builds = builds.filter_map(|(name, build)| Some((file.group(name)?, build)));
    for (group, build) in builds.clone() {
        if !idle::is_left_out(context, file, &group.group) {
            builder.image(group, build, note)?;
        }
    }
    let built = builds.filter_map(|(group, build)| {
        let image = builder.finished(group, build)?;
        Some((group.group.clone(), NodeSpec::clone(&group.spec).with_built_image(&image)))
    });
    Ok(built.collect_tree())
}

/// The specs of the groups with `boot.source`, each with its snapshot. Also keeps `boot.files`.
/// `taken` gets the snapshot of each folder.
fn snapshots(
    context: &Context,
    copy: &WorkingCopy,
    (file, mode): (&ClusterShape, Mode),
    note: &mut ReleaseNote,
    taken: &mut BTreeMap<String, Snapshot>,
) -> Result<BTreeMap<GroupId, NodeSpec>, Failure> {
    let mut specs = BTreeMap::new();
    for group in file.groups() {
        let Some(source) = group.spec.source() else {
            if mode == Mode::Keep && context.remote.is_none() {
                let kept = copy.store.provide(&group.spec, &copy.base);
                kept.map_err(|error| refusal(group, "`boot.files`", &error))?;
            }
            continue;
        };
        crate::data_sets::check_inputs(context, file, group)?;
        let dir = &source.dir;
        if !taken.contains_key(dir) {
            let refuse = |error| refusal(group, &format!("`{dir}`"), &error);
            let folder = copy.folder(dir).map_err(refuse)?;
            folder.remarks(dir).iter().for_each(print::note);
            crate::data_sets::name_ignored(copy, file, dir, &folder.listing);
            let snapshot = copy.store.capture(&folder.listing, mode).map_err(refuse)?;
            // The code that runs already is not refused, so that `up` can repair its nodes.
            if !is_deployed(context, file, dir, &snapshot.id()) {
                unfit::check(context, &format!("source `{dir}`"), &folder.unfit(dir))?;
            }
            taken.insert(dir.clone(), snapshot);
        }
        let Some(snapshot) = taken.get(dir) else { continue };
        let id = snapshot.id();
        let mut inputs = source.install.iter().flat_map(|install| &install.inputs);
        if let Some(missing) = inputs.find(|input| !snapshot.has(input)) {
            let message = format!(
                "`boot.install` of `{}` has the input `{missing}`, which is not shipped",
                group.group
            );
            return Err(Failure::new(Exit::Invalid, message)
                .hint("name a file or a folder in `boot.source` that is not ignored"));
        }
        let live =
            context.config.applied().and_then(|live| live.group(&group.group)?.spec.source());
        let changes = match live.and_then(|live| live.snapshot) {
            Some(live) if live == id => None,
            Some(live) => copy.changes(snapshot, &live),
            None => Some(snapshot.changes_since(&Snapshot::default())),
        };
        note.files.extend(changes.map(|changes| (group.group.clone(), changes)));
        let spec =
            NodeSpec::clone(&group.spec).with_source(Source { snapshot: Some(id), ..source });
        specs.insert(group.group.clone(), spec);
    }
    Ok(specs)
}

/// True if every group of `file` with the source `dir` runs the snapshot `id` already.
fn is_deployed(context: &Context, file: &ClusterShape, dir: &str, id: &str) -> bool {
    let Some(live) = context.config.applied() else { return false };
    let mut users =
        file.groups().filter(|group| group.spec.source().is_some_and(|source| source.dir == dir));
    users.all(|group| {
        let running = live.group(&group.group).filter(|old| old.count > 0);
        running.and_then(|old| old.spec.source()?.snapshot).is_some_and(|snapshot| snapshot == id)
    })
}

fn refusal(group: &RunNodeGroupSpec, what: &str, error: &io::Error) -> Failure {
    let message = format!("cannot take a snapshot of {what} for `{}`: {error}", group.group);
    if error.kind() == io::ErrorKind::StorageFull {
        return Failure::new(Exit::Journal, message)
            .hint("free some space on the disk of the state directory");
    }
    Failure::new(Exit::Invalid, message).hint(if error.kind() == io::ErrorKind::FileTooLarge {
        format!("list what the nodes do not need in {IGNORE_FILE}")
    } else {
        format!(
            "`boot.source` starts in the folder of the cluster file; {IGNORE_FILE} leaves files out"
        )
    })
}
