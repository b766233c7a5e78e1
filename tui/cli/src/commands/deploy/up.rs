//! `levelhead up`: applies the file and waits until the run matches it.

use std::path::Path;

use clap::Args;
use driver_api::Update;
use driver_client::DriverClient;
use driver_protocol::{Edit, RunState};
use tui_change::change::{deadline::Deadline, entry, wait};
use tui_daemon::{background, background::announce};
use tui_inspect::logs;
use tui_release::Intent;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags},
    background::{
        claim,
        launcher::{Launcher, Starter},
    },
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

/// How the run is supervised once it is up.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Supervision {
    /// Leave a driver running in the background, unless one is running already.
    #[arg(short = 'd', long)]
    pub(crate) background: bool,
    /// Stay in the foreground, supervise the nodes and follow their logs until Ctrl-C.
    #[arg(long, conflicts_with_all = ["detach", "json"])]
    logs: bool,
}

pub(crate) async fn run(
    mut context: Context,
    (supervision, message): (Supervision, Option<&str>),
    how: &ConfirmFlags,
    flags: &ApplyFlags,
) -> Outcome {
    let Supervision { background, logs } = supervision;
    if background
        && !how.dry_run
        && context.cluster()?.is_some()
        && let Err(mut refusal) = context.check_may_lead()
    {
        if refusal.exit == Exit::Refused && context.config.is_applied() {
            return background::start(&context, Starter::Change, flags.pace).await;
        }
        let standby = "`levelhead driver -d` starts a standby without applying the file";
        let has_standby = claim::holder(&context.paths).is_some();
        refusal.details.extend((!has_standby).then(|| standby.to_owned()));
        return Err(refusal);
    }
    // A driver on the server of `[driver] host` always stays.
    let stays = background || tui_session::remote_command::current().is_some();
    if (stays || logs) && context.remote.is_none() {
        context.launcher = Some(Box::new(Launcher::new(Starter::Change, !stays)));
    }
    let outcome = Box::pin(apply(&context, (supervision, message), how, flags)).await;
    if let Some(launcher) = &context.launcher {
        launcher.release().await;
    }
    if logs
        && matches!(outcome, Ok(Exit::Interrupted | Exit::Terminated))
        && !context.is_driven()?
    {
        print::note("the nodes keep running but are not supervised; `down` removes them");
        print::note(format!("next: {}", context.command("up -d")));
    }
    outcome
}

async fn apply(
    context: &Context,
    (Supervision { background, logs }, message): (Supervision, Option<&str>),
    how: &ConfirmFlags,
    flags: &ApplyFlags,
) -> Outcome {
    let noted =
        message.map(|it| format!(" --message={}", quoted(Path::new(it)))).unwrap_or_default();
    let words =
        ["up", if background { " -d" } else { "" }, if logs { " --logs" } else { "" }, &noted];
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
    let applied = entry::run(context, edit.clone(), &words.concat(), how, flags).await?;
    if !how.dry_run {
        super::old_code::note_for_up(context, applied == Exit::Done && !flags.detach);
    }
    if !(background || logs) || how.dry_run || !matches!(applied, Exit::Done | Exit::Partial) {
        return Ok(applied);
    }
    let mut stops = StopSignals::listen()?;
    let rest = async {
        let Some(launcher) = &context.launcher else {
            let link = context.attached().await?.ok_or_else(driver_stopped)?;
            return follow(context, &link, &edit).await;
        };
        let (deadline, lasting) =
            (Deadline::of(flags.timeout), launcher.connect_lasting(context, flags.pace));
        let (link, pid) =
            deadline.wait("the driver that will supervise the run", lasting).await??;
        if background && tui_session::remote_command::current().is_none() {
            announce(context, pid);
        }
        if logs { follow_through_renewals(context, link, &edit).await } else { Ok(applied) }
    };
    tokio::select! {
        outcome = Box::pin(rest) => outcome,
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
