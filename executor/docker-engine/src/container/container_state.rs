//! Translates the engine's container state into a workload state.

use bollard::models::{
    ContainerInspectResponse, ContainerState, ContainerStateStatusEnum as Status,
};
use reconciler_model::{
    effect::{ExitStatus, HandleFacts},
    observed::ProviderMetadata,
};

/// The metadata key for the start time, which tells one run of a container from the next.
const STARTED: &str = "started";
/// The timestamp that the engine reports for an event that has not happened.
pub const NEVER: &str = "0001-01-01T00:00:00Z";
/// An exit code above this encodes the signal that killed the process.
const SIGNAL_BASE: i64 = 128;
/// The highest signal number.
const SIGNAL_MAX: i64 = 64;

/// The state of a container's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Run {
    /// It was never started.
    Never,
    Running {
        started: String,
    },
    /// It has exited. `why` is the engine's reason, if it gives one.
    Ended {
        started: String,
        status: ExitStatus,
        why: Option<String>,
    },
    /// The engine is restarting it, or reports an unknown state.
    Unclear,
}

impl Run {
    /// Reads the state of a container.
    pub fn of(container: &ContainerInspectResponse) -> Self {
        container.state.as_ref().map_or(Self::Unclear, Self::of_state)
    }

    fn of_state(state: &ContainerState) -> Self {
        let started = state.started_at.clone().filter(|at| !at.is_empty() && at != NEVER);
        match (state.status, started) {
            (Some(Status::RUNNING | Status::PAUSED | Status::STOPPING), Some(started)) => {
                Self::Running { started }
            }
            (Some(Status::CREATED | Status::EXITED | Status::DEAD | Status::REMOVING), None) => {
                Self::Never
            }
            (Some(Status::EXITED | Status::DEAD | Status::REMOVING), Some(started)) => {
                Self::Ended { started, status: exit_status(state), why: why(state) }
            }
            // A failed start leaves the container in the `created` state.
            (Some(Status::CREATED), Some(_)) => Self::Never,
            (Some(Status::RUNNING | Status::PAUSED | Status::STOPPING), None)
            | (Some(Status::RESTARTING | Status::EMPTY) | None, _) => Self::Unclear,
        }
    }

    /// The time of the last start.
    pub fn started(&self) -> Option<&str> {
        match self {
            Self::Running { started } | Self::Ended { started, .. } => Some(started),
            Self::Never | Self::Unclear => None,
        }
    }
}

/// The metadata of the workload that started at `started`.
pub fn handle(started: &str) -> ProviderMetadata {
    ProviderMetadata::new(HandleFacts::from([(STARTED.to_owned(), started.to_owned())]))
}

/// The inverse of [`handle`].
pub fn started_of(handle: &ProviderMetadata) -> Option<&str> {
    handle.get(STARTED)
}

fn exit_status(state: &ContainerState) -> ExitStatus {
    match state.exit_code {
        None => ExitStatus::Unknown,
        Some(code) if code > SIGNAL_BASE && code <= SIGNAL_BASE + SIGNAL_MAX => {
            i32::try_from(code - SIGNAL_BASE).map_or(ExitStatus::Unknown, ExitStatus::Signal)
        }
        Some(code) => i32::try_from(code).map_or(ExitStatus::Unknown, ExitStatus::Code),
    }
}

/// The engine's reason for an exit.
fn why(state: &ContainerState) -> Option<String> {
    if state.oom_killed == Some(true) {
        return Some("it ran out of memory".to_owned());
    }
    state.error.clone().filter(|error| !error.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(status: Status, started: &str, code: i64) -> Run {
        Run::of_state(&ContainerState {
            status: Some(status),
            started_at: Some(started.to_owned()),
            exit_code: Some(code),
            ..ContainerState::default()
        })
    }

    #[test]
    fn translates_engine_states() {
        let running = Run::Running { started: "t1".to_owned() };
        assert_eq!(run(Status::RUNNING, "t1", 0), running);
        assert_eq!(run(Status::PAUSED, "t1", 0), running);
        assert_eq!(run(Status::CREATED, NEVER, 0), Run::Never);
        assert_eq!(run(Status::CREATED, NEVER, 127), Run::Never);
        assert_eq!(run(Status::RESTARTING, "t1", 1), Run::Unclear);
        assert_eq!(run(Status::RUNNING, NEVER, 0), Run::Unclear);
        let ended = |code| {
            let run = run(Status::EXITED, "t1", code);
            let Run::Ended { status, .. } = run else { panic!("{run:?}") };
            status
        };
        assert_eq!(ended(0), ExitStatus::Code(0));
        assert_eq!(ended(3), ExitStatus::Code(3));
        assert_eq!(ended(137), ExitStatus::Signal(9));
        assert_eq!(ended(255), ExitStatus::Code(255));
        let nothing = ContainerState { status: None, ..ContainerState::default() };
        assert_eq!(Run::of_state(&nothing), Run::Unclear);
    }

    #[test]
    fn a_second_run_of_a_container_has_another_handle() {
        assert_ne!(handle("t1"), handle("t2"));
        assert_eq!(started_of(&handle("t1")), Some("t1"));
    }
}
