//! The optional features of a run. Each one in use has lines in `status`, and a few words in the
//! console.

use checkpoint::etcd::Denials;
use driver_protocol::{
    BundleView, Drivers, MaintenanceView, Member, RestartBudgetView, TraceExportView,
    history::Preparation,
    resource::TrafficView,
    status::{Features, ProviderTestView, ScheduleView},
};
use reconciler_core::{
    image::ImageLease,
    leadership::Obstacle,
    problem::{Problem, ProblemKind},
    reconcile::ErrorComparison,
    supply::ImageVerdict,
};
use tui_model::model::external::Brief;
use tui_text::{quotes, report};

use super::{escape, style};

/// The most bundles that are named.
const BUNDLES_SHOWN: usize = 3;
/// The most runs of a schedule that are listed. As many have their logs.
const RUNS_SHOWN: usize = 3;

/// The state of one feature.
struct Entry {
    lines: Vec<String>,
    brief: Brief,
}

impl Entry {
    fn new(lines: impl IntoIterator<Item = String>, text: String, is_problem: bool) -> Self {
        Self { lines: lines.into_iter().collect(), brief: Brief { text, is_problem } }
    }
}

/// The lines of `status`.
pub fn lines(features: &Features) -> impl Iterator<Item = String> + use<> {
    let mut lines: Vec<_> = features.schedules.iter().flat_map(schedule).collect();
    lines.extend(super::job_text::lines(&features.jobs));
    lines.extend(release_lines(features));
    lines.extend(features.traffic.iter().filter_map(traffic_line));
    lines.extend(features.update_errors.iter().map(errors_line));
    // The run's view has the unreachable hosts too, with the time.
    let problems =
        features.problems.iter().filter(|problem| problem.kind != ProblemKind::HostUnreachable);
    lines.extend(problems.map(problem_line));
    lines.into_iter().chain(entries(features).flat_map(|entry| entry.lines))
}

fn traffic_line(traffic: &TrafficView) -> Option<String> {
    // Without a node and without errors, they are redirects and requests for a password.
    if traffic.requests == 0 || (traffic.revision.is_none() && traffic.errors == 0) {
        return None;
    }
    Some(format!(
        "{}traffic of {}, {}: {}",
        if traffic.is_failing() { "warning: " } else { "" },
        traffic.service,
        report::answered_by(traffic),
        report::traffic_figures(traffic)
    ))
}

pub fn problem_line(problem: &Problem) -> String {
    format!("problem: {}", escape::line(&problem.to_string()))
}

pub fn errors_line(errors: &ErrorComparison) -> String {
    let group = &errors.group;
    let mut parts = vec![errors.to_string()];
    let paths: Vec<_> = errors.failing_paths.iter().map(|(path, _)| path.as_str()).collect();
    if !paths.is_empty() {
        parts.push(format!("failing paths: {}", escape::line(&paths.join(", "))));
    }
    if let Some(until) = errors.rolls_back_until {
        parts.push(format!(
            "a running driver rolls it back if it fails visitors before {}",
            style::time(until)
        ));
    }
    let prefix = if errors.gave_up.is_some() { "warning: " } else { "" };
    format!("{prefix}update of {group}: {}", parts.join("; "))
}

fn release_lines(features: &Features) -> Vec<String> {
    let mut lines = Vec::from_iter(features.deploying.as_ref().map(ToString::to_string));
    if !features.after_success.is_empty() {
        lines.push(format!(
            "not changed until the new nodes have succeeded: {}",
            features.after_success.join(", ")
        ));
    }
    for job in &features.undone_migrations {
        lines.push(format!(
            "warning: a restore has undone the migration `{job}`; `up` runs it again"
        ));
    }
    if let Some(release) = &features.abandoned_release {
        let end = match &release.preparation {
            Some(Preparation::Failed { error }) => {
                format!("failed before any node was changed: {error}")
            }
            Some(Preparation::Running | Preparation::Cancelled) | None => {
                "was cancelled before any node was changed".to_owned()
            }
        };
        lines.push(format!("release {} {end}", release.number));
    }
    for host in &features.outdated_gateways {
        lines.push(format!("gateway on {host}: still serves, but cannot be updated"));
    }
    if let Some(bytes) = features.left_behind_bytes {
        let size = executor_util::disk::byte_size(bytes);
        lines.push(format!(
            "old releases: nodes left {size} of files in them; `down --volumes` deletes those"
        ));
    }
    for files in &features.missing_files {
        lines.push(format!(
            "old containers of {}: {files}; see {} on their machine",
            files.slot,
            files.directory.escape_debug()
        ));
    }
    lines
}

