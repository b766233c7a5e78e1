//! The volume that a snapshot, backup or restore works on.

use std::path::Path;

use clap::Args;
use driver_data::VolumeReader;
use executor_volume::{ArchivePlace, SavedCopy};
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

    pub(super) fn work(&self, context: &Context, action: VolumeAction) -> VolumeWork {
        VolumeWork {
            file: if self.is_applied { None } else { Some(Box::new(context.loaded.shape.clone())) },
            slot: self.slot.clone(),
            stop: self.stop,
            ..VolumeWork::new(self.name.clone(), self.reader.volume.spec.clone(), action)
        }
    }

    pub(super) fn action(&self, context: &Context, action: VolumeAction) -> DataAction {
        DataAction::Volume(Box::new(self.work(context, action)))
    }

    /// The snapshots on this machine, and those on the volume's host.
    pub(super) async fn snapshots(&self, context: &Context) -> Result<Vec<SavedCopy>, Failure> {
        let mut all = known::snapshots(context)?.remove(&self.name).unwrap_or_default();
        let reader = self.reader.clone();
        all.extend(known::blocking(move || reader.snapshots_on_host()).await?);
        Ok(all)
    }

    /// Reads `named` as `HOST:PATH`, unless a local file has that name.
    pub(super) fn place(&self, context: &Context, named: &Path) -> ArchivePlace {
        let pool = context.loaded.shape.placement().pools.get(&self.reader.volume.spec.provider);
        let hosts = pool.into_iter().flat_map(|pool| pool.sites.keys());

        // The name of a host may have colons, so each one is tried as a prefix.
        for host in hosts.filter(|_| !named.exists()) {
            if let Some(path) = named.to_str().and_then(|text| text.strip_prefix(host))
                && let Some(path) = path.strip_prefix(':')
            {
                return ArchivePlace { host: Some(host.clone()), path: path.into() };
            }
        }
        ArchivePlace { host: None, path: named.to_owned() }
    }
}
