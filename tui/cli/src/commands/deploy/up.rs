//! `levelhead up`: applies the file and waits until the run matches it.

use std::path::Path;

use clap::Args;
use driver_api::Update;
use driver_client::DriverClient;
use driver_protocol::{Edit, RunState};
use reconciler_core::hazard::Allowed;
use tui_change::change::{entry, wait};
use tui_inspect::logs;
use tui_release::Intent;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags},
    background::launcher::{Launcher, Starter},
    context::Context,
    driver_gone::{is_gone, watch_failure},
    output::{
        deploy_text,
        exit::{Exit, Failure, Outcome},
        print, resource_text,
    },
    renewal,
    signals::{StopSignals, exit_of},
};
use tui_text::command_hint::quoted;

use super::supervision::{self, Supervision};

/// The flags of `up` that say what happens beside the change.
#[derive(Debug, Args)]
pub(crate) struct UpFlags {
    #[command(flatten)]
    pub(crate) supervision: Supervision,
    /// Follow the logs of the nodes until Ctrl-C.
    #[arg(long, conflicts_with_all = ["detach", "json"])]
    logs: bool,
    /// Describe the release in `levelhead history`.
    #[arg(short, long, value_name = "TEXT")]
    message: Option<String>,
}

pub(crate) async fn run(
    mut context: Context,
    up: &UpFlags,
    allowed: Allowed,
    how: &ConfirmFlags,
    flags: &ApplyFlags,
) -> Outcome {
    if !how.dry_run
        && let Some(exit) = Box::pin(up.supervision.prepare(&mut context, allowed, flags)).await?
    {
        return Ok(exit);
    }

    // The logs need a driver also after the change, so that of `--once` lasts as long as they do.
    if up.logs && !up.supervision.stays() && context.remote.is_none() {
        context.launcher = Some(Box::new(Launcher::new(Starter::Change, true)));
    }

    let outcome = Box::pin(apply(&context, up, how, flags)).await;
    supervision::release(&context).await;
    outcome
}

async fn apply(context: &Context, up: &UpFlags, how: &ConfirmFlags, flags: &ApplyFlags) -> Outcome {
    let (logs, message) = (up.logs, up.message.as_deref());
    let noted =
        message.map(|it| format!(" --message={}", quoted(Path::new(it)))).unwrap_or_default();
    let verb = up.supervision.words("up");
    let words = format!("{verb}{}{noted}", if logs { " --logs" } else { "" });
    // The logs matter most while nodes start, so they are shown in place of the progress.
    let flags = &ApplyFlags { detach: flags.detach || logs, ..flags.clone() };
    let intent = if how.dry_run { Intent::Plan } else { Intent::Deploy { message } };
    if !how.dry_run {
        deploy_text::announce(context);
    }
    let edit = tui_release::file_edit(context, intent)?;
    tui_systemd::add_host_binaries(context);
    // A dry run ends with the command that confirms it.
    if how.dry_run {
        super::old_code::note_for_up(context, false);
    }
    let applied = entry::run(context, edit.clone(), &words, how, flags).await?;
    if how.dry_run {
        return Ok(applied);
    }

    super::old_code::note_for_up(context, applied == Exit::Done && !flags.detach);
    let ended = Box::pin(up.supervision.conclude(context, applied, flags)).await?;
    if !logs || !matches!(ended, Exit::Done | Exit::Partial) {
        return Ok(ended);
    }

    let mut stops = StopSignals::listen()?;
    let following = async {
        let link = context.attached().await?.ok_or_else(driver_stopped)?;
        follow_through_renewals(context, link, &edit).await
    };
    tokio::select! {
        outcome = Box::pin(following) => outcome,
        reason = stops.requested() => Ok(exit_of(reason)),
    }
}

/// Like [`follow`], and continues if another `up` renews the driver.
async fn follow_through_renewals(
    context: &Context,
    mut link: DriverClient,
    edit: &Edit,
) -> Outcome {
    loop {
        match follow(context, &link, edit).await {
            Err(gone)
                if gone.exit == Exit::Unavailable && renewal::lock::is_held(&context.paths) =>
            {
                link = context.attached().await?.ok_or(gone)?;
            }
            outcome => return outcome,
        }
    }
}

/// Prints the logs and the summaries until the driver exits or stdout is closed.
async fn follow(context: &Context, link: &DriverClient, edit: &Edit) -> Outcome {
    let printing = async {
        match logs::follow_all(link, false).await {
            Err(failure) if failure.exit != Exit::Unavailable => Err(failure),
            _ if print::is_stdout_closed() => Ok(Exit::Done),
            // The driver is exiting, and the run's last state decides the exit code.
            Ok(()) | Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        outcome = printing => outcome,
        outcome = report_states(context, link, edit) => outcome,
    }
}

fn driver_stopped() -> Failure {
    Failure::new(Exit::Unavailable, "the driver has stopped")
}

/// Prints a summary whenever the run converges or is held, until the driver exits.
async fn report_states(context: &Context, link: &DriverClient, edit: &Edit) -> Outcome {
    let (mut watcher, mut last, mut is_down) = (link.watch(), None, false);
    loop {
        let view = match watcher.next_update().await {
            Ok(Update::View(view)) => view,
            Ok(Update::Gap(_) | Update::Failover | Update::Alive) => continue,
            Err(error) if is_down && is_gone(&error) => return Ok(Exit::Done),
            Err(error) => return Err(watch_failure(context, error).await),
        };
        is_down = !view.has_work();
        let word = match view.state {
            RunState::Converged => "converged",
            RunState::Held => "held",
            RunState::Converging | RunState::Unattended => continue,
        };
        if last.replace((word, view.generation)) != Some((word, view.generation)) {
            print::note(format!("{word}: {} of {} nodes ready", view.ready, view.want));
            let resources = link.resources().await.unwrap_or_default();
            resource_text::outcome(edit, &resources).iter().for_each(print::note);
            wait::problem_lines(context, &view).iter().for_each(print::note);
        }
    }
}
