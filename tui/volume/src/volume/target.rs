//! The volume that a snapshot, backup or restore works on, and the stopping of its nodes.

use std::{fs::File, time::Duration};

use clap::Args;
use driver_protocol::Edit;
use executor_plugin::{
    lock_file,
    volume::{Volume, VolumeError, VolumeStore, VolumeUser},
};
use reconciler_core::{
    desired::ClusterShape,
    id::{LogicalNodeId, ResourceName},
};
use tokio::signal::unix::{SignalKind, signal};
use tui_session::{
    args::{
        flags::{ApplyFlags, ConfirmFlags, FileFlag, reason},
        global::Global,
    },
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    signals::{StopSignals, exit_of},
};

use super::known::{self, blocking};
use crate::{change::entry, change::request::ChangeRequest, provider};

/// The longest wait for nodes to stop or to start.
const POWER_TIMEOUT: Duration = Duration::from_mins(10);

/// The arguments that select a volume.
#[derive(Debug, Args)]
pub(crate) struct TargetArgs {
    /// The volume, as in `[volume.NAME]`.
    pub(super) volume: ResourceName,
    /// Work on one slot's copy of a per-slot volume, such as `db-0`.
    #[arg(long, value_name = "NODE")]
    pub(super) slot: Option<LogicalNodeId>,
    /// Stop the nodes that use the volume first, and start them again afterwards.
    #[arg(long)]
    pub(super) stop: bool,
    /// Stop the nodes outside the maintenance windows. The reason is journaled.
    #[arg(long, value_name = "REASON", value_parser = reason, requires = "stop")]
    override_maintenance: Option<String>,
    /// Do not ask for confirmation. Only `restore` asks, and only on a terminal.
    #[arg(long, short)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) file: FileFlag,
}

/// A volume with its store.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) store: VolumeStore,
    pub(super) volume: Volume,
    pub(super) slot: Option<LogicalNodeId>,
    stop: bool,
    /// The flags for stopping and starting nodes.
    pub(super) flags: ApplyFlags,
}

impl Target {
    pub(super) async fn open(context: &Context, args: &TargetArgs) -> Result<Self, Failure> {
        let Some(known) = known::volumes(context)?.remove(&args.volume) else {
            let text = format!("volume `{}` is not declared", args.volume);
            return Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"));
        };
        if let Some(open) = known::live(context)?.shape().volume_moves.of(&known.volume.name) {
            let name = &known.volume.name;
            let to = &open.to;
            let wait = context.command(&format!("volume move {name} {to}"));
            let failure =
                Failure::new(Exit::Refused, format!("volume `{name}` is moving to host {to}"));
            return Err(failure.hint(format!("wait for that with `{wait}`, and repeat this")));
        }
        provider::check(context).await?;
        let store = known::store(context, &known.volume)?;
        let mut flags = ApplyFlags::unasked(POWER_TIMEOUT);
        flags.override_maintenance.clone_from(&args.override_maintenance);
        Ok(Self { store, volume: known.volume, slot: args.slot.clone(), stop: args.stop, flags })
    }

    /// Runs `job`. With `--stop`, the running nodes that are `in_the_way` are stopped meanwhile.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        context: &Context,
        in_the_way: fn(&VolumeUser) -> bool,
        job: impl FnOnce(Self) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Failure> {
        if !self.stop {
            return self.until_signal(job).await;
        }
        let _lock = self.lock_nodes(context)?;
        let this = self.clone();
        let mut users =
            blocking(move || this.store.users(&this.volume, this.slot.as_ref())).await?;
        users.retain(|user| user.is_node && in_the_way(user));
        let running = names(users.iter().filter(|user| user.running));
        let live = known::live(context)?;
        let stopped = names(
            users.iter().filter(|user| !running.contains(&user.name) && is_off(live.shape(), user)),
        );
        let done = self.while_stopped(context, running, job).await?;
        // An earlier command may have stopped them, and been killed.
        if !stopped.is_empty() {
            print::note(format!(
                "stopped before this command, and still stopped: {}",
                stopped.join(", ")
            ));
            print::note(format!(
                "to undo that, run `{}`",
                context.command(&format!("start {}", stopped.join(" ")))
            ));
        }
        Ok(done)
    }

