//! `levelhead logs`: prints the output of nodes.
//!
//! It reads from the providers itself, so it needs no driver and outlives one.

use std::time::Duration;

use driver_client::{LogStream, Offline};
use driver_controller::StartMode;
use driver_protocol::{LogBatch, LogNotice, LogNoticeKind, LogQuery};
use executor_secret::written;
use reconciler_core::{desired::GroupKind, id::LogicalNodeId};
use tui_change::provider;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    signals::{StopSignals, exit_of},
};

use super::{
    args::Logs,
    buffering::Silence,
    printer::{Label, Printer},
};

/// Prints the output that `args` ask for.
pub async fn run(context: &Context, args: &Logs) -> Outcome {
    if args.local {
        style::use_local_time();
    }
    let mut stops = StopSignals::listen()?;
    tokio::select! {
        reason = stops.requested() => Ok(exit_of(reason)),
        outcome = Box::pin(show(context, args)) => outcome,
    }
}

async fn show(context: &Context, args: &Logs) -> Outcome {
    if args.access {
        return super::access::show(context, args.query(true), args.no_prefix).await;
    }
    let single = single_slot(context, &args.subjects);
    let label = match (&single, args.no_prefix) {
        (Some(_), _) => Label::Heading,
        (None, true) => Label::None,
        (None, false) => Label::Prefix,
    };
    let mut printer = Printer::new(label, context.global.json, args.shows_times());
    let query = args.query(single.is_some());
    if context.remote.is_none() {
        provider::warn(context).await;
    }
    let (mut around, mut read) = (args.surroundings(!context.global.json), query.clone());
    read.grep = read.grep.filter(|_| around.is_none());
    let mut stream = open(context, read, |slot| printer.make_room(slot)).await?;
    let (mut has_lines, mut problem) = (false, None);
    let mut silence = Silence::new(context, &query);
    while !print::is_stdout_closed()
        && let Some(batch) = silence.during(stream.next()).await
    {
        let mut batch = around.iter_mut().fold(batch?, |batch, around| around.select(&batch));
        silence.note(&batch);
        has_lines |= !batch.runs().is_empty();
        if !batch.notices().is_empty() {
            let (mut notes, mut is_over) = (Vec::new(), false);
            for notice in batch.notices() {
                let is_missing = notice.kind == LogNoticeKind::Missing;
                let is_fatal =
                    single.is_some() && (!query.follow || notice.kind == LogNoticeKind::Withheld);
                match failure(context, notice).filter(|_| single.is_some() || !is_missing) {
                    Some(failure) if is_fatal => (problem, is_over) = (Some(failure), true),
                    Some(failure) => {
                        notes.push(notice.clone());
                        problem = Some(Failure {
                            message: "some output is not shown".to_owned(),
                            ..failure
                        });
                    }
                    None => notes.extend((!is_missing).then(|| notice.clone())),
                }
            }
            batch = LogBatch::new(batch.runs().to_vec(), notes);
            if is_over {
                printer.print(batch).await?;
                break;
            }
        }
        printer = printer.print(batch).await?;
    }
    if let Some(failure) = problem.filter(|_| !print::is_stdout_closed()) {
        return Err(failure);
    }
    if !query.follow {
        conclude(context, single.as_ref(), query, has_lines).await;
        silence.explain();
    }
    Ok(Exit::Done)
}

/// The slot, if `subjects` name exactly one.
fn single_slot(context: &Context, subjects: &[String]) -> Option<LogicalNodeId> {
    let [subject] = subjects else { return None };
    let is_group = context.loaded.shape.groups().any(|it| it.group.as_str() == subject);
    subject.parse().ok().filter(|_| !is_group)
}

/// Starts reading, and calls `found` with each slot that `query` names now.
///
/// The driver is asked only if it is remote, or may know a secret that cannot be read here.
pub(crate) async fn open(
    context: &Context,
    query: LogQuery,
    mut found: impl FnMut(&LogicalNodeId),
) -> Result<LogStream, Failure> {
    let is_named = |slot: &&LogicalNodeId| {
        let names = |it: &String| it == slot.group.as_str() || *it == slot.to_string();
        query.subjects.is_empty() || query.subjects.iter().any(names)
    };
    if context.remote.is_some()
        && let Some(link) = context.attached().await?
    {
        link.run_view(None).await?.nodes.iter().map(|it| &it.slot).filter(is_named).for_each(found);
        return Ok(link.logs(query).await?);
    }
    let (offline, options) =
        (Offline::open(&context.paths)?, context.options(StartMode::Waiting, Duration::ZERO));
    offline.expect_secrets(&options.secrets);
    // A setup that failed has left output, although its file never reached the journal.
    options.secrets.hide(written::in_shape(&context.loaded.shape));
    let mut is_withheld = false;
    for slot in offline.records().iter().map(|it| &it.slot).filter(is_named) {
        found(slot);
        is_withheld |= options.secrets.withheld(&slot.group).is_some();
    }
    if is_withheld
        && let Ok(Some(link)) = context.attached().await
        && let Ok(stream) = link.logs(query.clone()).await
    {
        return Ok(stream);
    }
    offline.logs(options, query).map_err(|refusal| {
        Failure::new(Exit::Invalid, refusal.message).hint(refusal.hint.unwrap_or_default())
    })
}

fn failure(context: &Context, notice: &LogNotice) -> Option<Failure> {
    let may_be_stopped = || {
        let mut groups = context.loaded.shape.groups();
        groups.any(|it| {
            it.policy.kind == GroupKind::Job && it.spec.provider_settings("vast").next().is_some()
        }) && !context.is_driven().unwrap_or(true)
    };
    let (exit, hint) = match notice.kind {
        LogNoticeKind::Skipped => return None,
        LogNoticeKind::Missing => (Exit::Invalid, "levelhead status"),
        LogNoticeKind::Withheld => {
            (Exit::Refused, "run this command where the secret is available")
        }
        LogNoticeKind::Failed if may_be_stopped() => (
            Exit::Unavailable,
            "a rented machine stops itself after its job; `levelhead driver -d` fetches its results",
        ),
        LogNoticeKind::Failed => (Exit::Unavailable, "levelhead doctor"),
    };
    Some(Failure::new(exit, notice.text.clone()).hint(hint))
}

/// Explains silence, so that it does not seem like an error, and points to earlier attempts.
async fn conclude(
    context: &Context,
    single: Option<&LogicalNodeId>,
    mut query: LogQuery,
    has_lines: bool,
) {
    if !has_lines && query.tail != Some(0) {
        print::note(match single {
            _ if query.grep.is_some() || query.since.is_some() => "no line matches".to_owned(),
            _ if query.previous => "there is no output of a previous attempt".to_owned(),
            Some(slot) => format!("{slot} has written nothing"),
            None => "there is no output; a node that is removed takes its logs along".to_owned(),
        });
    }
    if query.previous || context.global.json || (single.is_none() && has_lines) {
        return;
    }
    let words: Vec<_> = query.subjects.iter().map(|subject| format!(" {subject}")).collect();
    (query.previous, query.tail, query.since, query.grep) = (true, Some(1), None, None);
    if let Ok(mut stream) = open(context, query, |_| ()).await
        && stream.next().await.is_some_and(|batch| batch.is_ok_and(|it| !it.runs().is_empty()))
    {
        let command = context.command(&format!("logs{} --previous", words.concat()));
        print::note(format!("output of previous attempts: {command}"));
    }
}
