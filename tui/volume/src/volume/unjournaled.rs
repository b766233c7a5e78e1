//! A snapshot, backup or restore that no driver can journal, but that earlier releases allowed.
//!
//! The driver may be of such a release, or on another machine than the archive. Only the locks of the
//! volume then protect it, and nodes stay stopped if the command is killed.

use driver_protocol::Edit;
use reconciler_core::run_record::{CopyReport, DataAction};
use tui_session::{
    args::{
        flags::{ApplyFlags, ConfirmFlags},
        global::Global,
    },
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    signals::StopSignals,
};

use super::{known::blocking, target::Target};
use crate::{
    change::{entry, request::ChangeRequest},
    data_task::run_here,
};

pub(super) async fn run(
    context: &Context,
    target: &Target,
    action: DataAction,
    why: &str,
) -> Result<CopyReport, Failure> {
    if action.is_scheduled() {
        let text = format!("cannot start the scheduled backup: {why}");
        return Err(Failure::new(Exit::Refused, text)
            .hint("restart the driver with this version, or name a file"));
    }
    print::note(format!("warning: the {action} is not journaled: {why}"));
    let mut stops = StopSignals::listen()?;
    let subjects = running_nodes(target, &action).await?;
    if subjects.is_empty() {
        return run_here(context, action, &mut stops).await;
    }
    let start = context.command(&format!("start {}", subjects.join(" ")));
    print::note(format!(
        "stopping {}; if this command is killed, run `{start}`",
        subjects.join(", ")
    ));
    let result = match power(context, target, Edit::Stop { subjects: subjects.clone() }).await {
        Ok(()) => run_here(context, action, &mut stops).await,
        Err(failure) if matches!(failure.exit, Exit::Refused | Exit::Journal) => {
            return Err(failure);
        }
        Err(failure) => Err(failure),
    };
    print::note(format!("starting {}", subjects.join(", ")));
    let Err(late) = power(context, target, Edit::Start { subjects }).await else { return result };
    let first = result.err().map_or("the data was copied".to_owned(), |failure| failure.message);
    let text = format!("{first}, but the nodes are not ready again: {}", late.message);
    Err(Failure::new(late.exit, text).hint(start))
}

/// The nodes that `--stop` stops.
async fn running_nodes(target: &Target, action: &DataAction) -> Result<Vec<String>, Failure> {
    if !target.stop {
        return Ok(Vec::new());
    }
    let Target { reader, slot, .. } = target.clone();
    let mut users = blocking(move || reader.users(slot.as_ref())).await?;
    users.retain(|user| user.is_node && user.running && (user.writes || action.is_restore()));
    let mut names: Vec<_> = users.into_iter().map(|user| user.name).collect();
    names.dedup();
    Ok(names)
}

/// Stops or starts nodes like the verbs of those names, but leaves stdout to this command.
async fn power(context: &Context, target: &Target, edit: Edit) -> Result<(), Failure> {
    let global = Global { json: false, ..context.global.clone() };
    let context = Context::open(&global, &context.catalogue, &context.file)?;
    let how = ConfirmFlags { dry_run: false, confirm: None };
    let verb = if matches!(edit, Edit::Stop { .. }) { "stop" } else { "start" };
    let flags = ApplyFlags { yes: true, ..target.flags.clone() };
    let request = ChangeRequest { is_step: true, ..ChangeRequest::new(&context, &flags) };
    let outcome = Box::pin(entry::run_request(request, edit, verb, &how)).await?;
    // A hold has been printed, and may be that of another group.
    if matches!(outcome, Exit::Done | Exit::Partial) {
        return Ok(());
    }
    Err(Failure::new(outcome, format!("the nodes did not {verb}")))
}
