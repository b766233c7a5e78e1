//! Flags that choose the overlays and env files of the cluster file.

use std::path::PathBuf;

use clap::Args;
use driver_config::Inputs;

/// The inputs of the cluster file. Every verb accepts them.
#[derive(Clone, Debug, Args)]
pub struct InputFlags {
    /// Merge this file over the cluster file. Repeatable; the run remembers it.
    #[arg(long, global = true, value_name = "FILE")]
    pub overlay: Vec<PathBuf>,
    /// Read variables for the cluster file from this file. Repeatable; the run remembers it.
    #[arg(long, global = true, value_name = "FILE")]
    pub env_file: Vec<PathBuf>,
}

impl InputFlags {
    /// The given files, with the variables of this process.
    pub(crate) fn given(&self) -> Inputs {
        let mut inputs = Inputs::from_environment();
        inputs.overlays = self.overlay.iter().map(|it| driver_config::absolute_path(it)).collect();
        inputs.env_files =
            self.env_file.iter().map(|it| driver_config::absolute_path(it)).collect();
        inputs
    }
}

/// What a run forgets or keeps when its file is applied.
#[derive(Clone, Copy, Debug, Default, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub struct ResetFlags {
    /// Set by `dev`.
    #[arg(skip)]
    pub is_development: bool,
    /// Also undo `scale` and `stop` where the file has not changed.
    #[arg(long)]
    pub reset: bool,
    /// Do not reuse the overlays and env files of the last `up`.
    #[arg(long)]
    pub reset_inputs: bool,
    /// Let jobs go on from their checkpoints, although their code, arguments or variables have changed.
    #[arg(long)]
    pub resume: bool,
    /// Leave the trials that have completed alone, although their code, arguments or variables have changed.
    #[arg(long)]
    pub keep_finished: bool,
    /// Replace the automatic certificates and their keys now.
    #[arg(long)]
    pub renew_certificates: bool,
    /// Deploy despite an older commit, a database outside a volume, secrets of another run, lost variables, or an Ingress that does not work.
    #[arg(long)]
    pub force: bool,
}
