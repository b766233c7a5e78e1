//! The subcommands of `levelhead systemd`. Doc comments here are help text.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use tui_session::{
    args::{
        flags::FileFlag,
        values::{ListenFlags, duration},
    },
    context::Context,
    output::exit::Outcome,
};

use super::{install, service::Service, status, switch};

#[derive(Debug, Args)]
pub struct StartFlags {
    #[command(flatten)]
    file: FileFlag,
    /// Give up on a driver that is not ready within this time.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = duration)]
    timeout: Duration,
}

#[derive(Debug, Subcommand)]
pub enum SystemdVerb {
    /// Write, enable and start a unit for the run.
    Install {
        #[command(flatten)]
        start: StartFlags,
        /// Install a system unit instead of a user unit. Needs root.
        #[arg(long)]
        system: bool,
        /// Print the unit instead of installing it.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        listening: ListenFlags,
    },
    /// Show the unit, its state and its binaries.
    Status(FileFlag),
    /// Restart the driver, and wait until it is ready.
    Restart(StartFlags),
    /// Switch the driver to a new binary, and switch back if it fails.
    Upgrade {
        #[command(flatten)]
        start: StartFlags,
        /// The new binary. By default, the one that runs this command.
        #[arg(long, value_name = "PATH")]
        binary: Option<PathBuf>,
    },
    /// Go back to the binary from before the last upgrade.
    Rollback {
        #[command(flatten)]
        start: StartFlags,
        /// Also restore the journal from before that upgrade. Later changes are forgotten.
        #[arg(long)]
        restore_journal: bool,
    },
    /// Stop the driver and remove the unit.
    Uninstall(FileFlag),
}

impl SystemdVerb {
    /// True if the verb starts a driver, which needs a valid file.
    pub const fn starts_driver(&self) -> bool {
        !matches!(self, Self::Status(_) | Self::Uninstall(_))
    }

    pub async fn run(self, context: &Context) -> Outcome {
        match self {
            Self::Install { system, dry_run: true, listening, .. } => {
                install::preview(context, system, &listening).await
            }
            Self::Install { start, system, listening, .. } => {
                install::run(context, system, &listening, start.timeout).await
            }
            Self::Status(_) => status::run(context).await,
            Self::Restart(start) => {
                switch::restart(Service::installed(context)?, start.timeout).await
            }
            Self::Upgrade { start, binary } => {
                switch::upgrade(Service::installed(context)?, binary, start.timeout).await
            }
            Self::Rollback { start, restore_journal } => {
                switch::rollback(Service::installed(context)?, restore_journal, start.timeout).await
            }
            Self::Uninstall(_) => install::remove(context).await,
        }
    }
}
