//! `levelhead provider`, and the check that no provider has moved away from its leases.

use std::time::Duration;

use clap::Subcommand;
use driver_client::Offline;
use driver_controller::StartMode;
use driver_protocol::released::Refusal;
use reconciler_core::id::ProviderName;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

/// The subcommands of `levelhead provider`.
#[derive(Debug, Subcommand)]
pub enum ProviderVerb {
    /// Confirm that a provider still points to the backend that has its nodes.
    Confirm {
        /// The provider, as in `[provider.NAME]`.
        name: ProviderName,
        /// Confirm even if the backend has none of the nodes, or no longer answers. They are
        /// forgotten, wherever they may still run. Also frees hosts that another journal holds.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        file: FileFlag,
    },
}

/// Confirms the backend of a provider.
pub async fn run(context: &Context, verb: &ProviderVerb) -> Outcome {
    let ProviderVerb::Confirm { name, force, .. } = verb;
    context.migrate_journal()?;
    let _shared = context.edit_shared()?;
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let done = Offline::open(&context.paths)?.confirm_backend(&options, name, *force).await?;
    let (backend, generation) = (&done.backend, done.generation);
    if context.global.json {
        print::json(&done)?;
    } else if done.changed {
        print::line(format!("provider `{name}` now uses {backend} (version {generation})"));
    } else {
        print::line(format!("provider `{name}` already uses {backend}; nothing to confirm"));
    }
    Ok(Exit::Done)
}

/// Fails if a provider with leases is missing from the file or points to another backend.
pub async fn check(context: &Context) -> Result<(), Failure> {
    Ok(check_backends(context).await?)
}

/// Like [`check`], for a driver that acts without a plan. Also fails if another journal holds the
/// run on a host.
pub async fn check_before_driving(context: &Context) -> Result<(), Failure> {
    check(context).await?;
    let Ok(offline) = Offline::open(&context.paths) else { return Ok(()) };
    Ok(offline.check_hosts(&context.options(StartMode::Waiting, Duration::ZERO)).await?)
}

async fn check_backends(context: &Context) -> Result<(), Refusal> {
    // A remote driver checks for itself, and a file that could not be read declares nothing.
    if context.remote.is_some() || context.loaded.digest.is_empty() {
        return Ok(());
    }
    // The command itself reports a journal that cannot be read.
    let Ok(offline) = Offline::open(&context.paths) else { return Ok(()) };
    offline.check_backends(&context.options(StartMode::Waiting, Duration::ZERO)).await
}

/// Like [`check`], but only warns. For commands that only read.
pub async fn warn(context: &Context) {
    if let Err(refusal) = check_backends(context).await {
        print::note(format!("warning: {}", refusal.message));
    }
}
