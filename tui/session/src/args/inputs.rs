//! Flags that choose the overlays and env files of the cluster file.

use std::path::PathBuf;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use driver_config::Inputs;
use reconciler_core::hazard::{Allowed, Hazard};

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
    #[command(flatten)]
    pub allow: AllowFlag,
}

impl ResetFlags {
    /// The checks that `--allow` and `--force` override.
    pub fn allowed(self) -> Allowed {
        let forced: &[Hazard] = if self.force { &Hazard::FORCED } else { &[] };
        self.allow.0.hazards().chain(forced.iter().copied()).collect()
    }
}

/// The values of `--allow`. It is parsed by hand into a set, so that the flags can be copied.
#[derive(Clone, Copy, Debug, Default)]
pub struct AllowFlag(pub Allowed);

impl AllowFlag {
    const ID: &str = "allow";

    /// The empty set if the verb has no such flag.
    pub fn of(matches: &ArgMatches) -> Self {
        let given = matches.try_get_many::<Hazard>(Self::ID).into_iter().flatten().flatten();
        Self(given.copied().collect())
    }
}

impl FromArgMatches for AllowFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self::of(matches))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::of(matches);
        Ok(())
    }
}

impl Args for AllowFlag {
    fn augment_args(command: Command) -> Command {
        let flag = Arg::new(Self::ID)
            .long(Self::ID)
            .value_name("CODE")
            .action(ArgAction::Append)
            .value_delimiter(',')
            .value_parser(str::parse::<Hazard>)
            .help("Go on despite the refusal with this code. Repeatable");
        command.arg(flag)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}
