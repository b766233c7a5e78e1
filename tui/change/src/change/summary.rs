//! Prints the result of a change that has converged or is held.

use driver_protocol::{
    DriftView, Edit, FileProblemKind, GroupView, OutstandingKind, OutstandingView, Plan,
    ResourceView, RunState, RunView, UpdateView,
    status::{Features, Status},
};
use reconciler_core::{drift::DriftKind, id::GroupId, resource::ResourceStatus};
use tui_session::{
    attach::Session,
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print, resource_text,
    },
};
use tui_text::{
    headline::{Condition, Headline, failed_migrations},
    quotes::brief,
};

use super::{deploy::Deploy, wait::is_rolled_back};
use crate::status_text::{fix_and_deploy, hold_advice, retry_line, warn_of_old_driver};

/// A hold or outstanding work.
struct Obstacle {
    cause: Vec<String>,
    /// Ends with the `next:` line, unless it is empty.
    advice: Vec<String>,
}

/// True if a stop, start or restart has finished and only a paused update remains.
fn is_done_in_pause(edit: &Edit, view: &RunView) -> bool {
    matches!(
        edit,
        Edit::Stop { .. } | Edit::Start { .. } | Edit::Restart { .. } | Edit::RollingRestart { .. }
    ) && view.state == RunState::Held
        && view.holds.is_empty()
        && view.outstanding.iter().all(|one| one.kind == OutstandingKind::UpdatePaused)
}

/// True if an edit that deploys nothing has finished, and only an earlier failed deploy remains.
fn is_done_after_failed_deploy(edit: &Edit, view: &RunView, is_empty: bool) -> bool {
    let deploys_nothing = matches!(
        edit,
        Edit::Counts { .. }
            | Edit::Stop { .. }
            | Edit::Start { .. }
            | Edit::Restart { .. }
            | Edit::Remove { .. }
            | Edit::Hosts { .. }
            | Edit::MoveVolume(_)
            | Edit::Orphans { .. }
            | Edit::ClearExpiry { .. }
    );

    // A rollback that came after the edit may have undone it.
    let is_earlier = is_empty || !is_rolled_back(view);

    let migrations: Vec<_> = failed_migrations(view).cloned().collect();
    let is_of_deploy = |one: &OutstandingView| {
        one.is_rollback() || one.group().is_some_and(|group| migrations.contains(&group))
    };
    deploys_nothing
        && is_earlier
        && view.outstanding.iter().any(OutstandingView::is_rollback)
        && view.outstanding.iter().all(is_of_deploy)
}

/// The reason that `edit` had nothing to do, given that its plan was empty. `None` for an edit that
/// declares a state, which is met, and for one that has effects outside its plan.
fn why_unchanged(context: &Context, edit: &Edit, view: &RunView) -> Option<String> {
    if let Edit::Stop { subjects } = edit {
        return Some(format!("already stopped: {}", subjects.join(", ")));
    }
    if let Edit::Migrate { group, to } = edit {
        return Some(format!("{group} is already on provider {to}"));
    }
    if let Edit::ClearExpiry { reset: false, .. } = edit {
        return Some("no limit has been reached".to_owned());
    }
    if *edit == Edit::None {
        return Some("nothing was changed".to_owned());
    }
    let Edit::Start { subjects } = edit else { return None };

    let is_named = |group: &&GroupView| subjects.iter().any(|name| name == group.group.as_str());
    let job = view.groups.iter().filter(is_named).find(|group| group.completed.is_some());
    let advice = job.map(|job| {
        format!("; to run the job again: {}", context.command(&format!("run {}", job.group)))
    });
    Some(format!("not stopped: {}{}", subjects.join(", "), advice.unwrap_or_default()))
}

