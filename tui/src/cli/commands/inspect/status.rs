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

use driver::{
    Offline, StartMode,
    api::Seen,
    config, system_clock,
    view::{
        DriftView, FileView, GroupView, NodeView, OutstandingView, ResourceView, RunState, RunView,
        SurgeView, UpdateView,
    },
};
use reconciler_core::{
    desired::ClusterShape,
    drift::DriftKind,
    hold::HoldCode,
    id::{GroupId, LogicalNodeId},
    observed::StageName,
};

use crate::{
    cli::{
        output::{
            exit::{Exit, Failure, Outcome},
            print, resource_text,
            status_json::StatusJson,
            style,
        },
        session::{
            context::Context,
            resources,
            signals::{StopSignals, exit_of},
        },
    },
    node_status::NodeStatus,
};

/// The minimum interval between updates of `--watch`.
const PERIOD: Duration = Duration::from_millis(250);

/// Prints the status. `problems` hides healthy nodes, and `again` reprints on every change.
pub(crate) async fn run(
    context: &Context,
    as_fixture: bool,
    problems: bool,
    again: bool,
) -> Outcome {
    if as_fixture {
        return fixture(context);
    }
    if again {
        return watch(context, problems).await;
    }
    let (view, stale) = inspected(context).await?;
    if view.driver.is_none() {
        crate::cli::commands::repair::provider::warn(context).await;
    }
    let resources = resources::list(context).await?;
    if context.global.json {
        let mut json = StatusJson::new(&view, &resources);
        json.stale = stale;
        print::json(&json)?;
    } else {
        show(context, &view, &resources, problems);
    }
    Ok(Exit::Done)
}

/// Prints the status on every change, until interrupted or the driver exits.
async fn watch(context: &Context, problems: bool) -> Outcome {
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
        if context.global.json {
            print::json(&StatusJson::new(&view, &resources))?;
        } else {
            match (on_screen, std::mem::take(&mut is_first)) {
                (true, _) => print::raw(b"\x1b[H\x1b[2J"),
                (false, true) => {}
                (false, false) => print::line(""),
            }
            show(context, &view, &resources, problems);
        }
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
        .hint("levelhead driver")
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
    Ok(Arc::new(inspected(context).await?.0))
}

