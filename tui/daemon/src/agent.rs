//! `levelhead agent`: runs a workload and exits with its status.

use std::{ffi::OsString, io, process::ExitCode};

use executor_agent::{AgentError, Ended, Settings};
use reconciler_core::effect::ExitStatus;
use tracing::level_filters::LevelFilter;
use tui_session::output::exit::{Exit, Failure, chain};

/// A shell reports death by a signal as this number plus the signal's.
const BY_SIGNAL: i32 = 128;
/// Process 1 cannot be killed by a signal that it sends to itself.
const INIT_PID: u32 = 1;

/// Runs `command` under an agent that is configured by the environment.
pub fn run(command: &[OsString]) -> Result<ExitCode, Failure> {
    let settings = Settings::read(|name| std::env::var(name).ok()).map_err(|error| {
        let text =
            format!("the agent's environment variables are missing or invalid: {}", chain(&error));
        Failure::new(Exit::Usage, text).hint(
            "the driver starts the agent itself for groups with `join = { mode = \"agent\" }`",
        )
    })?;
    // `RUST_LOG` is meant for the workload, so the agent ignores it.
    let log = tracing_subscriber::fmt().with_max_level(LevelFilter::INFO).with_ansi(false);
    log.with_writer(io::stderr).init();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::internal("cannot start the runtime", &error))?;
    let ended = runtime.block_on(executor_agent::run(settings, command));
    // A write to a blocked stdout must not prevent the exit.
    runtime.shutdown_background();
    match ended.map_err(|error: AgentError| Failure::internal("cannot start the agent", &error))? {
        Ended::Exited(status) => Ok(exit_like(&status)),
        Ended::Refused(why) => {
            let text = format!("the driver rejected this agent: {why}; nothing was started");
            Err(Failure::new(Exit::Refused, text))
        }
    }
}

/// Executes the workload as the child of the agent with process ID `agent`. Returns only on
/// failure.
pub fn below(agent: u32, command: &[OsString]) -> Failure {
    let error = executor_agent::exec_as_agent_child(agent, command);
    let program = command.first().map_or_else(String::new, |name| name.display().to_string());
    Failure::new(Exit::Invalid, format!("cannot start {program}: {error}"))
}

/// Exits like the workload did: with its code, or by its signal where possible.
fn exit_like(status: &ExitStatus) -> ExitCode {
    let code = match status {
        ExitStatus::Code(code) => *code,
        ExitStatus::Signal(signal) => {
            if std::process::id() != INIT_PID
                && let Err(error) = signal_hook::low_level::emulate_default_handler(*signal)
            {
                tracing::debug!(%error, "cannot re-raise the workload's signal");
            }
            BY_SIGNAL.saturating_add(*signal)
        }
        ExitStatus::Unknown => 1,
    };
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}
