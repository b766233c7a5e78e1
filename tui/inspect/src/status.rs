//! `levelhead status`: shows the state of a run.
//!
//! The state comes from the driver. If none is running, it comes from the journal and a quick
//! inspection of the nodes.

use std::{collections::BTreeMap, io::IsTerminal as _, sync::Arc, time::Duration};

use clap::Args;
use driver_api::Update;
use driver_client::Offline;
use driver_controller::system_clock;
use driver_protocol::{FileView, GroupView, RunView, query, status::Status};
use reconciler_core::{
    desired::{ClusterShape, Scheduled},
    id::GroupId,
    tree::CollectTree as _,
};
use tui_change::{status_text, status_text::Layout};
use tui_server::RunningCommand;
use tui_session::{
    args::{flags::FileFlag, global::OutputFormat, selection::Selection},
    context::Context,
    driver_gone::{is_gone, watch_failure},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    signals::{StopSignals, exit_of},
};

/// The minimum interval between updates of `--watch`.
const PERIOD: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub struct StatusArgs {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    file: FileFlag,
    /// List only the nodes that have a problem.
    #[arg(long)]
    problems: bool,
    /// List all runs on this machine, and those on the server that the file names.
    #[arg(long, conflicts_with_all = ["problems", "names_or_file"])]
    pub all: bool,
    /// Drop the runs that are down from that list, until they start again. Nothing is deleted.
    #[arg(long, requires = "all")]
    pub prune: bool,
    /// Print the journal's records in the test fixture format.
    #[arg(long, hide = true, conflicts_with_all = ["problems", "json", "watch"])]
    pub fixture: bool,
    /// Refresh on every change until interrupted. Needs a running driver.
    #[arg(long)]
    watch: bool,
}

pub async fn run(context: &Context, args: &StatusArgs) -> Outcome {
    if args.fixture {
        return fixture(context);
    }
    if args.watch {
        return watch(context, args).await;
    }
    let status = read(context).await?;
    if status.view.driver.is_none() {
        tui_change::provider::warn(context).await;
    }
    check_names(context, &args.selection, &status.view)?;
    let has_standby =
        tui_session::remote_command::current().is_some_and(|command| command.has_standbys)
            && status.features.problems.iter().all(|problem| {
                problem.kind != reconciler_core::problem::ProblemKind::StandbyMissing
            });
    show(context, args, status)?;
    warn_of_single_copies(context, has_standby);

    // The call before has reported variables that cannot be read.
    if let Some(Ok(warnings)) = tui_server::running().map(RunningCommand::unused_variables) {
        for warning in warnings {
            print::note(context.hints.text(&warning));
        }
    }
    Ok(Exit::Done)
}

/// The whole status, as `--json` prints it.
pub(crate) async fn read(context: &Context) -> Result<Status, Failure> {
    Ok(completed(context, context.query(query::Status).await?))
}

