//! Flags that every verb accepts.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use super::{inputs::InputFlags, values::Attach};
use crate::{cli::output::style::When, command_hint::CommandHints};

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// Directory for the run's state, by default under `~/.local/state/levelhead`.
    #[arg(long, global = true, value_name = "DIR", env = "LEVELHEAD_STATE_DIR")]
    pub(crate) state_dir: Option<PathBuf>,
    /// Print JSON on stdout, and errors as JSON on stderr.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Output format. `json` is the same as --json, and `wide` adds columns to `status`.
    #[arg(short = 'o', long = "output", global = true, value_name = "FORMAT")]
    #[arg(default_value = "text")]
    pub(crate) output_format: OutputFormat,
    /// When to use colour. `auto` honours `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub(crate) color: When,
    #[command(flatten)]
    pub(crate) inputs: InputFlags,
    #[command(flatten)]
    pub(crate) driver: Attach,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    Text,
    Wide,
    Json,
}

impl Global {
    /// Completes suggested commands with `file` and the flags that select its run.
    pub(crate) fn hints(&self, file: &Path) -> CommandHints {
        // A pasted command gets the variable from the same shell.
        let inherited = std::env::var_os("LEVELHEAD_STATE_DIR").map(PathBuf::from);
        let state_dir = self.state_dir.as_ref().filter(|dir| inherited.as_ref() != Some(dir));
        let hints = CommandHints::new(file, state_dir.map(PathBuf::as_path));
        hints.with_inputs(&self.inputs.overlay, &self.inputs.env_file).attached(self.driver.flags())
    }
}