/// The jobs on hold, if a rollback has finished and nothing else remains. It leaves jobs alone.
fn jobs_left_by_rollback<'a>(edit: &Edit, view: &'a RunView) -> Option<Vec<&'a str>> {
    let is_held_job = |subject: &str| {
        let node = view.nodes.iter().find(|it| it.hold.is_some() && it.slot.to_string() == subject);
        let group = node.and_then(|node| view.groups.iter().find(|it| it.group == node.slot.group));
        group.is_some_and(|group| group.completed.is_some())
    };
    let held: Vec<_> = view.holds.iter().map(|hold| hold.subject.as_str()).collect();
    let open = view.outstanding.iter().map(|one| one.subject.as_str());
    let is_done = matches!(edit, Edit::Restore { .. })
        && !held.is_empty()
        && held.iter().copied().chain(open).all(is_held_job);
    is_done.then_some(held)
}

fn warn_of_unused_file(context: &Context, edit: &Edit, view: &RunView) {
    let file = view
        .file
        .as_ref()
        .filter(|file| file.problem_kind == Some(FileProblemKind::ProvidersChanged));
    let problem = file.and_then(|file| file.problem.as_deref());
    if let (Some(problem), Edit::File { .. }) = (problem, edit) {
        print::note(
            context.hints.text(&format!("warning: the file is not fully in use: {problem}")),
        );
        print::note(
            "`up` renews only a driver on its own machine, and not a console or an earlier release",
        );
    }
}

/// A warning for each group whose nodes lack an edit of their provider's options, and for each cluster
/// that has not taken an edit. A plan may have scrolled away, and `apply --confirm` prints none.
fn unapplied_edits(context: &Context, view: &RunView) -> Vec<String> {
    let is_group = |subject: &str| view.groups.iter().any(|group| group.group.as_str() == subject);
    let is_provider = |subject: &str| view.providers.iter().any(|one| one.name.as_str() == subject);

    let mut lines = Vec::new();
    for DriftView { subject, kind, reason, found, .. } in &view.drift {
        if *kind == DriftKind::Revision && is_group(subject) {
            lines.push(context.hints.text(&format!("warning: {subject}: {reason}")));
        } else if *kind == DriftKind::Policy && is_provider(subject) {
            lines.push(context.hints.text(&format!("warning: {subject}: {reason}: {found}")));
        }
    }
    lines
}

pub(super) async fn show(
    context: &Context,
    session: &Session,
    edit: &Edit,
    plan: Option<&Plan>,
    view: &RunView,
    resources: &[ResourceView],
    deploy: Option<&Deploy>,
) -> Outcome {
    if context.global.json {
        print::json(&Status::new(context.hints.run_view(view.clone()), resources.to_vec()))?;
    } else {
        warn_of_old_driver(view);
    }

    let is_empty = plan.is_some_and(|plan| plan.empty);
    let left = jobs_left_by_rollback(edit, view);
    let is_after_failure = is_done_after_failed_deploy(edit, view, is_empty);
    let done = is_done_in_pause(edit, view) || is_after_failure || left.is_some();
    let held = view.state == RunState::Held && !done;

    let headline = Headline::of(view, &Features::default());
    print::note(match why_unchanged(context, edit, view) {
        Some(why) if is_empty && !held => format!("nothing to do; {why}"),
        _ if done => format!("done: {}", headline.counts),
        _ => headline.to_string(),
    });

    warn_of_unused_file(context, edit, view);
    let mut ending = Vec::new();
    if let Some(deploy) = deploy {
        ending = deploy.result(&session.link, view, held).await;
    }
    if matches!(edit, Edit::File { .. }) {
        ending.extend(unapplied_edits(context, view));
    }
    // A `down` that is held cannot know yet which volumes will be left. After a rollback the addresses
    // are as they were, and would push the cause off the screen.
    let is_news = !(held && (*edit == Edit::Down || headline.condition == Condition::RolledBack));
    let resources = if is_news { resources } else { &[] };
    ending.extend(resource_text::outcome(edit, resources));
    let has_kept = resources.iter().any(|it| it.status == ResourceStatus::Kept);
    if has_kept && matches!(edit, Edit::Down | Edit::File { .. }) {
        let words = if *edit == Edit::Down { "down --volumes" } else { "volume prune" };
        ending.push(format!("to delete the kept volumes: {}", context.command(words)));
    }
    if let Some(jobs) = left {
        print::note(format!(
            "on hold until you deploy a fix, because a rollback runs no job: {}",
            jobs.join(", ")
        ));
    } else if is_after_failure {
        let status = context.command("status");
        let causes = headline.causes.join("; ");
        print::note(format!("warning: still rolled back: {causes}; `{status}` has the cause"));
    } else {
        let obstacles = obstacles(context, view, deploy.map_or(&[], |deploy| &deploy.shown));
        obstacles.iter().flat_map(|obstacle| &obstacle.cause).for_each(print::note);
        ending.extend(next_step(context, edit, view, obstacles));
    }
    if deploy.is_some() {
        print::end_with(ending);
    } else {
        ending.iter().for_each(print::note);
    }
    Ok(if held { Exit::Partial } else { Exit::Done })
}

