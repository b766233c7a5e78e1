//! Waits for an accepted change to finish.

use std::{sync::Arc, time::Duration};

use driver_controller::{StartMode, clock::millis};
use driver_protocol::{
    Edit, OutstandingKind, OutstandingView, Plan, ResourceView, RunState, RunView, WaitsForView,
};
use reconciler_core::id::{Generation, GroupId};
use tokio::time::Instant;
use tui_session::{
    args::flags::ApplyFlags,
    attach::Session,
    context::Context,
    driver_gone::{self, DriverError},
    output::{
        exit::{Exit, Failure, Outcome},
        features, print,
        progress::Progress,
        style,
    },
    signals::{StopSignals, exit_of},
};

pub use super::summary::problem_lines;
use super::{deploy::Deploy, domain_checks, kills::Kills, request::ChangeRequest, summary};

/// Bounds of the poll interval. The interval is about ten times the driver's cost of building a
/// view, so small changes finish promptly and large fleets are not polled constantly.
const POLL_INTERVAL_RANGE: (Duration, Duration) =
    (Duration::from_millis(10), Duration::from_millis(100));
const POLL_INTERVAL_PER_NODE: Duration = Duration::from_micros(80);
/// The longest wait for a pass before progress is shown again. A node that hangs causes no pass.
const REFRESH: Duration = Duration::from_secs(1);

/// After this time, a command that still waits prints its deadline and that Ctrl-C is safe.
const LONG_WAIT: Duration = Duration::from_secs(45);

/// The longest wait for certificates. A driver goes on ordering them.
const DOMAINS_WAIT: Duration = Duration::from_mins(3);

/// The end of a wait.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    /// The generation that the change has made.
    pub(super) generation: Generation,
    /// Without it, every group counts as one that the change relies on.
    pub(super) plan: Option<&'a Plan>,
}

/// Shows progress until the run converges, is held, or the deadline passes.
pub(super) async fn run(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    Goal { mut generation, plan }: Goal<'_>,
    stops: &mut StopSignals,
    mut kills: Kills,
    mut deploy: Option<Deploy>,
) -> Outcome {
    let ChangeRequest { context, flags, deadline, .. } = request;
    let (mut rolled_back, mut seen, mut problems) = (false, None, Vec::new());
    let mut progress = Progress::new(&context.hints);
    if let Some(deploy) = &deploy {
        progress.ignore_failures_of(&deploy.migrations);
    }
    let mut reassure_at = (!request.is_step).then(|| Instant::now() + LONG_WAIT);
    let mut awaits_ports = domain_checks::has_login(edit, &context.loaded.shape);
    loop {
        let view = tokio::select! {
            view = session.link.run_view(seen) => view,
            () = tokio::time::sleep(REFRESH), if seen.is_some() => {
                seen = None;
                continue;
            }
            failure = session.own.failed() => return Err(failure),
            reason = stops.requested() => {
                let when = if session.is_own() { "whenever a driver is running" } else { "in the driver" };
                print::note(format!("interrupted; the change was accepted, and continues {when}"));
                return Ok(exit_of(reason));
            }
            () = tokio::time::sleep_until(deadline.until()) => {
                return Err(Failure { details: problems, ..deadline.over("not converged") });
            }
        };
        let view = match view {
            Ok(view) => view,
            Err(error) => {
                reconnect(context, session, flags, error).await?;
                continue;
            }
        };
        kills.show(context, &view);
        if !request.is_step {
            progress.show(&view);
        }
        if let Some(deploy) = &mut deploy {
            Box::pin(deploy.show_trouble(&session.link, &view)).await;
        }
        if reassure_at.take_if(|at| *at <= Instant::now()).is_some() {
            print::note(still_waiting(context, deadline.until()));
        }
        problems = timeout_details(context, &view);
        let latest = view.requested.unwrap_or(view.generation);
        if request.is_step && latest >= generation && has_switched(&view, edit) {
            return Ok(Exit::Done);
        }
        if latest > generation && is_rolled_back(&view) {
            note_takeover(&view);
            (generation, rolled_back) = (latest, true);
        }
        if latest > generation {
            let successor = match &deploy {
                Some(deploy) => deploy.successor(&session.link).await,
                None => None,
            };
            return Err(superseded(&view, successor));
        }
        let is_only_unlisted = plan.is_some_and(|plan| waits_only_for_others(&view, edit, plan));
        let state = if is_only_unlisted { RunState::Converged } else { view.state };
        match state {
            RunState::Converged if request.is_step && !rolled_back => return Ok(Exit::Done),
            RunState::Converged if awaits_ports => {
                domain_checks::await_exposed(&session.link).await;
                (awaits_ports, seen) = (false, None);
            }
            RunState::Converged | RunState::Held => {
                let view = if is_only_unlisted { without_unlisted(view) } else { view };
                let view = if rolled_back { as_held(view) } else { view };
                if let Some(deploy) = &mut deploy {
                    Box::pin(deploy.finish_output(&session.link)).await;
                    progress.show(&view);
                }
                drop(progress);
                let concluding =
                    conclude(request, session, edit, plan, &view, stops, deploy.as_ref());
                return Box::pin(concluding).await.map(|exit| kills.judge(exit));
            }
            // A pending inspection can leave the run held without another pass, so do not wait for
            // one.
            RunState::Converging if is_blocked(&view) => seen = None,
            // Nor does a probe that passes again cause one.
            RunState::Converging if view.outstanding.iter().any(OutstandingView::is_recheck) => {
                seen = None;
            }
            RunState::Converging | RunState::Unattended => seen = Some(view.pass),
        }
        tokio::time::sleep(poll_interval(view.nodes.len())).await;
    }
}

