//! `levelhead volume move`.

use clap::Args;
use driver_protocol::Edit;
use reconciler_core::{
    id::{ResourceId, ResourceName},
    volume_move::MoveRequest,
};
use tui_session::{
    args::flags::ChangeFlags,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use crate::change::entry;

#[derive(Debug, Args)]
pub struct MoveArgs {
    /// The volume, as in `[volume.NAME]`.
    #[arg(value_name = "NAME")]
    volume: ResourceName,
    /// Another host of the volume's provider.
    #[arg(value_name = "HOST")]
    to: String,
    /// Also move nodes that have slot data. They start with empty slot data, and the old stays.
    #[arg(long)]
    abandon_data: bool,
    #[command(flatten)]
    change: ChangeFlags,
}

pub(super) async fn run(context: &Context, args: MoveArgs) -> Outcome {
    let MoveArgs { volume, to, abandon_data, change } = args;
    let flag = if abandon_data { " --abandon-data" } else { "" };
    let words = format!("volume move {volume} {to}{flag}");
    let request = MoveRequest { volume, to, is_restored: false, abandon_data };
    let moving = Edit::MoveVolume(request.clone());
    let exit = entry::run(context, moving, &words, &change.how, &change.flags).await?;
    let has_waited = !change.how.dry_run && !change.flags.detach;
    if has_waited && matches!(exit, Exit::Done | Exit::Partial) {
        conclude(context, &request, &words).await?;
        if exit == Exit::Partial {
            let back = context.command(&format!("volume move {} HOST", request.volume));
            print::note(format!("if its nodes cannot run there, take it back with `{back}`"));
        }
    }
    Ok(exit)
}

/// Fails unless the volume is on its new host: a run also converges after a move that was undone.
pub(super) async fn conclude(
    context: &Context,
    MoveRequest { volume, to, is_restored, .. }: &MoveRequest,
    words: &str,
) -> Result<(), Failure> {
    let resources = context.resources().await?;
    let id = ResourceId::volume(volume.clone());
    let Some(view) = resources.iter().find(|view| view.id == id) else { return Ok(()) };
    let host = view.spec.as_volume().and_then(|spec| spec.site.as_deref()).unwrap_or_default();
    if host != to {
        let why = view.warning.as_deref().unwrap_or("was not moved: the move was cancelled");
        let text = format!("volume `{volume}` is still on host {host}, and {why}");
        let hint = format!("fix that, and run `{}`", context.command(words));
        return Err(Failure::new(Exit::NotConverged, text).hint(hint));
    }
    for view in resources.iter().filter(|view| view.declared) {
        let name = &view.id.name;
        let Some((live, file)) = view.spec.as_volume().zip(context.loaded.shape.volume(name))
        else {
            continue;
        };
        if live.site.as_ref() == Some(to) && file.site != live.site {
            print::note(format!(
                "volume `{name}` is on host {to}, and `up` leaves it there; set `host = \"{to}\"` in [volume.{name}]"
            ));
        }
    }
    let mut volumes = resources.iter().filter_map(|view| view.spec.as_volume());
    if !is_restored && volumes.any(|spec| spec.copy_of.as_ref() == Some(volume)) {
        print::note(format!(
            "the old copy is kept until you run `{}`",
            context.command("volume prune")
        ));
    }
    Ok(())
}
