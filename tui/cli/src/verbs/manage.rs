//! Verbs that supervise, repair or administer a run. Doc comments here are help text.

use std::time::Duration;

use clap::Subcommand;
use tui_change::provider;
use tui_daemon::{background, hand_over, supervise};
use tui_inspect::{doctor, support, support::SupportVerb};
use tui_session::{
    args::{
        flags::{FileArg, FileFlag},
        hash::HashPrefix,
        inputs::ResetFlags,
        values::{ListenFlags, LogFormat, duration},
    },
    background::launcher::Starter,
    output::exit::Outcome,
    target::Target,
};
use tui_systemd::SystemdVerb;
use tui_volume::{volume, volume::VolumeVerb};

use crate::{
    args::recovery::RecoveryCommand,
    commands::{
        budget::BudgetVerb,
        host::HostVerb,
        image::ImageVerb,
        maintenance::MaintenanceVerb,
        orphans::OrphansVerb,
        repair::{ownership, ownership::OwnershipVerb, recovery, release},
        setup::{token, token::TokenVerb},
        supply::SupplyVerb,
    },
};

#[derive(Debug, Subcommand)]
pub(crate) enum ManageVerb {
    /// Supervise the run in the foreground.
    Driver {
        #[command(flatten)]
        file: FileArg,
        /// Minimum time between reconcile passes, to slow the driver down.
        #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = duration)]
        pace: Duration,
        /// Format of the log on stderr.
        #[arg(long, default_value = "text", hide = true)]
        #[arg(conflicts_with_all = ["background", "stop", "hand_over"])]
        log_format: LogFormat,
        /// Copy the output of all nodes to stdout, as JSON with --json.
        #[arg(long, conflicts_with_all = ["background", "stop"])]
        logs: bool,
        #[command(flatten)]
        mode: background::BackgroundFlags,
        /// The standby that --hand-over chooses, even if it can do less than the leader.
        #[arg(long, value_name = "HOST[:PID]", requires = "hand_over")]
        to: Option<String>,
        #[command(flatten)]
        listening: ListenFlags,
    },
    /// Run the driver as a service, and upgrade it.
    #[command(subcommand, visible_alias = "launchd")]
    Systemd(SystemdVerb),
    /// List, back up, restore, move or delete volumes.
    #[command(subcommand)]
    Volume(VolumeVerb),
    /// List images, or remove the unused ones that the run pulled.
    #[command(subcommand)]
    Image(ImageVerb),
    /// Show what the run costs, or clear an expired budget or ttl.
    #[command(subcommand)]
    Budget(BudgetVerb),
    /// Show the maintenance windows, or cancel a deferred change.
    #[command(subcommand)]
    Maintenance(MaintenanceVerb),
    /// Check the signatures and attestations of images.
    #[command(subcommand)]
    Supply(SupplyVerb),
    /// Prepare, list, cordon or drain SSH hosts.
    #[command(subcommand)]
    Host(HostVerb),
    /// List, destroy or adopt nodes that the journal does not know.
    #[command(subcommand)]
    Orphans(OrphansVerb),
    /// End the hold on a failing node or group, so that it is retried.
    Release {
        /// Groups such as `web`, or single nodes such as `web-0`.
        #[arg(required = true, value_name = "GROUP|NODE")]
        subjects: Vec<String>,
        /// Release whatever holds there are now.
        #[arg(short, long, conflicts_with = "confirm")]
        yes: bool,
        #[command(flatten)]
        file: FileFlag,
        /// Release only the holds shown with this hash (at least its first 12 digits).
        #[arg(long, value_name = "HASH")]
        confirm: Option<HashPrefix>,
    },
    /// List, resume, roll back or close unfinished operations.
    #[command(args_conflicts_with_subcommands = true)]
    Recovery {
        #[command(flatten)]
        file: FileFlag,
        #[command(subcommand)]
        verb: Option<RecoveryCommand>,
    },
    /// Show who owns unfinished operations, or take one over.
    #[command(subcommand)]
    Ownership(OwnershipVerb),
    /// Confirm a provider's backend after its settings changed.
    #[command(subcommand)]
    Provider(provider::ProviderVerb),
    /// Manage access tokens for the driver's network API.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Write a redacted archive for a bug report.
    #[command(subcommand)]
    Support(SupportVerb),
    /// Check the local setup, or test a provider.
    Doctor {
        #[command(flatten)]
        file: FileFlag,
        /// Run the conformance checks on this provider. They create and remove real nodes.
        #[arg(long, value_name = "NAME")]
        provider: Option<String>,
    },
}