/// Prints the results of a run that has converged or is held.
async fn conclude(
    ChangeRequest { context, deadline, .. }: &ChangeRequest<'_>,
    session: &Session,
    edit: &Edit,
    plan: Option<&Plan>,
    view: &RunView,
    stops: &mut StopSignals,
    deploy: Option<&Deploy>,
) -> Outcome {
    let resources = tokio::select! {
        resources = final_resources(session, edit, view.state, deadline.until()) => resources,
        reason = stops.requested() => return Ok(exit_of(reason)),
    };
    let has_services = resources.iter().any(|resource| resource.spec.as_service().is_some());
    if has_services && view.state == RunState::Converged {
        super::gateways::check(&session.link, edit).await?;
        let shape = if let Edit::File { shape, .. } = edit { shape } else { &context.loaded.shape };
        let checks = async {
            let served = domain_checks::after(&session.link, edit, shape).await;
            // Many programs make their database for the first visitor, so this comes second.
            if let Some(deploy) = deploy {
                deploy.show_written_files(&session.link, shape).await;
            }
            served
        };
        tokio::select! {
            checked = Box::pin(checks) => checked?,
            reason = stops.requested() => return Ok(exit_of(reason)),
        }
    }
    if has_services {
        super::gateways::show_errors(context, &session.link, edit, is_rolled_back(view)).await;
    }
    if matches!(edit, Edit::File { .. }) && view.state == RunState::Converged {
        check_release(&session.link, &[]).await?;
    }
    if *edit == Edit::Down && view.state == RunState::Converged {
        check_provider_tests(context, session).await?;
    }
    show_jobs(context, &session.link, view).await;
    let resources = context.hints.resources(resources);
    summary::show(context, session, edit, plan, view, &resources, deploy).await
}

/// Fails if the release that serves is failing in one of `groups`. Without any, every group counts.
pub async fn check_release(
    link: &driver_client::DriverClient,
    groups: &[GroupId],
) -> Result<(), Failure> {
    // The run has converged even if the driver exits before it answers.
    let problems = link.query(driver_protocol::query::Features).await.unwrap_or_default().problems;
    let details: Vec<_> = problems
        .iter()
        .filter(|problem| problem.failing_revision.is_some())
        .filter(|problem| groups.is_empty() || problem.group.iter().any(|own| groups.contains(own)))
        .map(features::problem_line)
        .collect();
    if details.is_empty() {
        return Ok(());
    }

    let failure = Failure::new(Exit::Partial, "the nodes are ready, but their release is failing");
    Err(Failure { details, ..failure.hint("levelhead status") })
}

