//! The driver that `up` and `apply` leave running.

use clap::Args;
use driver_client::DriverClient;
use driver_config::ProviderSupport;
use driver_protocol::{Refusal, RunState, query, status::MachineState};
use reconciler_core::{
    hazard::{Allowed, Hazard},
    observed::ClusterState,
    plan::needs_driver,
};
use tui_change::change::deadline::Deadline;
use tui_daemon::background;
use tui_session::{
    args::flags::ApplyFlags,
    background::{
        claim,
        control::{BackgroundDriver, Request},
        launcher::{Launcher, Starter},
    },
    context::Context,
    output::exit::{Exit, Failure, Outcome},
    remote_command,
    signals::{StopSignals, exit_of},
};

/// Whether a driver stays when the command ends.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Supervision {
    /// Leave the driver running even if only finished jobs remain.
    #[arg(short = 'd', long)]
    pub(crate) background: bool,
    /// Leave no driver running, so that failed nodes are not replaced.
    #[arg(long, conflicts_with = "background")]
    pub(crate) once: bool,
}

impl Supervision {
    /// `verb` with these flags, for hints.
    pub(super) fn words(self, verb: &str) -> String {
        let background = if self.background { " -d" } else { "" };
        format!("{verb}{background}{}", if self.once { " --once" } else { "" })
    }

    /// The driver on the server of `[driver] host` always stays.
    pub(super) fn stays(self) -> bool {
        !self.once || remote_command::current().is_some()
    }

    /// Chooses the driver that the change starts if the run has none. Returns an exit code if there
    /// is nothing to change, because another machine leads the run with this file.
    pub(super) async fn prepare(
        self,
        context: &mut Context,
        allowed: Allowed,
        flags: &ApplyFlags,
    ) -> Result<Option<Exit>, Failure> {
        if context.remote.is_some() {
            return Ok(None);
        }
        if !self.stays() {
            return refuse_unsupervised(context, allowed).map(|()| None);
        }

        if context.cluster()?.is_some()
            && let Err(mut refusal) = context.check_may_lead()
        {
            if refusal.exit == Exit::Refused && context.config.is_applied() {
                return background::start(context, Starter::Change, flags.pace).await.map(Some);
            }
            let standby = "`levelhead driver -d` starts a standby without applying the file";
            let has_standby = claim::holder(&context.paths).is_some();
            refusal.details.extend((!has_standby).then(|| standby.to_owned()));
            return Err(refusal);
        }

        context.launcher = Some(Box::new(Launcher::new(Starter::Change, false)));
        Ok(None)
    }

    /// Makes sure that a driver stays after a change that has ended with `applied`, unless the one
    /// that this command started has nothing left to do.
    pub(super) async fn conclude(
        self,
        context: &Context,
        applied: Exit,
        flags: &ApplyFlags,
    ) -> Outcome {
        let Some(launcher) = &context.launcher else { return Ok(applied) };
        if !matches!(applied, Exit::Done | Exit::Partial) {
            return Ok(applied);
        }

        let mut stops = StopSignals::listen()?;
        let lasting = Box::pin(launcher.connect_lasting(context, flags.pace));
        let deadline = Deadline::of(flags.timeout);
        let (link, pid) = tokio::select! {
            found = deadline.wait("the driver that will supervise the run", lasting) => found??,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
        if self.once || remote_command::current().is_some() {
            return Ok(applied);
        }

        // After `--detach`, the next command may be one that needs the driver, such as `wait`.
        let may_stop = launcher.has_started(pid) && !self.background && !flags.detach;
        if may_stop
            && has_only_finished_jobs(context, &link).await?
            && let Some(driver) = BackgroundDriver::find(&context.paths)
        {
            driver.stop(Request::Stop).await?;
        } else {
            background::announce(context, pid);
        }
        Ok(applied)
    }
}

/// Lets go of the driver that the command has started, if any.
pub(super) async fn release(context: &Context) {
    if let Some(launcher) = &context.launcher {
        launcher.release().await;
    }
}

fn refuse_unsupervised(context: &Context, allowed: Allowed) -> Result<(), Failure> {
    if allowed.contains(Hazard::Unsupervised) || context.is_supervised()? {
        return Ok(());
    }

    let shape = &context.loaded.shape;
    let providers = ProviderSupport::new(&context.loaded.providers, &context.catalogue);
    let prices = providers.prices(&ClusterState::default(), shape);
    let Some(need) = needs_driver(shape, &prices) else { return Ok(()) };

    let message = format!("with --once, no driver would remain to {need}");
    Err(Refusal::hazard(Hazard::Unsupervised, message, Vec::new(), "leave out --once").into())
}

async fn has_only_finished_jobs(context: &Context, link: &DriverClient) -> Result<bool, Failure> {
    if context.loaded.shape.scheduled().next().is_some() {
        return Ok(false);
    }

    let view = link.run_view(None).await?;
    let mut groups = view.groups.iter();
    let are_finished = groups.all(|group| group.completed.is_some_and(|done| done >= group.want));
    if view.state != RunState::Converged || !are_finished {
        return Ok(false);
    }

    // A machine that a finished job keeps is billed until the driver destroys it.
    let jobs = link.query(query::Features).await?.jobs;
    let keeps_machine =
        jobs.iter().any(|job| job.machine.is_some_and(|state| state != MachineState::Released));
    let cost = link.query(query::Cost).await?;
    let is_billed = cost.is_some_and(|cost| !cost.per_hour.is_zero() || cost.unpriced > 0);
    Ok(!keeps_machine && !is_billed)
}