impl ManageVerb {
    /// True if the verb's stderr is read by a program.
    pub(crate) const fn logs_json(&self) -> bool {
        matches!(self, Self::Driver { log_format: LogFormat::Json, .. })
    }

    /// True if the verb itself says whether the limits are enforced.
    pub(crate) const fn shows_cost(&self) -> bool {
        matches!(
            self,
            Self::Budget(BudgetVerb::Status { .. }) | Self::Orphans(OrphansVerb::List { .. })
        )
    }

    pub(crate) async fn run(self, target: &Target<'_>) -> Outcome {
        match self {
            Self::Driver { mode, .. } if mode.stop => {
                background::stop(&target.local("driver")?.lenient_offline()?).await
            }
            Self::Driver { mode, to, .. } if mode.hand_over => {
                hand_over::run(&target.local("driver")?.open_offline()?, to.as_deref()).await
            }
            Self::Driver { mode, pace, .. } if mode.background => {
                let context = target.local("driver")?.for_driver()?;
                background::start(&context, Starter::Driver, pace).await
            }
            Self::Driver { mode, pace, .. } if mode.launched => {
                // The plan that it waits for was made with exactly the inputs that it was given.
                let reset = ResetFlags { reset_inputs: true, ..ResetFlags::default() };
                let target = target.local("driver")?;
                let context = if mode.awaits_first_plan() {
                    target.applying(reset)
                } else {
                    target.for_driver()
                };
                Box::pin(background::run(&context?, mode, pace)).await
            }
            Self::Systemd(verb) => run_systemd(target, verb).await,
            Self::Driver { pace, log_format, logs, listening, .. } => {
                let context = target.local("driver")?.for_driver()?;
                Box::pin(supervise::run(&context, pace, log_format, logs, &listening)).await
            }
            Self::Volume(verb) => run_volume(target, verb).await,
            Self::Budget(verb @ BudgetVerb::Status { .. }) => verb.run(&target.lenient()?).await,
            Self::Budget(verb) => verb.run(&target.open()?).await,
            Self::Maintenance(verb @ MaintenanceVerb::Status { .. }) => {
                verb.run(&target.lenient()?).await
            }
            Self::Maintenance(verb) => verb.run(&target.open()?).await,
            Self::Supply(verb) => Box::pin(verb.run(&target.local("supply")?.open()?)).await,
            Self::Image(verb) => Box::pin(verb.run(&target.open()?)).await,
            Self::Host(verb) => Box::pin(verb.run(target)).await,
            Self::Orphans(verb) => verb.run(&target.open()?).await,
            Self::Release { subjects, confirm, yes, .. } => {
                release::run(&target.open()?, &subjects, confirm, yes).await
            }
            Self::Recovery { verb: verb @ (None | Some(RecoveryCommand::Show { .. })), .. } => {
                recovery::run(&target.local("recovery")?.lenient()?, verb).await
            }
            Self::Recovery { verb, .. } => recovery::run(&target.open()?, verb).await,
            Self::Ownership(verb) => ownership::run(&target.local("ownership")?.lenient()?, &verb),
            Self::Provider(verb) => provider::run(&target.local("provider")?.open()?, &verb).await,
            Self::Token(verb) => token::run(&target.local("token")?.lenient()?, &verb),
            Self::Support(verb) => {
                let Target { global, catalogue, file, .. } = *target.local("support")?;
                Box::pin(verb.run(&support::Run::find(global, catalogue, file)?)).await
            }
            Self::Doctor { provider, .. } => {
                doctor::run(&target.local("doctor")?.open()?, provider.as_deref()).await
            }
        }
    }
}

async fn run_systemd(target: &Target<'_>, verb: SystemdVerb) -> Outcome {
    let target = target.local("systemd")?;
    let context =
        if verb.starts_driver() { target.open_offline() } else { target.lenient_offline() };
    Box::pin(verb.run(&context?)).await
}

async fn run_volume(target: &Target<'_>, verb: VolumeVerb) -> Outcome {
    let is_plan =
        matches!(verb, VolumeVerb::Move(_) | VolumeVerb::Delete(_) | VolumeVerb::Prune(_));
    let context = target.local_if(!is_plan, "volume")?.open()?;
    let _shared = if is_plan { None } else { context.edit_shared()? };
    volume::run(&context, verb).await
}