/// Fails if machines that `doctor` rented may still be billed.
async fn check_provider_tests(context: &Context, session: &Session) -> Result<(), Failure> {
    if context.remote.is_none() {
        let options = context.options(driver_controller::StartMode::Waiting, Duration::ZERO);
        let destroyed = Box::pin(driver_doctor::destroy_abandoned(&options)).await;
        destroyed.map_err(|refusal| Failure { exit: Exit::Partial, ..refusal.into() })?;
    }
    // The change has finished even if the driver exits before it answers.
    let open = session.link.query(driver_protocol::query::Features).await.unwrap_or_default();
    if open.provider_tests.is_empty() {
        return Ok(());
    }
    for test in &open.provider_tests {
        print::note(context.hints.text(&features::provider_test_line(test)));
    }
    let text = "the run's nodes are gone, but those of a provider test may be left";
    Err(Failure::new(Exit::Partial, text).hint("levelhead down"))
}

fn still_waiting(context: &Context, until: Instant) -> String {
    let left = style::length(millis(until.saturating_duration_since(Instant::now())).get());
    let status = context.command("status");
    format!("waiting for up to {left} more; Ctrl-C undoes nothing, and `{status}` gives reasons")
}

/// The resources for the summary. After a file has converged, it waits until each domain is served or
/// has a problem.
async fn final_resources(
    session: &Session,
    edit: &Edit,
    state: RunState,
    deadline: Instant,
) -> Vec<ResourceView> {
    // The change has finished even if the driver exits before it answers.
    let mut resources = session.link.resources().await.unwrap_or_default();
    let has_services = resources.iter().any(|it| it.spec.as_service().is_some());
    let (began, mut has_said) = (Instant::now(), false);
    let until =
        if state == RunState::Converged { deadline.min(began + DOMAINS_WAIT) } else { began };
    while has_services
        && matches!(edit, Edit::File { .. })
        && let Ok(status) = session.link.query(driver_protocol::query::Status).await
    {
        resources = status.resources;
        let pending = resources
            .iter()
            .flat_map(|it| &it.domains)
            .find(|domain| domain.pending || domain.renewing);
        let Some(pending) = pending.filter(|_| Instant::now() < until) else { break };
        if began.elapsed() > REFRESH && !std::mem::replace(&mut has_said, true) {
            print::note(format!("waiting for {}", pending.url));
        }
        tokio::time::sleep(POLL_INTERVAL_RANGE.1).await;
    }
    resources
}

/// Says where the results of jobs are, and what their machines still cost.
pub async fn show_jobs(context: &Context, link: &driver_client::DriverClient, view: &RunView) {
    let has_jobs = view.groups.iter().any(|group| group.completed.is_some());
    if has_jobs && let Ok(features) = link.query(driver_protocol::query::Features).await {
        for line in tui_session::output::job_text::lines(&features.jobs) {
            print::note(context.hints.text(&line));
        }
        warn_of_deleted_results(context, &features.jobs);
    }
}

/// Says who replaced the change with a rollback or an expiry.
fn note_takeover(view: &RunView) {
    let is_expiry = view.outstanding.iter().any(OutstandingView::is_expiry);
    // The summary quotes the failure, which may be a whole traceback.
    let is_explained = view.outstanding.iter().any(OutstandingView::is_rollback);
    let who = view.changed_who.as_deref().filter(|_| !is_explained).unwrap_or("the driver");
    print::note(format!("{} started by {who}", if is_expiry { "teardown" } else { "rollback" }));
}

fn timeout_details(context: &Context, view: &RunView) -> Vec<String> {
    let manual_drift = view.drift.iter().filter(|drift| drift.needs_a_person());
    let drift_lines = manual_drift.map(|drift| format!("drift: {}", drift.line()));
    problem_lines(context, view).into_iter().chain(drift_lines).collect()
}

fn poll_interval(nodes: usize) -> Duration {
    let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
    POLL_INTERVAL_PER_NODE.saturating_mul(nodes).clamp(POLL_INTERVAL_RANGE.0, POLL_INTERVAL_RANGE.1)
}

/// Reconnects after the driver has exited. The confirmed change is safe in the journal.
///
/// If no other driver has taken the lock, starts an embedded one, since the change would otherwise
/// never finish.
pub(super) async fn reconnect(
    context: &Context,
    session: &mut Session,
    flags: &ApplyFlags,
    error: impl DriverError + Into<Failure>,
) -> Result<(), Failure> {
    if session.is_own() || !driver_gone::is_gone(&error) {
        return Err(error.into());
    }
    let opened = Session::open(context, StartMode::Driving, flags.pace).await;
    *session = opened.map_err(|failure| {
        // A refusal would say that nothing was changed.
        if failure.exit == Exit::Refused { lost_driver() } else { failure }
    })?;
    if session.is_own() {
        print::note("the driver has exited; continuing with a temporary one");
    }
    Ok(())
}

