//! The tables and remarks that `levelhead status` prints.

use checkpoint::etcd::EtcdError;
use driver_protocol::{
    DriftView, GroupView, HoldView, NodeView, OutstandingView, RunState, RunView, SurgeView,
    UpdateView,
    plan::config_change::as_written,
    status::{ScheduleView, Status},
};
use reconciler_core::{
    desired::{RunOutcome, Scheduled},
    drift::DriftKind,
    hold::HoldCode,
    id::{GroupId, PlanHash},
    leadership::is_older,
    observed::StageName,
    time::Timestamp,
};
use tui_session::{
    context::Context,
    output::{
        cost_text, escape, exit::Failure, features, print, resource_text, style, table::table,
    },
    remote_command,
};
use tui_text::{
    headline::{Condition, Headline, failed_migrations},
    node_status::{self, NodeStatus},
};

/// Chooses the rows and columns.
#[derive(Clone, Copy)]
pub struct Layout {
    /// Hide healthy nodes and resources.
    pub problems: bool,
    pub wide: bool,
    /// The view has only some of the run's groups or nodes.
    pub is_part: bool,
}

pub fn show(context: &Context, status: &Status, layout: Layout) {
    let Status { view, resources, .. } = status;
    let headline = Headline::of(view, &status.features);
    let drivers = status.drivers.as_ref().map(Ok).or(status.drivers_problem.as_ref().map(Err));
    let is_leaderless = matches!(drivers, Some(Ok(it)) if it.leader.is_none());
    let obstacle =
        store_obstacle(context).or_else(|| is_leaderless.then(|| lack_of_space(context))?);
    let absence = match drivers {
        Some(Err(_)) => Some("no driver leads on this machine"),
        _ if obstacle.is_some() && (drivers.is_none() || is_leaderless) => {
            Some("no driver leads on this machine")
        }
        Some(Ok(it)) if !it.standbys.is_empty() => Some("waiting for a standby to take over"),
        Some(Ok(_)) | None => None,
    };
    let driver = view.driver.as_ref().map_or_else(
        || absence.unwrap_or(unsupervised(&headline)).to_owned(),
        |driver| format!("driver pid {} since {}", driver.pid, style::time(driver.since)),
    );
    print::line(format!("{}  pass {}  {driver}", view.run, view.pass));
    match drivers {
        Some(Ok(drivers)) => features::driver_lines(drivers).into_iter().for_each(print::line),
        Some(Err(why)) => print::line(format!("leader and standbys: unknown; {why}")),
        None => {}
    }
    warn_of_old_driver(view);
    print_groups(status, layout.wide);
    print_nodes(view, layout);
    resource_text::table(resources, layout.problems).into_iter().for_each(print::line);
    print::line("");
    remarks(context, view)
        .into_iter()
        .chain(tui_release::undeployed_lines(context, &status.undeployed))
        .chain(tui_release::edited_lines(context, &status.edited))
        .chain(resource_text::remarks(resources))
        .for_each(print::message);
    status
        .cost
        .iter()
        .flat_map(cost_text::remarks)
        .chain(features::lines(&status.features))
        .chain(features::denial_lines(status.etcd_denies))
        .for_each(print::line);
    print_summary(status, &headline, layout);
    // An expired run without nodes needs no driver, and its next step is shown above.
    let is_expired = view.outstanding.iter().any(OutstandingView::is_expiry);
    let needs_driver = absence.is_none() && !(is_expired && view.nodes.is_empty());
    if let Some(next) = obstacle.filter(|_| view.driver.is_none()) {
        print::line(format!("next: {next}"));
    } else if view.state == RunState::Unattended && needs_driver {
        print::line(format!("next: {}", next_command(context, status, is_expired)));
    }
}

fn print_summary(status: &Status, headline: &Headline, layout: Layout) {
    let scope = if layout.is_part { " in the whole run" } else { "" };
    let doubt =
        (!status.stale.is_empty()).then(|| format!(" ({} not inspected)", status.stale.len()));
    print::line(format!("{headline}{scope}{}", doubt.unwrap_or_default()));
}

fn unsupervised(headline: &Headline) -> &'static str {
    if headline.condition == Condition::Down {
        "no driver is running; the run is down"
    } else {
        "no driver is running; the nodes are not supervised"
    }
}

