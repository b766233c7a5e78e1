//! `levelhead in-driver-pod`: takes the place of `ssh` for a driver in a cluster.

use std::path::PathBuf;

use driver_sections::ProviderRegistry;
use executor_plugin::{ExecIo, ProviderEnv};
use executor_secret::Secrets;
use reconciler_core::id::RunName;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

use super::{one, terminal};

/// The exit code with which `ssh` reports a failure of its own.
const CONNECTION_FAILED: u8 = 255;

/// Undoes the mouse reports, the hidden cursor and the screen of a console that was cut off.
const LEAVE_SCREEN: &[u8] = b"\x1b[?1000;1002;1003;1006l\x1b[?25h\x1b[?1047l";

#[derive(Debug, clap::Args)]
pub struct InDriverPod {
    /// The kind of the provider.
    kind: String,
    /// The name of the run.
    run: RunName,
    /// The provider's options, in JSON.
    options: String,
    /// The folder of the cluster file.
    base_dir: PathBuf,
    /// Give the command a terminal.
    #[arg(long)]
    terminal: bool,
    /// The command.
    #[arg(last = true)]
    command: Vec<String>,
}

pub fn run(args: &InDriverPod, catalogue: &ProviderRegistry) -> u8 {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime
        .map_err(failed)
        .and_then(|runtime| runtime.block_on(attend(args, catalogue)))
        .unwrap_or_else(|failure| {
            if args.terminal {
                print::raw(LEAVE_SCREEN);
            }
            print::message(format!(
                "cannot run a command in the driver's Pod: {}",
                failure.message
            ));
            CONNECTION_FAILED
        })
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Unavailable, error.to_string())
}

async fn attend(args: &InDriverPod, catalogue: &ProviderRegistry) -> Result<u8, Failure> {
    let factory =
        catalogue.get(&args.kind).ok_or_else(|| failed("this build lacks its provider"))?;
    let env = ProviderEnv {
        state_dir: "/nonexistent".into(),
        base_dir: args.base_dir.clone(),
        secrets: Secrets::default(),
    };
    let platform = factory
        .platform(&serde_json::from_str(&args.options).map_err(failed)?, &env)
        .map_err(failed)?;
    let (io, input, output) = ExecIo::channels();
    let stop = io.stop.clone();
    let status = async {
        platform
            .exec(&args.run, &args.command, args.terminal.then(terminal::size), io)
            .await
            .map_err(failed)
    };
    one::relay(input, output, status, stop, args.terminal).await
}