/// Returns the current state and, if no driver is running, the slots that could not be inspected.
async fn inspected(context: &Context) -> Result<(RunView, BTreeSet<LogicalNodeId>), Failure> {
    if let Some(view) = context.query_driver(async |link| link.view(None).await).await? {
        return Ok((with_local_context(context, Arc::unwrap_or_clone(view?)), BTreeSet::new()));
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
        node.reason = format!("stale, not inspected: {}", node.reason);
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
    config::differs(&in_file(&context.loaded.shape), &live)
}

/// Lists the groups whose live revision differs from the file's.
fn revised(context: &Context, view: &RunView) -> Vec<(GroupId, String, String)> {
    if context.loaded.digest.is_empty() {
        return Vec::new();
    }
    let live = view.groups.iter().map(|group| (group.group.clone(), group.revision.clone()));
    let file = &context.loaded.shape;
    let file = file.with_redeploys_of(context.config.applied().unwrap_or(file));
    config::revised(&config::revisions(&file), &live.collect())
}

fn show(context: &Context, view: &RunView, resources: &[ResourceView], problems: bool) {
    let driver = view.driver.as_ref().map_or_else(
        || "no driver is running; the nodes are not supervised".to_owned(),
        |driver| format!("driver pid {} since {}", driver.pid, style::time(driver.since)),
    );
    print::line(format!(
        "{}  generation {}  pass {}  {driver}",
        view.run, view.generation, view.pass
    ));
    print_groups(view);
    print_nodes(view, problems);
    resource_text::table(resources, problems).into_iter().for_each(print::line);
    print::line("");
    remarks(view).into_iter().chain(resource_text::remarks(resources)).for_each(print::line);
    let word = match view.state {
        RunState::Converged => "converged",
        RunState::Converging => "converging",
        RunState::Held => "held",
        RunState::Unattended => "unattended",
    };
    print::line(format!("{word}: {} of {} nodes ready", view.ready, view.want));
    if view.state == RunState::Unattended {
        // Starting a driver neither undoes `down` nor retries a rolled-back update.
        let is_down = view.want == 0 && view.file.iter().any(|file| !file.differs.is_empty());
        let needs_up = is_down || view.outstanding.iter().any(OutstandingView::is_rollback);
        print::line(format!("next: {}", context.command(if needs_up { "up" } else { "driver" })));
    }
}

/// True if the node is ready, or is stopped on request.
fn is_healthy(node: &NodeView) -> bool {
    let leased = [StageName::New, StageName::LeaseCreated, StageName::EndpointKnown];
    let is_stopped = leased.contains(&node.stage) && node.hold.is_none();
    if node.off { is_stopped || node.completed } else { node.ready }
}

/// The stopped and completed counts of a group, where they apply.
fn group_notes(group: &GroupView) -> String {
    let off = (group.off > 0).then(|| format!(", {} stopped", group.off));
    let done = group.completed.map(|n| format!(", job: {n} of {} completed", group.want));
    format!("{}{}", off.unwrap_or_default(), done.unwrap_or_default())
}

fn print_groups(view: &RunView) {
    let width = column_width("GROUP", view.groups.iter().map(|group| group.group.as_str().len()));
    print::line(format!("{:<width$}  WANT  READY  HELD  DELETING  PROVIDER", "GROUP"));
    for group in &view.groups {
        let GroupView { group: name, want, ready, held, deleting, provider, .. } = group;
        let (name, notes) = (name.as_str(), group_notes(group));
        print::line(format!(
            "{name:<width$}  {want:>4}  {ready:>5}  {held:>4}  {deleting:>8}  {provider}{notes}"
        ));
    }
}

fn print_nodes(view: &RunView, problems: bool) {
    let nodes: Vec<&NodeView> =
        view.nodes.iter().filter(|node| !problems || !is_healthy(node)).collect();
    if nodes.is_empty() {
        return;
    }
    let names = column_width("NODE", nodes.iter().map(|node| node.slot.to_string().len()));
    let statuses =
        column_width("STATUS", nodes.iter().map(|node| NodeStatus::of(node).as_str().len()));
    let endpoints =
        column_width("ENDPOINT", nodes.iter().flat_map(|node| &node.endpoint).map(String::len));
    let row = |[name, status, attempt, endpoint, reason]: [&str; 5]| {
        print::line(format!(
            "{name:<names$}  {status:<statuses$}  {attempt:>7}  {endpoint:<endpoints$}  {reason}"
        ));
    };
    print::line("");
    row(["NODE", "STATUS", "ATTEMPT", "ENDPOINT", "REASON"]);
    for node in nodes {
        row([
            &node.slot.to_string(),
            NodeStatus::of(node).as_str(),
            &node.attempt.to_string(),
            node.endpoint.as_deref().unwrap_or("-"),
            &reason(view, node),
        ]);
        if let Some(surge) = &node.second {
            print::line(format!("  {}", second(surge)));
        }
    }
}

fn column_width(heading: &str, cells: impl Iterator<Item = usize>) -> usize {
    cells.fold(heading.len(), usize::max)
}

fn reason(view: &RunView, node: &NodeView) -> String {
    let left = node.due.map(|at| style::length(at.since(view.at).get()));
    if let (Some(_), Some(left), Some(error)) = (next_retry(node), &left, &node.last_error) {
        return format!("crash loop, retry in {left}: {error}");
    }
    let wait = left.map(|left| format!(" ({left} left)"));

    // Without a driver no event reports the failure, so show its cause here.
    let is_dead = view.driver.is_none() && node.stage == StageName::Failed && node.hold.is_none();
    let cause = node.last_error.as_ref().filter(|_| is_dead).map(|cause| format!(" ({cause})"));
    format!("{}{}", node.reason, cause.or(wait).unwrap_or_default())
}

/// The time of the next retry of a node in a crash loop.
fn next_retry(node: &NodeView) -> Option<reconciler_core::time::Timestamp> {
    node.due.filter(|_| node.hold.is_some() && node.reason.contains(HoldCode::CrashLoop.as_str()))
}

/// Describes the next retry of a held node, if one is scheduled.
pub(crate) fn retry_line(view: &RunView, subject: &str) -> Option<String> {
    let mut held = view.nodes.iter().filter(|node| node.hold.is_some());
    let at = next_retry(held.find(|node| node.slot.to_string() == subject)?)?;
    let left = style::length(at.since(view.at).get());
    Some(format!("{subject} is retried in {left} if a driver is running; release it to retry now"))
}

/// Describes a slot's surge attempt.
pub(crate) fn second(second: &SurgeView) -> String {
    let role = if second.deleting { "being replaced" } else { "replacement" };
    format!("attempt {} ({role}): {}", second.attempt, second.reason)
}

/// Describes the progress of an update.
fn update(view: &RunView, group: &GroupView, update: &UpdateView) -> String {
    let what = match &update.prior {
        _ if update.reverts => format!("rolling back to {}", update.target),
        Some(prior) => format!("updating from {prior} to {}", update.target),
        None => format!("updating to {}", update.target),
    };
    // The deadline does not run while there is no driver.
    let deadline = update.deadline.filter(|_| view.driver.is_some());
    let left = deadline.map(|at| style::length(at.since(view.at).get()));
    let left = left.map_or_else(String::new, |left| format!(", progress deadline in {left}"));
    let paused = if update.paused { ", paused" } else { "" };
    format!("{}: {what}: {} of {} ready{left}{paused}", group.group, update.ready, group.want)
}

/// One line for each group that is waiting for its dependencies.
fn gated(view: &RunView) -> impl Iterator<Item = String> {
    let waiting = view.groups.iter().filter(|group| !group.waits_for.is_empty());
    waiting.map(|group| format!("{} is waiting for {}", group.group, group.waits_for.join(", ")))
}

/// The lines below the tables: updates, drift, holds and differences from the file.
fn remarks(view: &RunView) -> Vec<String> {
    let updates = view.groups.iter().filter_map(|group| Some((group, group.update.as_ref()?)));
    let mut lines: Vec<String> = updates.map(|(group, it)| update(view, group, it)).collect();
    // Without a driver nothing is observed, which the header already says.
    let supervised = view.state != RunState::Unattended;
    let is_reported = |drift: &&DriftView| {
        let held = view.holds.iter().any(|hold| hold.subject == drift.subject);
        drift.needs_a_person() && !held && (supervised || drift.kind != DriftKind::Unobserved)
    };
    for drift in view.drift.iter().filter(is_reported) {
        lines.push(format!("drift: {}", drift.line()));
    }
    // With a driver, orphans are reported as drift.
    for orphan in view.orphans.iter().filter(|_| !supervised) {
        let place = orphan.place.as_ref().map_or_else(String::new, |place| format!(" ({place})"));
        lines.push(format!(
            "orphan {}: provider {} was last seen with untracked resource {}{place}",
            orphan.slot, orphan.provider, orphan.lease
        ));
    }
    lines.extend(gated(view));
    lines
        .extend(view.outstanding.iter().filter(|one| one.is_rollback()).map(OutstandingView::line));
    for hold in &view.holds {
        lines.push(format!("hold {}: {}: {}", hold.subject, hold.code.as_str(), hold.text));
        lines.extend(retry_line(view, &hold.subject));
        lines.push(format!("next: {}", hold.way_out));
    }
    if let Some(file) = &view.file {
        for (group, in_file, live) in &file.differs {
            lines.push(format!("{group}: count {in_file} in {}, {live} live", file.path));
        }
        for (group, in_file, live) in &file.off_differs {
            let path = &file.path;
            lines.push(format!("{group}: {in_file} stopped in {path}, {live} stopped live"));
        }
        for (group, declared, live) in &file.revised {
            let path = &file.path;
            lines.push(format!("{group}: revision {declared} in {path}, {live} live"));
        }
        if let Some(problem) = &file.problem {
            lines.push(format!("{}: {problem}", file.path));
        }
    }
    lines
}
