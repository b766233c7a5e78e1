//! `levelhead recovery`: lists unfinished operations, and resumes, rolls back or closes one.

use driver_client::Offline;
use driver_protocol::{
    CheckpointView, Edit, OperationHold, RecoveryOperationView, RecoveryStepView, RecoveryVerb,
    RecoveryView, ShownOperationView, UnreadOperationView,
};
use reconciler_core::id::OperationId;
use serde_json::{Value, json};
use tui_change::change::entry;
use tui_session::{
    args::flags::ChangeFlags,
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print, style,
    },
};

use crate::args::recovery::RecoveryCommand;

/// Runs the subcommand, or lists the operations if there is none.
pub(crate) async fn run(context: &Context, verb: Option<RecoveryCommand>) -> Outcome {
    match verb {
        None => list(context),
        Some(RecoveryCommand::Show { id, .. }) => show(context, id),
        Some(RecoveryCommand::Resume { id, change: flags }) => {
            change(context, id, RecoveryVerb::Resume, &flags).await
        }
        Some(RecoveryCommand::Rollback { id, change: flags }) => {
            change(context, id, RecoveryVerb::Rollback, &flags).await
        }
        Some(RecoveryCommand::Release { id, change: flags }) => {
            change(context, id, RecoveryVerb::Release, &flags).await
        }
    }
}

async fn change(
    context: &Context,
    operation: OperationId,
    verb: RecoveryVerb,
    flags: &ChangeFlags,
) -> Outcome {
    let words = format!("recovery {} {operation}", verb.as_str());
    entry::run(context, Edit::Recover { operation, verb }, &words, &flags.how, &flags.flags).await
}

fn list(context: &Context) -> Outcome {
    let offline = Offline::open(&context.paths)?;
    let view = offline.recovery(context.is_supervised()?);
    if context.global.json {
        let mut json = json!(view);
        json["operations"] = view
            .operations
            .iter()
            .map(|one| operation_json(context, one, &offline.operation_holds(one.id)))
            .collect();
        print::json(&json)?;
        return Ok(Exit::Done);
    }
    for line in listed(&view) {
        print::line(context.hints.text(&line));
    }
    let first = view.operations.first().map(|one| one.id);
    let Some(first) = first.or(view.unread.first().map(|one| one.id)) else {
        return Ok(Exit::Done);
    };
    print::line(format!("next: {}", context.command(&format!("recovery show {first}"))));
    Ok(Exit::Done)
}

/// An operation, with the parts of its holds and the commands that recover it.
fn operation_json(
    context: &Context,
    one: &RecoveryOperationView,
    holds: &[OperationHold],
) -> Value {
    let command =
        |mode: &RecoveryVerb| context.command(&format!("recovery {} {}", mode.as_str(), one.id));
    let mut json = json!(one);
    json["hold_details"] = json!(holds);
    json["commands"] = one.modes.iter().map(command).collect();
    json
}

fn listed(view: &RecoveryView) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(owner) = &view.owner {
        let drives = if owner.drives { "running since" } else { "has exited; started" };
        lines.push(format!(
            "owner: process {} on {} {drives} {}, term {}",
            owner.pid,
            owner.host,
            style::time(owner.since),
            owner.fence
        ));
    }
    for one in &view.operations {
        lines.extend(head(one));
    }
    for one in &view.unread {
        lines.extend(unread(one));
    }
    // Problems of an operation were already printed with that operation.
    let reported: Vec<&String> = view
        .unread
        .iter()
        .flat_map(|one| &one.problems)
        .chain(view.operations.iter().flat_map(|one| &one.problems))
        .collect();
    lines.extend(view.unreadable.iter().filter(|line| !reported.contains(line)).cloned());
    if view.operations.is_empty() && view.unreadable.is_empty() {
        lines.push("no unfinished operations".to_owned());
    }
    lines
}