    /// Refuses a second command with `--stop`, which would start the nodes that the first has stopped.
    fn lock_nodes(&self, context: &Context) -> Result<Option<File>, Failure> {
        let name = &self.volume.name;
        match lock_file::try_lock(&context.paths.dir().join(format!("volume-{name}-stop.lock"))) {
            Ok(Some(lock)) => Ok(Some(lock)),
            Ok(None) => Err(known::failure(&VolumeError::Busy(format!(
                "another command is copying or restoring volume `{name}`"
            )))),
            // A new run has no directory, and a disk may be full. The store's locks protect the data.
            Err(_cannot_create) => Ok(None),
        }
    }

    async fn while_stopped<T: Send + 'static>(
        &self,
        context: &Context,
        nodes: Vec<String>,
        job: impl FnOnce(Self) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Failure> {
        if nodes.is_empty() {
            return self.until_signal(job).await;
        }
        // The command outlives a closed terminal, which would otherwise leave the nodes stopped.
        let _hangups = signal(SignalKind::hangup())
            .map_err(|error| Failure::internal("cannot listen for signals", &error))?;
        let generation = || known::live(context).map(|live| live.shape().generation);
        let before = generation()?;
        let start = format!("start {}", nodes.join(" "));
        print::note(format!("if this command is killed, run `{}`", context.command(&start)));
        print::note(format!("stopping {}", nodes.join(", ")));
        let stopped = power(context, &self.flags, Edit::Stop { subjects: nodes.clone() }).await;
        let stop_failed = stopped.is_err();
        let (finished, has_finished) = tokio::sync::oneshot::channel::<()>();
        let work = async {
            let _finished = finished;
            stopped?;
            self.until_signal(job).await
        };
        // A copy is still transferred and verified while the nodes start.
        let restart = async {
            tokio::select! {
                _ = has_finished => {}
                () = self.store.until_read() => {}
            }
            print::note(format!("starting {}", nodes.join(", ")));
            power(context, &self.flags, Edit::Start { subjects: nodes.clone() }).await
        };
        match tokio::join!(work, restart) {
            (Ok(done), Ok(())) => Ok(done),
            (Err(failure), Ok(())) => Err(failure),
            // The stop was never recorded, so the nodes still run.
            (Err(failure), Err(_)) if stop_failed && generation().ok() == Some(before) => {
                Err(failure)
            }
            (result, Err(late)) => {
                let first = result.err().map_or("the data was copied".to_owned(), |it| it.message);
                let text = format!("{first}, but the nodes are not ready again: {}", late.message);
                Err(Failure::new(late.exit, text).hint(format!("levelhead {start}")))
            }
        }
    }

    /// On SIGINT or SIGTERM, cancels `job` and waits for it to undo its work.
    async fn until_signal<T: Send + 'static>(
        &self,
        job: impl FnOnce(Self) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (mut signals, this) = (StopSignals::listen()?, self.clone());
        let mut job = std::pin::pin!(blocking(move || job(this)));
        tokio::select! {
            result = &mut job => result,
            reason = signals.requested() => {
                print::note("interrupted; cleaning up");
                self.store.cancel();
                job.await.map_err(|failure| Failure::new(exit_of(reason), failure.message))
            }
        }
    }
}

/// False for a node that has merely ended, such as a finished job.
fn is_off(shape: &ClusterShape, user: &VolumeUser) -> bool {
    let Ok(slot) = user.name.parse::<LogicalNodeId>() else { return false };
    shape.wanted(&slot).is_some_and(|group| group.power.is_off(slot.index))
}

fn names<'a>(users: impl Iterator<Item = &'a VolumeUser>) -> Vec<String> {
    let mut names: Vec<_> = users.map(|user| user.name.clone()).collect();
    names.dedup();
    names
}

/// Stops or starts nodes like the verbs of those names, but leaves stdout to this command.
async fn power(context: &Context, flags: &ApplyFlags, edit: Edit) -> Result<(), Failure> {
    let global = Global { json: false, ..context.global.clone() };
    let context = Context::open(&global, &context.catalogue, &context.file)?;
    let how = ConfirmFlags { dry_run: false, confirm: None };
    let verb = if matches!(edit, Edit::Stop { .. }) { "stop" } else { "start" };
    let request = ChangeRequest { is_step: true, ..ChangeRequest::new(&context, flags) };
    let outcome = Box::pin(entry::run_request(request, edit, verb, &how)).await?;
    // A hold has been printed, and may be that of another group.
    if matches!(outcome, Exit::Done | Exit::Partial) {
        return Ok(());
    }
    Err(Failure::new(outcome, format!("the nodes did not {verb}")))
}
