//! Hands a snapshot, a backup or a restore to the driver, and waits for its result.

use driver_mailbox::message::StopReason;
use driver_protocol::{
    RefusalCode,
    data_task::{DataOrder, DataRequest},
};
use reconciler_core::{
    data_task::Restart,
    id::ResourceName,
    run_record::{CopyReport, DataAction, DataOutcome},
};
use tokio::signal::unix::{SignalKind, signal};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    signals::{StopSignals, exit_of},
};

use super::{known, target::Target, unjournaled};
use crate::data_task::{self, Ended};

/// A task that has succeeded.
pub(super) struct Succeeded {
    pub(super) report: CopyReport,
    /// It is not `Done` if nodes that were stopped are not ready again.
    pub(super) exit: Exit,
}

enum Attempt {
    Ended(Ended),
    /// No driver can journal the request, for this reason.
    NoDriver(String),
}

pub(super) async fn run(
    context: &Context,
    target: &Target,
    action: DataAction,
) -> Result<Succeeded, Failure> {
    // The command outlives a closed terminal, because it may be the only driver.
    let _hangups = signal(SignalKind::hangup())
        .map_err(|error| Failure::internal("cannot listen for signals", &error))?;
    let ended = match Box::pin(attempt(context, target, &action)).await? {
        Attempt::Ended(ended) => ended,
        Attempt::NoDriver(why) => {
            let mut report = Box::pin(unjournaled::run(context, target, action, &why)).await?;
            let declared = context.loaded.shape.run_settings().backups.get(&target.name);
            report.skipped_before = declared.is_some_and(|backup| !backup.before.is_empty());
            return Ok(Succeeded { report, exit: Exit::Done });
        }
    };
    let exit = note_restart(context, &ended.restart);
    match ended.outcome {
        DataOutcome::Done(report) => Ok(Succeeded { report, exit }),
        DataOutcome::Failed(kind, why) => Err(data_task::failure(kind, why.as_str())),
        DataOutcome::Cancelled => {
            let exit = ended.signal.map_or(Exit::NotConverged, exit_of);
            Err(Failure::new(exit, format!("the {action} was cancelled")).hint("levelhead events"))
        }
    }
}

async fn attempt(
    context: &Context,
    target: &Target,
    action: &DataAction,
) -> Result<Attempt, Failure> {
    // A driver on another machine cannot reach the files of this one.
    if !action.is_scheduled() && (context.remote.is_some() || context.check_may_lead().is_err()) {
        return Ok(Attempt::NoDriver("this machine does not lead the run".to_owned()));
    }
    // A plain copy changes nothing, and is needed most when the journal's disk is full.
    let is_plain_copy = action.only_reads() && !action.is_scheduled() && !target.stop;
    let unwritable = |failure: Failure| {
        if is_plain_copy && failure.exit == Exit::Journal {
            return Ok(Attempt::NoDriver(failure.message));
        }
        Err(failure)
    };
    let _log = match context.log() {
        Ok(guard) => guard,
        Err(failure) => return unwritable(failure),
    };
    let mut session = match data_task::connect(context).await {
        Ok(session) => session,
        Err(failure) => return unwritable(failure),
    };
    let mut stops = StopSignals::listen()?;
    let override_maintenance = target.flags.override_maintenance.clone();
    let request = DataRequest { action: action.clone(), override_maintenance };
    let attempt = match data_task::begin(&mut session, request, target.flags.confirmation()).await {
        Ok(Some(number)) => {
            let order = DataOrder::Follow(number);
            data_task::follow(context, &mut session, order, &mut stops).await.map(Attempt::Ended)
        }
        Ok(None) => Ok(Attempt::NoDriver("the driver is older than 0.1.4".to_owned())),
        Err(mut failure) => {
            // Only a restore asks, and it has done so by now.
            if let Some(RefusalCode::ConfirmationRequired { typed }) = failure.refusal.as_deref() {
                failure.hint = Some(format!("add --typed {typed}"));
            }
            unwritable(failure)
        }
    };
    // The outcome is durable, or its failure says more.
    if let Err(failure) = session.close(StopReason::Done).await {
        tracing::warn!(error = failure.message, "the command's driver did not stop in order");
    }
    attempt
}

/// Names the nodes that are not ready again, and returns the exit code for that.
fn note_restart(context: &Context, Restart { starting, held }: &Restart) -> Exit {
    let unready = [held.as_slice(), starting].concat();
    let Some(first) = unready.first() else { return Exit::Done };
    print::note(format!("warning: not ready again: {}", data_task::names(&unready)));
    print::note(format!("next: {}", context.command(&format!("explain {first}"))));
    if held.is_empty() { Exit::NotConverged } else { Exit::Partial }
}

/// Cancels the open tasks of `volume` that the subcommand `verb` asks for.
pub(super) async fn cancel(context: &Context, volume: &ResourceName, verb: &str) -> Outcome {
    if context.remote.is_some() {
        let failure = Failure::new(Exit::Usage, "--cancel cannot be used with --attach");
        return Err(failure.hint("run the command on the driver's machine, without --attach"));
    }
    let live = known::live(context)?;
    let open = live.cluster().run_record().open_tasks_of(volume);
    let open =
        open.filter(|task| task.action.on_volume().is_some_and(|work| work.action.verb() == verb));
    let numbers: Vec<u64> = open.map(|task| task.number).collect();
    if numbers.is_empty() {
        let text = format!("the journal has no {verb} of volume `{volume}` in progress");
        return Err(Failure::new(Exit::Invalid, text).hint("levelhead status"));
    }
    let _log = context.log()?;
    let mut session = data_task::connect(context).await?;
    let mut stops = StopSignals::listen()?;
    let mut results = Vec::new();
    // A later task would begin as soon as an earlier one has ended.
    for number in numbers.into_iter().rev() {
        results.push(
            data_task::follow(context, &mut session, DataOrder::Cancel(number), &mut stops).await,
        );
    }
    session.close(StopReason::Done).await?;
    let mut exit = Exit::Done;
    for ended in results {
        let Ended { outcome, restart, .. } = ended?;
        exit = note_restart(context, &restart);
        match outcome {
            DataOutcome::Cancelled => {}
            DataOutcome::Failed(kind, why) => return Err(data_task::failure(kind, why.as_str())),
            DataOutcome::Done(_) => {
                let text = format!(
                    "the {verb} of volume `{volume}` finished before it could be cancelled"
                );
                return Err(Failure::new(Exit::Refused, text).hint("levelhead events"));
            }
        }
    }
    if context.global.json {
        print::json(&serde_json::json!({ "cancelled": true }))?;
    } else {
        print::line(format!("cancelled the {verb} of volume `{volume}`"));
    }
    Ok(exit)
}