/// Installing a binary restarts no driver, so a run can lack the fixes that its user believes it has.
pub(crate) fn warn_of_old_driver(view: &RunView) {
    let own = env!("CARGO_PKG_VERSION");
    if view.driver.as_ref().is_some_and(|driver| is_older(&driver.version, own)) {
        print::note(format!(
            "warning: the driver is older than this command; restart it to get the fixes of {own}"
        ));
    }
}

/// The command to suggest for a run without a driver.
fn next_command(context: &Context, status: &Status, is_expired: bool) -> String {
    let view = &status.view;
    // Starting a driver neither undoes `down` nor retries a rolled-back update.
    let is_down =
        !view.has_work() && !is_expired && view.file.iter().any(|file| !file.differs.is_empty());
    let needs_up = is_down || view.outstanding.iter().any(OutstandingView::is_rollback);
    if !view.has_work() && !view.orphans.is_empty() {
        context.command("orphans list")
    } else if needs_up {
        context.command("up")
    } else if !status.undeployed.is_empty() {
        // `up` would also deploy the edited code, and so end a job that is still to be fetched.
        context.command("driver -d")
    } else {
        context.supervise_command()
    }
}

/// What to do first, if no driver could use the store that the file names.
fn store_obstacle(context: &Context) -> Option<String> {
    let failure = context.cluster().err().or_else(|| context.config.stale.clone());
    let hint = failure.filter(|_| context.remote.is_none())?.hint?;
    Some(context.hints.text(&hint))
}

/// The remedy if etcd is full. No driver can then lead, or even be listed as a standby.
fn lack_of_space(context: &Context) -> Option<String> {
    context.cluster().ok()??.space().ok().filter(|space| space.is_full)?;
    Some(format!("etcd is out of space; {}", Failure::from(EtcdError::Full).hint?))
}

/// True if the node is ready, has completed, or is stopped on request.
pub(crate) fn is_healthy(node: &NodeView) -> bool {
    let leased = [StageName::New, StageName::LeaseCreated, StageName::EndpointKnown];
    let is_stopped = leased.contains(&node.stage) && node.hold.is_none();
    node.completed || if node.off { is_stopped } else { node.ready }
}

/// The stopped and completed counts of a group, where they apply.
fn group_notes(group: &GroupView, schedules: &[ScheduleView]) -> String {
    let off = (group.off > 0).then(|| format!(", {} stopped", group.off));
    let done = group.completed.map(|n| format!(", job: {n} of {} completed", group.want));
    let own = schedules.iter().find(|it| it.of == Scheduled::Job(group.group.clone()));
    let timed = own.map(|schedule| {
        let last = schedule.runs.iter().find_map(|run| run.outcome);
        let failure = if last == Some(RunOutcome::Failed) { ", last run failed" } else { "" };
        format!(", scheduled job{failure}")
    });
    let done = timed.or(done);
    format!("{}{}", off.unwrap_or_default(), done.unwrap_or_default())
}

/// The providers that the nodes of a group are placed on, or else the group's own.
fn providers(view: &RunView, group: &GroupView) -> String {
    let first = view.nodes.partition_point(|node| node.slot.group < group.group);
    let nodes = view.nodes.iter().skip(first).take_while(|node| node.slot.group == group.group);
    let mut names = Vec::new();
    for name in nodes.filter_map(|node| node.location.as_deref()?.split('/').next()) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if names.is_empty() { group.provider.to_string() } else { names.join("+") }
}

fn print_groups(status: &Status, wide: bool) {
    let view = &status.view;
    let row = |group: &GroupView| {
        let counts = [group.want, group.ready, group.held, group.deleting];
        let mut row = vec![group.group.to_string()];
        row.extend(counts.map(|count| count.to_string()));
        row.push(format!(
            "{}{}",
            providers(view, group),
            group_notes(group, &status.features.schedules)
        ));
        if wide {
            row.extend([
                group.revision.clone(),
                escape::line(&as_written(&group.command.join(" "))).into(),
            ]);
        }
        row
    };
    let more = if wide { " REVISION COMMAND" } else { "" };
    let heading = format!("GROUP >WANT >READY >HELD >DELETING PROVIDER{more}");
    table(&heading, view.groups.iter().map(row)).into_iter().for_each(print::line);
}

