//! The subcommands of `levelhead recovery`.

use clap::Subcommand;
use reconciler_core::id::OperationId;
use tui_session::args::flags::{ChangeFlags, FileFlag};

#[derive(Debug, Subcommand)]
pub(crate) enum RecoveryCommand {
    /// Show an operation and all its steps.
    Show {
        /// The operation's number, as listed by `levelhead recovery`.
        #[arg(value_name = "ID", value_parser = operation)]
        id: OperationId,
        #[command(flatten)]
        file: FileFlag,
    },
    /// Release the group's holds and continue the operation.
    Resume {
        /// The operation's number, as listed by `levelhead recovery`.
        #[arg(value_name = "ID", value_parser = operation)]
        id: OperationId,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Return the group to its state before the operation.
    Rollback {
        /// The operation's number, as listed by `levelhead recovery`.
        #[arg(value_name = "ID", value_parser = operation)]
        id: OperationId,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Release the group's holds and close the operation unfinished.
    Release {
        /// The operation's number, as listed by `levelhead recovery`.
        #[arg(value_name = "ID", value_parser = operation)]
        id: OperationId,
        #[command(flatten)]
        change: ChangeFlags,
    },
}

fn operation(text: &str) -> Result<OperationId, String> {
    let number: Result<u64, _> = text.parse();
    number.map(OperationId::new).map_err(|_bad| format!("`{text}` is not an operation number"))
}
