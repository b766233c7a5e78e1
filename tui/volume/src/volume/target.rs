//! The volume that a snapshot, backup or restore works on.

use clap::Args;
use driver_data::VolumeReader;
use reconciler_core::{
    id::{LogicalNodeId, ResourceName},
    run_record::{DataAction, VolumeAction, VolumeWork},
};
use tui_session::{
    args::flags::{ApplyFlags, FileFlag, reason},
    context::Context,
    output::exit::{Exit, Failure},
};

use super::known;
use crate::{data_task::START_TIMEOUT, provider};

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
    /// Cancel the one that is in progress, and start the nodes that it has stopped.
    #[arg(long)]
    pub(super) cancel: bool,
    /// Stop the nodes outside the maintenance windows. The reason is journaled.
    #[arg(long, value_name = "REASON", value_parser = reason)]
    pub(super) override_maintenance: Option<String>,
    /// Do not ask for confirmation. Only `restore` asks, and only on a terminal.
    #[arg(long, short)]
    pub(super) yes: bool,
    /// The confirmation word that a guardrail requires.
    #[arg(long, value_name = "NAME")]
    typed: Option<String>,
    #[command(flatten)]
    pub(super) file: FileFlag,
}

impl TargetArgs {
    /// The arguments of a command that names only `volume`, and perhaps `--stop`.
    pub(super) fn of(volume: ResourceName, stop: bool) -> Self {
        Self {
            volume,
            slot: None,
            stop,
            cancel: false,
            override_maintenance: None,
            yes: true,
            typed: None,
            file: FileFlag::default(),
        }
    }
}

#[derive(Clone)]
pub(super) struct Target {
    /// The name in the run. An old copy has another one on its host.
    pub(super) name: ResourceName,
    pub(super) reader: VolumeReader,
    pub(super) slot: Option<LogicalNodeId>,
    pub(super) stop: bool,
    /// False if only the file declares the volume.
    is_applied: bool,
    pub(super) flags: ApplyFlags,
}

impl Target {
    pub(super) async fn open(context: &Context, args: &TargetArgs) -> Result<Self, Failure> {
        let name = args.volume.clone();
        let Some(known) = known::volumes(context)?.remove(&name) else {
            let text = format!("volume `{name}` is not declared");
            return Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"));
        };
        let live = known::live(context)?;
        if let Some(open) = live.shape().volume_moves.of(&known.volume.name) {
            let name = &known.volume.name;
            let to = &open.to;
            let wait = context.command(&format!("volume move {name} {to}"));
            let failure =
                Failure::new(Exit::Refused, format!("volume `{name}` is moving to host {to}"));
            return Err(failure.hint(format!("wait for that with `{wait}`, and repeat this")));
        }
        provider::check(context).await?;
        let mut flags = ApplyFlags::unasked(START_TIMEOUT);
        flags.override_maintenance.clone_from(&args.override_maintenance);
        flags.typed.clone_from(&args.typed);
        Ok(Self {
            is_applied: live.shape().volume(&name).is_some()
                || context.loaded.shape.volume(&name).is_none(),
            name,
            reader: known::reader(context, known.volume)?,
            slot: args.slot.clone(),
            stop: args.stop,
            flags,
        })
    }

    pub(super) fn action(&self, context: &Context, action: VolumeAction) -> DataAction {
        DataAction::Volume(Box::new(VolumeWork {
            volume: self.name.clone(),
            spec: self.reader.volume.spec.clone(),
            file: if self.is_applied { None } else { Some(Box::new(context.loaded.shape.clone())) },
            slot: self.slot.clone(),
            stop: self.stop,
            action,
        }))
    }
}
