//! Remembers the containers that were told to stop from outside, as when their engine restarts.
//!
//! A worker then exits with 0, and would count as completed. The engine reports the signal only as an
//! event, so it is kept in a file.

use std::{fs, path::PathBuf};

use executor_util::atomic_file::{if_found, write_private};
use reconciler_model::effect::ExitStatus;

use super::container_state::Run;
use crate::context::{Container, DockerContext};

/// SIGINT, SIGQUIT, SIGTERM and SIGWINCH, as a Linux engine numbers them. Others ask for a reload.
pub(crate) const STOP_SIGNALS: [&str; 4] = ["2", "3", "15", "28"];

fn file(provider: &DockerContext, id: &str) -> PathBuf {
    provider.env.state_dir.join("interrupted").join(id)
}

/// `at` is in nanoseconds of the engine's clock.
pub(crate) fn note(provider: &DockerContext, id: &str, at: i64) {
    let file = file(provider, id);
    let folder = file.parent().map_or(Ok(()), fs::create_dir_all);
    if let Err(error) = folder.and_then(|()| write_private(&file, at.to_string().as_bytes())) {
        tracing::warn!(%error, container = id, "cannot record that a container was stopped");
    }
}

pub(crate) fn forget(provider: &DockerContext, id: &str) {
    if let Err(error) = if_found(fs::remove_file(file(provider, id))) {
        tracing::warn!(%error, container = id, "cannot remove the record of a stop");
    }
}

/// Turns the success of an interrupted container into an exit by SIGTERM.
pub(crate) fn applied(provider: &DockerContext, mut container: Container) -> Container {
    if let Run::Ended { started, status: status @ ExitStatus::Code(0), why } = &mut container.run
        && let Ok(text) = fs::read_to_string(file(provider, &container.id))
        && let (Ok(at), Ok(started)) = (text.parse::<i128>(), started.parse::<jiff::Timestamp>())
        && at >= started.as_nanosecond()
    {
        *status = ExitStatus::Signal(libc::SIGTERM);
        *why = Some("it was stopped outside Levelhead".to_owned());
    }
    container
}
