//! Flags that every verb accepts.

use std::path::PathBuf;

use clap::Args;

use super::values::Attach;
use crate::cli::output::style::When;

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// Directory for the run's state, by default under `~/.local/state/levelhead`.
    #[arg(long, global = true, value_name = "DIR", env = "LEVELHEAD_STATE_DIR")]
    pub(crate) state_dir: Option<PathBuf>,
    /// Print JSON on stdout, and errors as JSON on stderr.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// When to use colour. `auto` honours `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub(crate) color: When,
    #[command(flatten)]
    pub(crate) driver: Attach,
}