/// `successor` names the newer release, if the other change has made one.
fn superseded(view: &RunView, successor: Option<String>) -> Failure {
    let who = view.changed_who.as_deref().unwrap_or("somebody else");
    let successor = successor.unwrap_or_else(|| format!("a change by {who}"));
    let text = format!("this change was superseded by {successor}");
    Failure::new(Exit::NotConverged, text).hint("levelhead status")
}

fn lost_driver() -> Failure {
    let text = "the change was accepted, but its driver has stopped, and this command cannot \
                follow another one";
    Failure::new(Exit::Unavailable, text).hint("levelhead status")
}

/// True once the nodes that `edit` names are stopped or ready. The rest of the run must not keep a
/// database stopped, least of all an update that waits for it.
fn has_switched(view: &RunView, edit: &Edit) -> bool {
    let (Edit::Stop { subjects } | Edit::Start { subjects }) = edit else { return false };
    let stops = matches!(edit, Edit::Stop { .. });
    !subjects.is_empty()
        && subjects.iter().all(|name| {
            view.nodes.iter().find(|node| node.slot.to_string() == *name).is_some_and(|node| {
                node.off == stops
                    && node.pending.is_none()
                    && node.second.is_none()
                    && crate::status_text::is_healthy(node)
            })
        })
}

/// True if all that is left are groups that `plan` neither changes nor relies on, and whose provider
/// cannot be listed or whose probes cannot run. A file declares every group, so it relies on all of them.
fn waits_only_for_others(view: &RunView, edit: &Edit, plan: &Plan) -> bool {
    let is_unlisted_other = |item: &OutstandingView| {
        let mut groups = view.groups.iter().map(|group| &group.group);
        item.kind == OutstandingKind::Unobserved
            && groups.any(|name| name.as_str() == item.subject && !plan.covers_group(name))
    };
    view.state == RunState::Converging
        && !matches!(edit, Edit::File { .. } | Edit::None)
        && !plan.empty
        && !view.outstanding.is_empty()
        && view.outstanding.iter().all(is_unlisted_other)
}

/// The run as seen by a command that does not wait for those groups. Warns about each.
fn without_unlisted(view: Arc<RunView>) -> Arc<RunView> {
    let mut view = Arc::unwrap_or_clone(view);
    for OutstandingView { subject, why, .. } in view.outstanding.drain(..) {
        print::note(format!("warning: the state of {subject} is unknown: {why}"));
    }
    Arc::new(RunView { state: RunState::Converged, ..view })
}

/// True if all outstanding work waits for other nodes or for an operator.
fn is_blocked(view: &RunView) -> bool {
    view.outstanding.iter().all(|one| one.waits_for != WaitsForView::Itself)
}

/// True if the driver made the last change, to roll back a failed update or for an expiry.
pub(super) fn is_rolled_back(view: &RunView) -> bool {
    view.changed_by.as_deref() == Some("driver")
}

/// The run as seen by a command whose change the driver rolled back: it has not converged.
fn as_held(view: Arc<RunView>) -> Arc<RunView> {
    if view.outstanding.iter().any(|one| one.is_rollback() || one.is_expiry()) {
        return view;
    }
    let mut view = Arc::unwrap_or_clone(view);
    let why = format!("changed by {}", view.changed_who.as_deref().unwrap_or("the driver"));
    let changed = OutstandingView::for_operator(view.run.to_string(), OutstandingKind::Other, why);
    view.outstanding.push(changed);
    Arc::new(RunView { state: RunState::Held, ..view })
}

/// A completed job does not run again by itself, even if its results are gone.
fn warn_of_deleted_results(context: &Context, jobs: &[driver_protocol::status::JobView]) {
    if context.remote.is_some() {
        return;
    }
    for job in jobs.iter().filter(|job| job.fetched.is_some_and(|fetched| fetched.files > 0)) {
        if let Some(folder) = &job.outputs
            && !folder.starts_with('~')
            && !context.base_dir().join(folder).exists()
        {
            let again = context.command(&format!("restart {}", job.slot));
            print::note(format!(
                "warning: {folder} was moved or deleted since; `{again}` repeats the work"
            ));
        }
    }
}