/// Adds what only this command line knows: its file, and the flags for suggested commands.
pub fn completed(context: &Context, status: Status) -> Status {
    let cost = status.cost.map(|cost| context.hints.cost(cost));
    let resources = context.hints.resources(status.resources);
    let (view, undeployed) =
        (with_local_context(context, status.view), tui_release::undeployed(context));
    let edited = tui_release::edited(context);
    Status { view, resources, cost, undeployed, edited, ..status }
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
fn show(context: &Context, args: &StatusArgs, mut status: Status) -> Result<(), Failure> {
    let selection = &args.selection;
    selection.narrow(&mut status.view);
    status.resources.retain(|resource| {
        let served = resource.spec.as_service().map(|service| &service.group);
        let mut groups = resource.used_by.iter().chain(served);
        selection.is_all() || groups.any(|group| selection.touches(group))
    });
    status.features.schedules.retain(|it| {
        selection.is_all() || matches!(&it.of, Scheduled::Job(group) if selection.touches(group))
    });
    status.locations.retain(|slot, _| selection.has(slot));
    status.undeployed.retain(|it| selection.is_all() || selection.touches(&it.group));
    status.edited.retain(|edit| selection.is_all() || selection.touches(&edit.group));
    status.stale.retain(|slot| selection.has(&slot.to_string()));
    if context.global.json {
        return print::json(&status);
    }
    let wide = context.global.output_format == OutputFormat::Wide;
    let layout = Layout { problems: args.problems, wide, is_part: !selection.is_all() };
    if let Some((file, deferral)) = status.view.file.as_mut().zip(status.features.deferral()) {
        // A deferral has a line of its own.
        file.problem.take_if(|problem| problem == deferral);
    }
    status_text::show(context, &status, layout);
    Ok(())
}

/// Prints the status on every change, until interrupted or the driver exits.
async fn watch(context: &Context, args: &StatusArgs) -> Outcome {
    let Some(link) = context.attached().await? else { return Err(no_driver_to_watch()) };
    let on_screen = std::io::stdout().is_terminal() && !context.global.json;
    let mut stops = StopSignals::listen()?;
    let mut updates = link.watch();
    let mut is_first = true;
    loop {
        let seen = tokio::select! {
            seen = updates.next_update() => seen,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
        match seen {
            Ok(Update::View(_)) => {}
            // Only the current state matters, so skip notices of missed updates.
            Ok(Update::Gap(_) | Update::Failover | Update::Alive) => continue,
            Err(error) => return Err(watch_failure(context, error).await),
        }
        // The stream has only the nodes and resources.
        let status = match link.query(query::Status).await {
            // The stream reports why the driver has gone.
            Err(error) if is_gone(&error) => continue,
            status => completed(context, status?),
        };
        if is_first {
            check_names(context, &args.selection, &status.view)?;
        }
        if on_screen {
            print::raw(b"\x1b[H\x1b[2J");
        } else if !is_first && !context.global.json {
            print::line("");
        }
        is_first = false;
        show(context, args, status)?;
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
pub async fn view(context: &Context) -> Result<Arc<RunView>, Failure> {
    Ok(Arc::new(with_local_context(context, context.query(query::Run).await?)))
}

/// Returns the state recorded in the journal, without inspecting any node.
pub fn journaled(context: &Context) -> Result<Arc<RunView>, Failure> {
    let offline = Offline::open(&context.paths)?;
    let shape = &context.loaded.shape;
    let view = offline.published(&shape.run, shape.uuid, system_clock()()).run_view();
    Ok(Arc::new(with_local_context(context, view)))
}

/// Completes the view's suggested commands, and compares it with the cluster file if the driver
/// does not watch one.
fn with_local_context(context: &Context, view: RunView) -> RunView {
    let mut view = context.hints.run_view(view);
    if view.file.is_some() {
        return view;
    }
    view.file = Some(FileView {
        path: context.file.display().to_string(),
        problem: None,
        problem_kind: None,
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
    let applied = context.config.applied();
    let is_one_off = |group: &GroupView| {
        applied.and_then(|it| it.group(&group.group)).is_some_and(|it| it.spec.is_one_off())
    };
    let groups = view.groups.iter().filter(|group| !is_one_off(group));
    let live = groups.map(|group| (group.group.clone(), live(group))).collect_tree();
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
    driver_config::revised(&declared, &live.collect_tree())
}

/// Warns of the values that would be lost with the driver's server. `has_copy` is true if a standby has them.
fn warn_of_single_copies(context: &Context, has_copy: bool) {
    match tui_server::running().map(RunningCommand::unexported_variables) {
        Some(Ok(names)) if !names.is_empty() && !has_copy => print::note(format!(
            "warning: only one machine, the driver's server, has the value of {}; keep a copy with `{}`",
            names.join(", "),
            context.command("env export FILE")
        )),
        Some(Err(failure)) => {
            let hint = failure.hint.map(|hint| format!("; {hint}")).unwrap_or_default();
            print::note(context.hints.text(&format!("warning: {}{hint}", failure.message)));
        }
        Some(Ok(_)) | None => {}
    }
}