fn print_nodes(view: &RunView, layout: Layout) {
    let nodes: Vec<&NodeView> =
        view.nodes.iter().filter(|node| !layout.problems || !is_healthy(node)).collect();
    if nodes.is_empty() {
        return;
    }
    let or_dash = |text: &Option<String>| text.as_deref().unwrap_or("-").to_owned();
    let is_placed = nodes.iter().any(|node| node.location.as_deref().is_some());
    let has_pids = nodes.iter().any(|node| node.pid.is_some());
    let row = |node: &&NodeView| {
        let mut row = vec![
            node.slot.to_string(),
            NodeStatus::of(node).to_string(),
            node.stage.word().to_owned(),
            node.attempt.to_string(),
        ];
        row.extend(has_pids.then(|| or_dash(&node.pid.map(|pid| pid.to_string()))));
        row.push(or_dash(&node.addresses()));
        row.extend(is_placed.then(|| node.location.as_deref().unwrap_or("-").to_owned()));
        if layout.wide {
            let since = style::length(view.at.since(node.since).get());
            row.extend([node.failures.to_string(), since, or_dash(&node.lease)]);
        }
        row.push(reason(view, node));
        row
    };
    let more = if layout.wide { " >FAILURES >SINCE LEASE" } else { "" };
    let location = if is_placed { " LOCATION" } else { "" };
    let pid = if has_pids { " >PID" } else { "" };
    let heading = format!("NODE STATUS STAGE >ATTEMPT{pid} ENDPOINT{location}{more} REASON");
    print::forget_quotes();
    let mut lines = table(&heading, nodes.iter().map(row)).into_iter();
    print::line("");
    lines.next().into_iter().for_each(print::line);
    for (node, line) in nodes.iter().zip(lines) {
        print::message(line);
        if let Some(surge) = &node.second {
            print::message(format!("  {}", second(surge)));
        }
    }
}

fn reason(view: &RunView, node: &NodeView) -> String {
    let left = |at: Timestamp| style::length(at.since(view.at).get());
    let reason = node_status::failure(node, left).unwrap_or_else(|| {
        // A machine that boots is only asked again by then.
        let due = node.due.filter(|_| node.stage != StageName::LeaseCreated);
        let wait = due.map(|at| format!(" ({} left)", left(at)));
        format!("{}{}", node.bare_reason(), wait.unwrap_or_default())
    });

    // Without a driver no event reports the exit, so the row also quotes the last output.
    match &node.last_error {
        Some(error) if node.unsupervised && node.exit.is_some() && node.hold.is_none() => {
            format!("{reason} ({error})")
        }
        Some(_) | None => reason,
    }
}

/// Describes the next retry of a held node, or the time for which it keeps its machine.
pub fn retry_line(view: &RunView, subject: &str) -> Option<String> {
    let mut held = view.nodes.iter().filter(|node| node.hold.is_some());
    let node = held.find(|node| node.slot.to_string() == subject)?;
    let left = style::length(node.due?.since(view.at).get());
    if NodeStatus::keeps_machine(node) {
        return Some(format!(
            "{subject} keeps its machine for {left}, for `exec` and the next run; a release rents another"
        ));
    }
    let is_looping = node.blocked_by == Some(HoldCode::CrashLoop);
    is_looping.then(|| {
        format!("{subject} is retried in {left} if a driver is running; release it to retry now")
    })
}

/// The ways out of a hold. `command` has the whole hash, which only programs need.
pub(crate) fn hold_advice(
    context: &Context,
    view: &RunView,
    hold: &HoldView,
    command: &str,
) -> Vec<String> {
    // Ending its hold would run the migration of the failed release under the old code.
    if failed_migrations(view).any(|job| Some(job) == hold.group().as_ref()) {
        return fix_and_deploy(context);
    }
    let may_be_code = [HoldCode::CrashLoop, HoldCode::Refused].contains(&hold.code);
    let fix = may_be_code.then(|| {
        format!(
            "to deploy a fix of the file or the code, which also retries: {}",
            context.command("up")
        )
    });
    let short = |word: &str| {
        word.parse::<PlanHash>().map_or_else(|_other| word.to_owned(), |hash| hash.short())
    };
    let words: Vec<_> = command.split(' ').map(short).collect();
    fix.into_iter().chain([format!("next: {}", words.join(" "))]).collect()
}

