//! The subcommands of `levelhead maintenance`.

use std::time::Duration;

use clap::Subcommand;
use driver_protocol::{Edit, query};
use tui_change::change::{apply, request::ChangeRequest};
use tui_session::{
    args::flags::{ApplyFlags, FileFlag},
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print,
    },
};

use super::status;

/// The longest wait for the driver to accept a cancellation.
const TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceVerb {
    /// Show the windows, when they open, and the change that waits for one.
    Status {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Drop the deferred change until the file changes again.
    Cancel {
        /// Accepted as on other commands. This one never asks.
        #[arg(long, short, hide = true)]
        yes: bool,
        #[command(flatten)]
        file: FileFlag,
    },
}

impl MaintenanceVerb {
    pub(crate) async fn run(self, context: &Context) -> Outcome {
        match self {
            Self::Status { .. } => status::run(context).await,
            Self::Cancel { .. } => Box::pin(cancel(context)).await,
        }
    }
}

async fn cancel(context: &Context) -> Outcome {
    let deferred = context.query(query::Maintenance).await?.and_then(|view| view.deferred);
    let waits = deferred.is_some_and(|deferred| !deferred.cancelled);
    if waits {
        let flags = ApplyFlags::unasked(TIMEOUT);
        let request = ChangeRequest { is_step: true, ..ChangeRequest::new(context, &flags) };
        apply::change(request, Edit::CancelDeferred, "maintenance cancel", None).await?;
    }
    if context.global.json {
        print::json(&serde_json::json!({ "cancelled": waits }))?;
    } else if waits {
        print::line("cancelled; the driver does not apply the file until it changes again");
    } else {
        print::line("no change is deferred");
    }
    Ok(Exit::Done)
}
