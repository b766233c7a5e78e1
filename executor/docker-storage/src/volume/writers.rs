//! Pauses the containers that write to a volume.

use std::{env, io, process::Command, time::Instant};

use bollard::Docker;
use executor_docker_engine::{Engine, error::EngineError};
use executor_os::sys::is_watchdog;
use executor_volume::{
    backend::Part,
    pause::{self, Writer, Writers},
};

use super::named::{NamedVolumes, wait};

const WATCHDOG_MODE: &str = "resume-containers";
/// The address of a watchdog's engine, as JSON.
const HOST_VAR: &str = "LEVELHEAD_ENGINE";

executor_os::constructor!(CONSTRUCTOR, before_main);

extern "C" fn before_main() {
    if is_watchdog(WATCHDOG_MODE) {
        pause::watch(&resume_from_watchdog)
    }
}

impl Writers for NamedVolumes {
    fn list(&self, part: Part<'_>) -> io::Result<Vec<Writer>> {
        let mut writers = Vec::new();
        for (container, user) in self.containers(part)? {
            if !user.running || !user.writes {
                continue;
            }
            if !user.is_node {
                return Err(io::Error::other(format!("{} is not part of the run", user.name)));
            }
            writers.push(Writer { id: container.id, is_paused: container.paused });
        }

        writers.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(writers)
    }

    fn pause(&self, id: &str, deadline: Instant) -> io::Result<()> {
        let pause = |client: Docker| async move { client.pause_container(id).await };
        wait(self.engine.call(deadline, pause))
    }

    fn resume(&self, id: &str) -> io::Result<()> {
        wait(resume(&self.engine, id))
    }

    fn watchdog(&self) -> io::Result<Command> {
        let mut command = pause::watchdog_command(WATCHDOG_MODE, &CONSTRUCTOR)?;
        command.env(HOST_VAR, serde_json::to_string(&self.engine.host)?);
        // The paths of its certificates may be relative.
        command.current_dir(".");
        Ok(command)
    }
}

fn resume_from_watchdog(id: &str) -> io::Result<()> {
    let host = serde_json::from_str(&env::var(HOST_VAR).map_err(io::Error::other)?)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(resume(&Engine::new(host), id)).map_err(io::Error::other)
}

async fn resume(engine: &Engine, id: &str) -> Result<(), EngineError> {
    let unpause = |client: Docker| async move { client.unpause_container(id).await };
    let Err(refusal) = engine.call(Engine::inspect_deadline(), unpause).await else {
        return Ok(());
    };

    // The engine also refuses if the container is not paused.
    match engine.inspect_container(id, Engine::inspect_deadline()).await {
        Ok(found) if found.state.as_ref().is_some_and(|state| state.paused == Some(false)) => {
            Ok(())
        }
        Err(error) if error.is_absence() => Ok(()),
        Ok(_) | Err(_) => Err(refusal),
    }
}