/// The features that the console has no table for.
pub fn briefs(features: &Features) -> Vec<Brief> {
    entries(features).map(|entry| entry.brief).collect()
}

fn provider_tests(tests: &[ProviderTestView]) -> Option<Entry> {
    let brief = format!("test of {}", tests.first()?.provider);
    let is_problem = tests.iter().any(|test| test.problem.is_some());
    Some(Entry::new(tests.iter().map(provider_test_line), brief, is_problem))
}

pub fn provider_test_line(test: &ProviderTestView) -> String {
    let subject =
        format!("doctor's test of {} from {}", test.provider, style::time(test.started_at));
    let Some(problem) = &test.problem else {
        return format!(
            "{subject} may have nodes; if it was interrupted, a driver or `down` destroys them"
        );
    };
    format!(
        "{subject}: cannot destroy its nodes ({}); a driver or `down` tries again. \
         If you have removed them yourself, run `levelhead journal forget {}`",
        escape::line(problem),
        test.document
    )
}

fn entries(features: &Features) -> impl Iterator<Item = Entry> + use<> {
    let retention = features.limits.retention.map(|limits| {
        Entry::new([format!("retention: {limits}")], "retention set".to_owned(), false)
    });
    let entries = [
        provider_tests(&features.provider_tests),
        features.maintenance.as_ref().map(maintenance),
        features.limits.restart_budget.as_ref().map(restart_budget),
        supply(&features.supply, features.is_supply_unchecked),
        image_leases(&features.image_leases),
        features.traces.as_ref().map(traces),
        bundles(&features.support_bundles),
        retention,
    ];
    entries.into_iter().flatten()
}

fn schedule(view: &ScheduleView) -> Vec<String> {
    let next = view.next.as_ref().map(|at| format!(", next run {at}")).unwrap_or_default();
    let head = format!("schedule: {}: {}{next}", view.of, view.schedule);
    let runs = view.runs.iter().take(RUNS_SHOWN).map(|run| {
        let at = run.started_at.map(|at| format!("{}  ", style::time(at))).unwrap_or_default();
        let skipped = (run.skipped > 0)
            .then(|| format!(" ({} skipped)", counted(run.skipped as usize, "firing")));
        format!(
            "  {at}{}{}",
            escape::line(&quotes::brief(&run.summary())),
            skipped.unwrap_or_default()
        )
    });
    [head].into_iter().chain(runs).chain(backup_lines(view)).collect()
}

fn backup_lines(view: &ScheduleView) -> Vec<String> {
    let mut lines = Vec::new();
    for slot in &view.stopped {
        lines.push(format!("  {slot} is stopped for this backup; a driver starts it again"));
    }
    let Some(newest) = &view.newest_backup else { return lines };
    lines.push(format!(
        "  newest backup: {}  {}",
        style::time(newest.at),
        escape::line(&newest.archive)
    ));
    if newest.is_beside_volume {
        lines.push("  warning: it is on the same machine as the volume; set `backup.host`, or copy it with `after`".to_owned());
    }
    lines
}

fn maintenance(view: &MaintenanceView) -> Entry {
    let lines = std::iter::once(&view.summary).chain(view.deferred.iter().map(|it| &it.summary));
    let waits = view.deferred.as_ref().is_some_and(|it| !it.cancelled);
    let brief = match (waits, view.open) {
        (true, _) => "change deferred",
        (false, true) => "maintenance open",
        (false, false) => "maintenance closed",
    };
    Entry::new(lines.map(|line| format!("maintenance: {line}")), brief.to_owned(), waits)
}

fn restart_budget(budget: &RestartBudgetView) -> Entry {
    let until = budget.blocked_until.map(|at| format!("; no restart until {}", style::time(at)));
    let line = format!("restart budget: {budget}{}", until.as_deref().unwrap_or_default());
    Entry::new([line], format!("restarts {}/{}", budget.spent, budget.attempts), until.is_some())
}

fn supply(verdicts: &[ImageVerdict], is_unchecked: bool) -> Option<Entry> {
    if is_unchecked {
        let line = "supply: no verdicts without a driver; `supply verify` checks the images now";
        return Some(Entry::new([line.to_owned()], "supply unchecked".to_owned(), false));
    }
    let (all, allowed) = (verdicts.len(), verdicts.iter().filter(|it| it.is_allowed()).count());
    let line = format!("supply: {allowed} of {all} images passed the driver's last check");
    (all > 0).then(|| Entry::new([line], format!("supply {allowed}/{all} passed"), allowed < all))
}

