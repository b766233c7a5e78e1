//! `levelhead status`: shows the state of a run.
//!
//! The state comes from the driver. If none is running, it comes from the journal and a quick
//! inspection of the nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::IsTerminal as _,
    sync::Arc,
    time::Duration,
};

use clap::Args;
use driver_api::Seen;
use driver_controller::{StartMode, system_clock};
use driver_protocol::{Drivers, FileView, GroupView, Member, NodeView, ResourceView, RunView};
use driver_runtime::Offline;
use reconciler_core::{
    desired::ClusterShape,
    drift::DriftKind,
    id::{GroupId, LogicalNodeId},
};
use tui_session::{
    args::{flags::FileFlag, global::OutputFormat, selection::Selection},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
        status_json::{Extras, StatusJson},
    },
    resources,
    signals::{StopSignals, exit_of},
};

use super::status_text::{self, Layout};
use crate::commands::{budget, features};

/// The minimum interval between updates of `--watch`.
const PERIOD: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub(crate) struct Status {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    file: FileFlag,
    /// List only the nodes that have a problem.
    #[arg(long)]
    problems: bool,
    /// List all runs in the default state directory, one per line.
    #[arg(long, conflicts_with_all = ["problems", "names_or_file"])]
    pub(crate) all: bool,
    /// Print the journal's records in the test fixture format.
    #[arg(long, hide = true, conflicts_with_all = ["problems", "json", "watch"])]
    pub(crate) fixture: bool,
    /// Refresh on every change until interrupted. Needs a running driver.
    #[arg(long)]
    watch: bool,
}

pub(crate) async fn run(context: &Context, args: &Status) -> Outcome {
    if args.fixture {
        return fixture(context);
    }
    if args.watch {
        return watch(context, args).await;
    }
    if context.remote.is_some() {
        drop(context.attached().await?);
    }
    let drivers = drivers(context).await;
    let (view, stale) = inspected(context, leader(drivers.as_ref())).await?;
    if view.driver.is_none() {
        crate::commands::repair::provider::warn(context).await;
    }
    check_names(context, &args.selection, &view)?;
    show(
        context,
        args,
        (view, resources::list(context).await?, extras(context).await?),
        stale,
        drivers,
    )?;
    Ok(Exit::Done)
}

/// The whole status, as `--json` prints it.
pub(crate) async fn json(context: &Context) -> Result<serde_json::Value, Failure> {
    let drivers = drivers(context).await;
    let (view, stale) = inspected(context, leader(drivers.as_ref())).await?;
    let (resources, extras) = (resources::list(context).await?, extras(context).await?);
    let mut json = StatusJson::new(&view, &resources);
    (json.extras, json.stale, json.drivers) = (extras, stale, drivers.and_then(Result::ok));
    Ok(serde_json::json!(json))
}

/// The drivers of a run in etcd, or why they are unknown. `None` for another run.
pub(super) async fn drivers(context: &Context) -> Option<Result<Drivers, String>> {
    if let Some(remote) = &context.remote {
        let link = driver_runtime::DriverClient::Attached(remote.client.clone());
        return link.drivers().await.map_err(|error| error.to_string()).transpose();
    }
    let cluster = context.cluster().ok()??;
    let read = tokio::task::spawn_blocking(move || cluster.drivers()).await.ok()?;
    Some(read.map_err(|error| error.to_string()))
}

pub(super) fn leader(drivers: Option<&Result<Drivers, String>>) -> Option<&Member> {
    drivers?.as_ref().ok()?.leader.as_ref()
}

async fn extras(context: &Context) -> Result<Extras, Failure> {
    let (cost, features) = (budget::read(context).await?, features::read(context).await?);
    Ok(Extras { cost, features })
}

/// Fails if `selection` has a name that neither the run nor its file knows.
pub(super) fn check_names(
    context: &Context,
    selection: &Selection,
    view: &RunView,
) -> Result<(), Failure> {
    selection.check(view, context.loaded.shape.groups().map(|it| &it.group))
}

/// Prints the selected part of the run.
fn show(
    context: &Context,
    args: &Status,
    (mut view, mut resources, extras): (RunView, Vec<ResourceView>, Extras),
    mut stale: BTreeSet<LogicalNodeId>,
    drivers: Option<Result<Drivers, String>>,
) -> Result<(), Failure> {
    let selection = &args.selection;
    selection.narrow(&mut view);
    resources.retain(|it| {
        let served = it.spec.as_service().map(|service| &service.group);
        selection.is_all() || it.used_by.iter().chain(served).any(|group| selection.touches(group))
    });
    stale.retain(|slot| selection.has(&slot.to_string()));
    if context.global.json {
        let mut json = StatusJson::new(&view, &resources);
        (json.extras, json.stale, json.drivers) = (extras, stale, drivers.and_then(Result::ok));
        return print::json(&json);
    }
    let wide = context.global.output_format == OutputFormat::Wide;
    let layout = Layout { problems: args.problems, wide, is_part: !selection.is_all() };
    if let Some((file, deferral)) = view.file.as_mut().zip(extras.features.deferral()) {
        // A deferral has a line of its own.
        file.problem.take_if(|problem| problem == deferral);
    }
    status_text::show(context, &view, (&resources, &extras), drivers.as_ref(), layout);
    Ok(())
}

