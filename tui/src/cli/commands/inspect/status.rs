//! `levelhead status`: how the run stands, from the driver or, without one, from the journal and a quick inspection.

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
        DriftView, FileView, GroupView, NodeView, OutstandingView, RunState, RunView, SurgeView,
        UpdateView,
    },
};
use reconciler_core::{
    desired::ClusterShape,
    drift::DriftKind,
    id::{GroupId, LogicalNodeId},
    observed::StageName,
};
use serde::Serialize;

use crate::cli::{
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    session::{
        context::Context,
        signals::{StopSignals, exit_of},
    },
};

/// Least time between two pictures.
const PERIOD: Duration = Duration::from_millis(250);

/// Shows the run; with `problems`, only what is not as it should be; with `again`, whenever it is new.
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
    if context.global.json {
        print::json(&StatusJson { view: &view, stale: &stale })?;
    } else {
        show(context, &view, problems);
    }
    Ok(Exit::Done)
}

/// Shows the run whenever it is new, until interrupted or until the driver is gone.
async fn watch(context: &Context, problems: bool) -> Outcome {
    let Some(link) = context.attached().await? else { return Err(nothing_happens()) };
    let on_screen = std::io::stdout().is_terminal() && !context.global.json;
    let mut stops = StopSignals::listen()?;
    let mut looker = link.look();
    let mut is_first = true;
    loop {
        let seen = tokio::select! {
            seen = looker.next() => seen?,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
        // What was missed is of no interest to who looks at the present.
        let Seen::View(view) = seen else { continue };
        let view = completed(context, Arc::unwrap_or_clone(view));
        if context.global.json {
            print::json(&view)?;
        } else {
            match (on_screen, std::mem::take(&mut is_first)) {
                (true, _) => print::raw(b"\x1b[H\x1b[2J"),
                (false, true) => {}
                (false, false) => print::line(""),
            }
            show(context, &view, problems);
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

/// What is told where no driver runs that could be watched.
pub(crate) fn nothing_happens() -> Failure {
    Failure::new(Exit::Unavailable, "no driver runs, so nothing happens").hint("levelhead driver")
}

/// Shows the records of the journal as text, for whoever looks into the decider.
fn fixture(context: &Context) -> Outcome {
    let shape = &context.loaded.shape;
    let offline = Offline::open(&context.paths)?;
    let text = offline.fleet_text(&shape.run, shape.uuid, system_clock()());
    text.lines().for_each(print::line);
    Ok(Exit::Done)
}

/// `status --json`: the run, and the slots that only the journal vouches for.
#[derive(Serialize)]
struct StatusJson<'a> {
    #[serde(flatten)]
    view: &'a RunView,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    stale: &'a BTreeSet<LogicalNodeId>,
}

/// The run as it is seen now.
pub(crate) async fn view(context: &Context) -> Result<Arc<RunView>, Failure> {
    Ok(Arc::new(inspected(context).await?.0))
}

/// The run as its driver reports it. Without a driver, also the slots that could not be inspected.
async fn inspected(context: &Context) -> Result<(RunView, BTreeSet<LogicalNodeId>), Failure> {
    if let Some(view) = context.query_driver(async |link| link.view(None).await).await? {
        return Ok((completed(context, Arc::unwrap_or_clone(view?)), BTreeSet::new()));
    }
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let inspected = Offline::open(&context.paths)?.inspect(&options).await;
    let mut view = inspected.published.view();
    view.nodes.iter_mut().for_each(|node| mark_stale(node, &inspected.stale));
    Ok((completed(context, view), inspected.stale))
}

/// Says in a node's reason that it was not inspected, if its slot is in `stale`.
pub(crate) fn mark_stale(node: &mut NodeView, stale: &BTreeSet<LogicalNodeId>) {
    if stale.contains(&node.slot) {
        node.reason = format!("stale, not inspected: {}", node.reason);
    }
}

/// The run as the journal has it.
pub(crate) fn journaled(context: &Context) -> Result<Arc<RunView>, Failure> {
    let offline = Offline::open(&context.paths)?;
    let shape = &context.loaded.shape;
    let view = offline.published(&shape.run, shape.uuid, system_clock()()).view();
    Ok(Arc::new(completed(context, view)))
}

/// A view with commands as they are run from here, and with what the file says where the driver follows none.
fn completed(context: &Context, view: RunView) -> RunView {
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

/// Where the file and the live shape differ in a number of each group.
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

/// Where the nodes of a group are something else than the file says.
fn revised(context: &Context, view: &RunView) -> Vec<(GroupId, String, String)> {
    if context.loaded.digest.is_empty() {
        return Vec::new();
    }
    let live = view.groups.iter().map(|group| (group.group.clone(), group.revision.clone()));
    config::revised(&config::revisions(&context.loaded.shape), &live.collect())
}

fn show(context: &Context, view: &RunView, problems: bool) {
    let driver = view.driver.as_ref().map_or_else(
        || "no driver is running; the nodes are not supervised".to_owned(),
        |driver| format!("driver pid {} since {}", driver.pid, style::time(driver.since)),
    );
    print::line(format!(
        "{}  generation {}  pass {}  {driver}",
        view.run, view.generation, view.pass
    ));
    print::line(format!(
        "{:<20} {:>6} {:>6} {:>6} {:>8}  provider",
        "GROUP", "WANT", "READY", "HELD", "DELETING"
    ));
    for group in &view.groups {
        print::line(format!(
            "{:<20} {:>6} {:>6} {:>6} {:>8}  {}{}",
            group.group,
            group.want,
            group.ready,
            group.held,
            group.deleting,
            group.provider,
            asides(group)
        ));
    }
    let shown: Vec<&NodeView> =
        view.nodes.iter().filter(|node| !problems || !as_wanted(node)).collect();
    if !shown.is_empty() {
        print::line(format!(
            "\n{:<20} {:<18} {:>4} {:<24} WHY",
            "NODE", "STATUS", "TRY", "ENDPOINT"
        ));
    }
    for node in shown {
        print::line(node_line(view, node));
        if let Some(beside) = &node.second {
            print::line(format!("{:<20} {}", "  beside it:", second(beside)));
        }
    }
    for line in remarks(view) {
        print::line(line);
    }
    let word = match view.state {
        RunState::Converged => "converged",
        RunState::Converging => "converging",
        RunState::Held => "held",
        RunState::Unattended => "unattended",
    };
    print::line(format!("{word}: {} of {} nodes ready", view.ready, view.want));
    if view.state == RunState::Unattended {
        // A driver neither undoes `down` nor settles a rolled-back update.
        let is_down = view.want == 0 && view.file.iter().any(|file| !file.differs.is_empty());
        let needs_up = is_down || view.outstanding.iter().any(OutstandingView::is_rollback);
        print::line(format!("next: {}", context.command(if needs_up { "up" } else { "driver" })));
    }
}

/// True if a node serves, or rests as it is to.
fn as_wanted(node: &NodeView) -> bool {
    let leased = [StageName::New, StageName::LeaseCreated, StageName::EndpointKnown];
    let rests = leased.contains(&node.stage) && node.hold.is_none();
    if node.off { rests || node.completed } else { node.ready }
}

/// What is to be said of a group beside its counts.
fn asides(group: &GroupView) -> String {
    let off = (group.off > 0).then(|| format!(", {} off", group.off));
    let done = group.completed.map(|n| format!(", job: {n} of {} completed", group.want));
    format!("{}{}", off.unwrap_or_default(), done.unwrap_or_default())
}

fn node_line(view: &RunView, node: &NodeView) -> String {
    let due = node.due.filter(|_| next_retry(node).is_none());
    let wait = due.map(|at| format!(" ({} left)", style::length(at.since(view.at).get())));
    let mark = if node.deleting { "deleting, " } else { "" };
    // Without a driver a failed node stays as it is, and its cause is in no event.
    let is_dead = view.driver.is_none() && node.stage == StageName::Failed && node.hold.is_none();
    let cause = node.last_error.as_ref().filter(|_| is_dead).map(|cause| format!(" ({cause})"));
    format!(
        "{:<20} {:<18} {:>4} {:<24} {mark}{}{}",
        node.slot,
        crate::node_status::NodeStatus::of(node),
        node.attempt,
        node.endpoint.as_deref().unwrap_or("-"),
        node.reason,
        cause.or(wait).unwrap_or_default()
    )
}

/// When a slot that is held for a crash loop is next retried.
fn next_retry(node: &NodeView) -> Option<reconciler_core::time::Timestamp> {
    node.due.filter(|_| node.hold.is_some() && node.reason.starts_with("held"))
}

/// Says when a held slot is retried, if it is.
pub(crate) fn retry_line(view: &RunView, subject: &str) -> Option<String> {
    let mut held = view.nodes.iter().filter(|node| node.hold.is_some());
    let at = next_retry(held.find(|node| node.slot.to_string() == subject)?)?;
    let left = style::length(at.since(view.at).get());
    Some(format!("{subject} is retried in {left} if a driver is running; release it to retry now"))
}

/// A slot's other attempt in one line.
pub(crate) fn second(second: &SurgeView) -> String {
    let going = if second.deleting { "gives way, " } else { "" };
    let stage = second.stage.as_str();
    format!("attempt {}, {stage}: {going}{}", second.attempt, second.reason)
}

/// An update in one line.
fn update(view: &RunView, group: &GroupView, update: &UpdateView) -> String {
    let what = match &update.prior {
        _ if update.reverts => format!("goes back to {}", update.target),
        Some(prior) => format!("update from {prior} to {}", update.target),
        None => format!("update to {}", update.target),
    };
    // Time without a driver is not counted.
    let deadline = update.deadline.filter(|_| view.driver.is_some());
    let left = deadline.map(|at| style::length(at.since(view.at).get()));
    let left = left.map_or_else(String::new, |left| format!(", {left} left for the next"));
    let paused = if update.paused { ", paused" } else { "" };
    format!("{}: {what}: {} of {} are ready{left}{paused}", group.group, update.ready, group.want)
}

/// Groups with nodes that wait for other groups, a line each.
pub(crate) fn gated(view: &RunView) -> impl Iterator<Item = String> {
    let waiting = view.groups.iter().filter(|group| !group.waits_for.is_empty());
    waiting.map(|group| format!("{} waits for {}", group.group, group.waits_for.join(", ")))
}

/// What is worth a line beside the tables.
fn remarks(view: &RunView) -> Vec<String> {
    let updates = view.groups.iter().filter_map(|group| Some((group, group.update.as_ref()?)));
    let mut lines: Vec<String> = updates.map(|(group, it)| update(view, group, it)).collect();
    // Without a driver nobody looks, which the last line says.
    let looked = view.state != RunState::Unattended;
    let told = |drift: &&DriftView| {
        let held = view.holds.iter().any(|hold| hold.subject == drift.subject);
        drift.needs_a_person() && !held && (looked || drift.kind != DriftKind::Unobserved)
    };
    for drift in view.drift.iter().filter(told) {
        lines.push(format!("drift: {}", drift.line()));
    }
    // Where a driver looks, the drift tells them.
    for orphan in view.orphans.iter().filter(|_| !looked) {
        let place = orphan.place.as_ref().map_or_else(String::new, |place| format!(" ({place})"));
        lines.push(format!(
            "orphan {}: {} holds {}{place}, as a driver told last; no record accounts for it",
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
            lines.push(format!("{group}: {} says {in_file}, live is {live}", file.path));
        }
        for (group, in_file, live) in &file.off_differs {
            let path = &file.path;
            lines
                .push(format!("{group}: {path} has {in_file} nodes switched off, live are {live}"));
        }
        for (group, declared, live) in &file.revised {
            let path = &file.path;
            lines.push(format!("{group}: {path} says revision {declared}, live is {live}"));
        }
        if let Some(problem) = &file.problem {
            lines.push(format!("{}: {problem}", file.path));
        }
    }
    lines
}