fn image_leases(leases: &[ImageLease]) -> Option<Entry> {
    let lines = leases.iter().filter_map(ImageLease::remark).map(|line| format!("image: {line}"));
    let brief = format!("{} kept", counted(leases.len(), "image"));
    (!leases.is_empty()).then(|| Entry::new(lines, brief, false))
}

fn traces(view: &TraceExportView) -> Entry {
    let counts = view.collector.as_ref().map_or_else(
        || "not exported".to_owned(),
        |to| format!("{} spans exported to {to}, {} dropped", view.exported, view.dropped),
    );
    let problem = view.problem.as_ref().map(|it| format!("; {it}"));
    let line = format!("traces: {counts}{}", problem.as_deref().unwrap_or_default());
    let brief = if problem.is_some() { "traces failing" } else { "traces on" };
    Entry::new([line], brief.to_owned(), problem.is_some())
}

fn bundles(all: &[BundleView]) -> Option<Entry> {
    let line =
        |it: &BundleView| format!("support bundle: {}, made {}", it.path, style::time(it.created));
    let older = all.len().saturating_sub(BUNDLES_SHOWN);
    let more = (older > 0).then(|| format!("support bundle: {older} more; --json lists all"));
    let lines = all.iter().rev().take(BUNDLES_SHOWN).map(line).chain(more);
    (!all.is_empty()).then(|| Entry::new(lines, counted(all.len(), "bundle"), false))
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// A warning for each call that etcd denies, with the remedy.
pub fn denial_lines(denials: Denials) -> Vec<String> {
    let compaction = denials.compaction.then_some(
        "etcd lets only its root role compact, so its history grows until it is full; start etcd \
         with --auto-compaction-retention=1h and set `store.compact = false`",
    );
    let status = denials.status.then_some(if denials.metrics {
        "etcd gives this user neither its status nor its metrics, so a lack of space or a restore \
         may go unnoticed; upgrade etcd to 3.5.32 or 3.6.12, or let drivers reach its /metrics"
    } else {
        "etcd gives its status only to its root role, so drivers read its /metrics instead; keep \
         those reachable, or upgrade etcd to 3.5.32 or 3.6.12"
    });
    compaction.into_iter().chain(status).map(|text| format!("warning: {text}")).collect()
}

/// One line for each driver.
pub fn driver_lines(drivers: &Drivers) -> Vec<String> {
    let leader = drivers.leader.as_ref().map_or("leader: none".to_owned(), |member| {
        let remark = obstacles(member).map(|list| format!("; it {list}"));
        driver_line("leader", member, &remark.unwrap_or_default())
    });
    let none = drivers.standbys.is_empty().then(|| "standby: none".to_owned());
    [leader].into_iter().chain(drivers.standbys.iter().map(standby_line)).chain(none).collect()
}

/// A standby, and whether it could take over.
pub fn standby_line(member: &Member) -> String {
    let all = || member.readiness.iter().flat_map(|readiness| &readiness.obstacles);
    let remark = match obstacles(member) {
        Some(list) if all().any(Obstacle::is_total) => format!("; cannot take over: it {list}"),
        Some(list) if all().any(Obstacle::is_missing_file) => format!("; is not ready: it {list}"),
        Some(list) => format!("; can take over in part: it {list}"),
        None if member.readiness.is_some() => "; can take over".to_owned(),
        None => "; not checked".to_owned(),
    };
    driver_line("standby", member, &remark)
}

fn driver_line(role: &str, member: &Member, remark: &str) -> String {
    let address = member.address.as_ref().map(|it| format!(" at {it}")).unwrap_or_default();
    let (pid, since) = (member.pid, style::time(member.since));
    let text = format!("{role}: {} pid {pid}{address}, started {since}{remark}", member.host);
    String::from(escape::line(&text))
}

/// The first obstacles of a driver, if it has reported any.
fn obstacles(member: &Member) -> Option<String> {
    const SHOWN: usize = 3;
    let all = &member.readiness.as_ref()?.obstacles;
    let more = (all.len() > SHOWN).then(|| format!("has {} more problems", all.len() - SHOWN));
    let shown: Vec<_> = all.iter().take(SHOWN).map(ToString::to_string).chain(more).collect();
    (!shown.is_empty()).then(|| shown.join(", and "))
}