/// The advice for the first obstacle that has any, or else for a change that was rolled back.
fn next_step(
    context: &Context,
    edit: &Edit,
    view: &RunView,
    obstacles: Vec<Obstacle>,
) -> Vec<String> {
    let has_rollback = view.outstanding.iter().any(OutstandingView::is_rollback);
    if let Edit::RollingRestart { subjects: groups } = edit
        && has_rollback
    {
        let again = context.command(&format!("restart --rolling {}", groups.join(" ")));
        return vec![
            "fix the code and repeat the restart, or run `up` to stay on the old nodes".to_owned(),
            "if a secret has changed, the old nodes keep its earlier value; correct it, and run `up`".to_owned(),
            format!("next: {again}"),
        ];
    }
    if matches!(edit, Edit::Variables(_)) && is_rolled_back(view) {
        return vec!["the run keeps its earlier values; repeat the command with others".to_owned()];
    }
    let mut all = obstacles.into_iter().map(|obstacle| obstacle.advice);
    let Some(mut advice) = all.find(|advice| !advice.is_empty()) else {
        return if has_rollback { fix_and_deploy(context) } else { Vec::new() };
    };
    if all.any(|other| !other.is_empty() && other != advice) {
        let status = context.command("status");
        advice.insert(0, format!("this step is for the first of these; `{status}` shows the rest"));
    }
    advice
}

/// The holds and outstanding work, each with its reason and the command that resolves it.
pub fn problem_lines(context: &Context, view: &RunView) -> Vec<String> {
    let obstacles = obstacles(context, view, &[]).into_iter();
    obstacles.flat_map(|Obstacle { cause, advice }| [cause, advice].concat()).collect()
}

/// The output of the groups that were `shown` is not quoted again.
fn obstacles(context: &Context, view: &RunView, shown: &[GroupId]) -> Vec<Obstacle> {
    let mut all = Vec::new();
    for hold in &view.holds {
        let mut text = context.hints.text(&hold.text);
        if hold.group().is_some_and(|group| shown.contains(&group)) {
            text = brief(&text);
        }
        let mut cause = vec![format!("hold {}: {}: {text}", hold.subject, hold.code.as_str())];
        cause.extend(retry_line(view, &hold.subject));
        let advice = hold_advice(context, view, hold, &context.command(&hold.way_out));
        all.push(Obstacle { cause, advice });
    }
    let has_failed_migration = failed_migrations(view).next().is_some();
    let is_explained = |one: &&OutstandingView| {
        if one.is_rollback() {
            has_failed_migration
        } else {
            view.holds.iter().any(|hold| hold.subject == one.subject)
        }
    };
    for one in view.outstanding.iter().filter(|one| !is_explained(one)) {
        let cause = vec![format!("{}: {}", one.heading(), context.hints.text(&one.line()))];
        let mut advice = Vec::new();
        let paused = one.group().filter(|_| one.kind == OutstandingKind::UpdatePaused);
        let group = view.groups.iter().find(|it| Some(&it.group) == paused.as_ref());
        let can_go_back = |update: &UpdateView| update.prior.is_some() && !update.reverts;
        if let Some(group) = group.filter(|it| it.update.as_ref().is_some_and(can_go_back)) {
            let back = context.command(&format!("rollback {}", group.group));
            advice.push(format!("to undo the update instead of resuming it: {back}"));
        }
        advice.extend(one.way_out.iter().map(|out| format!("next: {}", context.command(out))));
        all.push(Obstacle { cause, advice });
    }
    all
}