/// Describes an operation that cannot be parsed.
fn unread(one: &UnreadOperationView) -> Vec<String> {
    let mut lines =
        vec![format!("operation {} of {}: its progress cannot be read", one.id, one.group)];
    lines.extend(one.problems.iter().map(|problem| format!("  {problem}")));
    lines.extend(one.columns.iter().map(|(name, text)| format!("  {name}: {text}")));
    lines.extend(modes(&one.modes));
    lines
}

/// Lists the subcommands that apply to an operation.
fn modes(modes: &[RecoveryVerb]) -> Option<String> {
    let names: Vec<&str> = modes.iter().map(|mode| mode.as_str()).collect();
    (!names.is_empty()).then(|| format!("  actions: {}", names.join(", ")))
}

fn head(one: &RecoveryOperationView) -> Vec<String> {
    let mut lines = vec![
        format!("operation {} of {}: {}, {}", one.id, one.group, one.status, one.direction),
        format!("  plan {}, term {}, since {}", one.plan, one.fence, style::time(one.opened_at)),
        format!("  goal: {}", one.goals),
        format!("  checkpoint {}", checkpoint(&one.checkpoint)),
    ];
    lines.extend(one.rollback_plan.map(|plan| format!("  rolled back by plan {plan}")));
    lines.extend(one.back_to.iter().map(|to| format!("  rollback target: {to}")));
    lines.extend(one.restored.map(|proven| {
        let word = if proven { "is healthy again" } else { "is not healthy" };
        format!("  the previous revision {word}")
    }));
    lines.extend(one.holds.iter().map(|hold| format!("  hold {hold}")));
    let open = one.steps.iter().filter(|step| step.finished_at.is_none()).count();
    lines.push(format!("  {} steps, {open} of them unfinished", one.steps.len()));
    lines.extend(one.problems.iter().map(|problem| format!("  {problem}")));
    lines.extend(modes(&one.modes));
    lines
}

fn checkpoint(view: &CheckpointView) -> String {
    let class = view.class.as_deref().unwrap_or("unknown");
    let text = if view.text.is_empty() { "(no text)" } else { &view.text };
    let problem = view.problem.iter().map(|problem| format!(" ({problem})"));
    format!("{text}: class {class}, lane {}{}", view.lane, problem.collect::<String>())
}

fn show(context: &Context, id: OperationId) -> Outcome {
    let (view, holds) = Offline::operation_with_holds(&context.paths, id)?;
    if context.global.json {
        print::json(&match &view {
            ShownOperationView::Read(one) => operation_json(context, one, &holds),
            ShownOperationView::Unread(one) => json!(one),
        })?;
        return Ok(Exit::Done);
    }
    let (lines, modes) = match &view {
        ShownOperationView::Read(one) => {
            (head(one).into_iter().chain(one.steps.iter().map(step)).collect(), &one.modes)
        }
        ShownOperationView::Unread(one) => (unread(one), &one.modes),
    };
    for line in lines {
        print::line(context.hints.text(&line));
    }
    for mode in modes {
        let words = format!("recovery {} {id} --dry-run", mode.as_str());
        print::line(format!("next: {}", context.command(&words)));
    }
    Ok(Exit::Done)
}

fn step(step: &RecoveryStepView) -> String {
    let inverse = step.inverse.as_deref().unwrap_or("nothing");
    let failed = step.failure.as_ref().map(|kind| {
        let (retry, recovery) = (step.retry.as_deref(), step.recovery.as_deref());
        let known =
            retry.zip(recovery).map(|(retry, then)| format!(" (retry {retry}, then {then})"));
        format!(", failed as {kind}{}", known.unwrap_or_default())
    });
    let result = if step.result.is_empty() { String::new() } else { format!(": {}", step.result) };
    format!(
        "  step {} {} {}.{} {} (try {}, undone by {inverse}) {}{}{result}",
        step.id,
        step.direction,
        step.slot,
        step.attempt,
        step.action,
        step.nth,
        checkpoint(&step.checkpoint),
        failed.unwrap_or_default()
    )
}