/// The advice after a deploy that was rolled back.
pub(crate) fn fix_and_deploy(context: &Context) -> Vec<String> {
    vec!["fix the cause, then deploy again".to_owned(), format!("next: {}", context.command("up"))]
}

/// Describes a slot's surge attempt.
fn second(second: &SurgeView) -> String {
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

/// Describes the migration that keeps `group` on another provider than the file's.
fn migration(context: &Context, group: &GroupId, path: &str) -> Option<String> {
    let live = context.config.applied()?;
    let from = live.migrations_under(&context.loaded.shape).remove(group)?.overridden?;
    let to = &live.group(group)?.spec.provider;
    (from != *to).then(|| {
        format!("{group}: moved to provider {to} by `migrate`; {path} still has provider {from}")
    })
}

/// The groups that were rolled back, and then the advice for all of them.
fn rollback_lines(context: &Context, view: &RunView) -> Vec<String> {
    let rolled_back = view.outstanding.iter().filter(|one| one.is_rollback());
    let mut lines: Vec<_> = rolled_back.map(OutstandingView::line).collect();

    // The hold of a failed migration comes with the same advice.
    if !lines.is_empty() && failed_migrations(view).next().is_none() {
        let up = context.command("up");
        lines.push(format!("Fix or revert the file, code or image, then run `{up}`"));
    }
    lines
}

/// The lines below the tables: updates, drift, holds and differences from the file.
fn remarks(context: &Context, view: &RunView) -> Vec<String> {
    let updates = view.groups.iter().filter_map(|group| Some((group, group.update.as_ref()?)));
    let mut lines: Vec<String> = updates.map(|(group, it)| update(view, group, it)).collect();
    // Without a driver nothing is observed, which the header already says.
    let supervised = view.state != RunState::Unattended;
    let is_reported = |drift: &&DriftView| {
        let held = view.holds.iter().any(|hold| hold.subject == drift.subject);
        // The lines about unreachable hosts say the same.
        let provider = view.providers.iter().find(|it| it.name.as_str() == drift.subject);
        let is_explained = drift.kind == DriftKind::PartlyObserved
            && provider.is_some_and(|provider| !provider.unreachable_hosts.is_empty());
        drift.needs_a_person()
            && !held
            && !is_explained
            && (supervised || drift.kind != DriftKind::Unobserved)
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
    let hosts = view.providers.iter().flat_map(|provider| &provider.unreachable_hosts);
    lines.extend(hosts.map(ToString::to_string));
    lines.extend(gated(view));
    lines.extend(rollback_lines(context, view));
    for hold in &view.holds {
        lines.push(format!("hold {}: {}: {}", hold.subject, hold.code.as_str(), hold.text));
        lines.extend(retry_line(view, &hold.subject));
        if hold.code == HoldCode::Unrecognised {
            lines.push("`journal verify` finds damage, and `journal repair` fixes it".to_owned());
        }
        lines.extend(hold_advice(context, view, hold, &hold.way_out));
    }
    if let Some(file) = &view.file {
        // A server has only a copy of the file.
        let typed = remote_command::current()
            .map(|remote_command| remote_command.typed.file.display().to_string());
        let path = &typed.unwrap_or_else(|| context.hints.file_name(&file.path));
        let expired = view.outstanding.iter().filter(|one| one.is_expiry());
        let is_expired = |group: &str| expired.clone().any(|one| one.subject == group);
        for (group, in_file, live) in file.differs.iter().filter(|it| !is_expired(it.0.as_str())) {
            lines.push(format!("{group}: count {in_file} in {path}, {live} live"));
        }
        for (group, in_file, live) in &file.off_differs {
            lines.push(format!("{group}: {in_file} stopped in {path}, {live} stopped live"));
        }
        for (group, declared, live) in &file.revised {
            let revision = || format!("{group}: revision {declared} in {path}, {live} live");
            lines.push(migration(context, group, path).unwrap_or_else(revision));
        }
        if let Some(problem) = &file.problem {
            lines.push(format!("{path}: {problem}"));
        }
    }
    lines
}