/// Prints the status on every change, until interrupted or the driver exits.
async fn watch(context: &Context, args: &Status) -> Outcome {
    let Some(link) = context.attached().await? else { return Err(no_driver_to_watch()) };
    let on_screen = std::io::stdout().is_terminal() && !context.global.json;
    let mut stops = StopSignals::listen()?;
    let mut updates = link.watch();
    let mut is_first = true;
    loop {
        let seen = tokio::select! {
            seen = updates.next() => seen?,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
        // Only the current state matters, so skip notices of missed updates.
        let Seen::View(view) = seen else { continue };
        let view = with_local_context(context, Arc::unwrap_or_clone(view));
        let resources = context.hints.resources(updates.resources().to_vec());
        if is_first {
            check_names(context, &args.selection, &view)?;
        }
        let extras = extras(context).await?;
        let drivers = drivers(context).await;
        if on_screen {
            print::raw(b"\x1b[H\x1b[2J");
        } else if !is_first && !context.global.json {
            print::line("");
        }
        is_first = false;
        show(context, args, (view, resources, extras), BTreeSet::new(), drivers)?;
        if print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        tokio::select! {
            () = tokio::time::sleep(PERIOD) => {}
            reason = stops.requested() => return Ok(exit_of(reason)),
        }
    }
}

/// The error for commands that need a running driver to watch.
pub(crate) fn no_driver_to_watch() -> Failure {
    Failure::new(Exit::Unavailable, "cannot watch the run: no driver is running")
        .hint("levelhead driver -d")
}

/// Prints the journal's records in the test fixture format, for debugging the reconciler.
fn fixture(context: &Context) -> Outcome {
    let shape = &context.loaded.shape;
    let offline = Offline::open(&context.paths)?;
    let text = offline.fleet_text(&shape.run, shape.uuid, system_clock()());
    text.lines().for_each(print::line);
    Ok(Exit::Done)
}

/// Returns the current state of the run.
pub(crate) async fn view(context: &Context) -> Result<Arc<RunView>, Failure> {
    let drivers = if context.is_driven()? { None } else { drivers(context).await };
    Ok(Arc::new(inspected(context, leader(drivers.as_ref())).await?.0))
}

/// Returns the current state and, if no driver is running, the slots that could not be inspected.
/// With a `leader` on another machine, the state is the one that it has journaled.
async fn inspected(
    context: &Context,
    leader: Option<&Member>,
) -> Result<(RunView, BTreeSet<LogicalNodeId>), Failure> {
    if let Some(view) = context.query_driver(async |link| link.view(None).await).await? {
        return Ok((with_local_context(context, Arc::unwrap_or_clone(view?)), BTreeSet::new()));
    }
    if let Some(leader) = leader {
        let (shape, offline) = (&context.loaded.shape, Offline::open(&context.paths)?);
        let mut view = offline.led_by(leader, &shape.run, shape.uuid, system_clock()()).view();
        // The leader lists the providers, and its listings are not journaled.
        view.drift.retain(|drift| drift.kind != DriftKind::Unobserved);
        return Ok((with_local_context(context, view), BTreeSet::new()));
    }
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let inspected = Offline::open(&context.paths)?.inspect(&options).await;
    let mut view = inspected.published.view();
    view.nodes.iter_mut().for_each(|node| mark_stale(node, &inspected.stale));
    Ok((with_local_context(context, view), inspected.stale))
}

/// Notes in the node's reason that it was not inspected, if its slot is in `stale`.
pub(crate) fn mark_stale(node: &mut NodeView, stale: &BTreeSet<LogicalNodeId>) {
    if stale.contains(&node.slot) {
        let start = node.reason.len() - node.location_and_reason().1.len();
        node.reason.insert_str(start, "stale, not inspected: ");
    }
}

/// Returns the state recorded in the journal, without inspecting any node.
pub(crate) fn journaled(context: &Context) -> Result<Arc<RunView>, Failure> {
    let offline = Offline::open(&context.paths)?;
    let shape = &context.loaded.shape;
    let view = offline.published(&shape.run, shape.uuid, system_clock()()).view();
    Ok(Arc::new(with_local_context(context, view)))
}

/// Completes the view's suggested commands, and compares it with the cluster file if the driver
/// does not watch one.
fn with_local_context(context: &Context, view: RunView) -> RunView {
    let mut view = context.hints.run(view);
    if view.file.is_some() {
        return view;
    }
    view.file = Some(FileView {
        path: context.file.display().to_string(),
        problem: None,
        differs: differs(context, &view, ClusterShape::counts, |group| group.want),
        off_differs: differs(context, &view, ClusterShape::offs, |group| group.off),
        revised: revised(context, &view),
    });
    view
}

/// Lists the groups for which a count differs between the file and the live state.
fn differs(
    context: &Context,
    view: &RunView,
    in_file: fn(&ClusterShape) -> BTreeMap<GroupId, u32>,
    live: fn(&GroupView) -> u32,
) -> Vec<(GroupId, u32, u32)> {
    if context.loaded.digest.is_empty() {
        return Vec::new();
    }
    let live = view.groups.iter().map(|group| (group.group.clone(), live(group))).collect();
    driver_config::differs(&in_file(&context.loaded.shape), &live)
}

/// Lists the groups whose live revision differs from the file's.
fn revised(context: &Context, view: &RunView) -> Vec<(GroupId, String, String)> {
    if context.loaded.digest.is_empty() {
        return Vec::new();
    }
    let live = view.groups.iter().map(|group| (group.group.clone(), group.revision.clone()));
    let file = &context.loaded.shape;
    let declared = driver_config::file_revisions(file, context.config.applied().unwrap_or(file));
    driver_config::revised(&declared, &live.collect())
}
