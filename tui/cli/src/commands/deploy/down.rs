//! `levelhead down`: removes every node.

use clap::Args;
use driver_protocol::Edit;
use tui_change::change::entry;
use tui_daemon::background;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags, FileArg, Volumes},
    context::Context,
    output::exit::{Exit, Outcome},
};
use tui_volume::volume;

#[derive(Debug, Args)]
pub(crate) struct Down {
    #[command(flatten)]
    pub(crate) file: FileArg,
    #[command(flatten)]
    data: Volumes,
    #[command(flatten)]
    how: ConfirmFlags,
    #[command(flatten)]
    flags: ApplyFlags,
}

pub(crate) async fn run(context: &Context, args: &Down) -> Outcome {
    let exit =
        entry::removing(context, Edit::Down, "down", args.data, &args.how, &args.flags).await?;
    if args.data.volumes {
        volume::note_snapshots(context);
        if exit == Exit::Done
            && !args.how.dry_run
            && let Some(server) = tui_server::running()
        {
            server.purge()?;
        }
    }
    if matches!(exit, Exit::Done | Exit::Partial) && !args.how.dry_run {
        background::stop_after_down(context, !args.flags.detach).await?;
    }
    Ok(exit)
}
