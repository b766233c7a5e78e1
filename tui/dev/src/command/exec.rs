//! `dev --exec`: waits until everything is ready, and runs one command.

use std::os::unix::process::ExitStatusExt as _;

use driver_api::Update;
use driver_client::DriverClient;
use driver_protocol::RunView;
use executor_secret::variables::Variables;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};
use tui_text::{node_status::NodeStatus, quotes::brief};

use super::session::Session;
use crate::project::Project;

/// A service is retried for ever, but nobody is there to fix it.
const FAILURES_MAX: u32 = 5;

/// Ends the command if `dev` gets a signal.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(pid) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            // It may just have ended.
            kill_process(pid, Signal::TERM).unwrap_or_default();
        }
    }
}

impl Session<'_> {
    /// Returns the status of `command`.
    pub(super) async fn exec(&mut self, link: &DriverClient, command: &str) -> Result<u8, Failure> {
        let generation = self.live().map(|live| live.generation);
        let mut updates = link.watch();
        loop {
            let Update::View(view) = updates.next_update().await? else { continue };
            Box::pin(self.show_news(link, &view, updates.resources())).await?;
            if Some(view.generation) >= generation && is_ready(&self.project, &view)? {
                break;
            }
        }
        print::note(format!("running {command}"));
        let failed = |error| Failure::internal("cannot run the command", &error);
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).envs(file_variables(&self.project));
        let status = Running(shell.spawn().map_err(failed)?).0.wait().await.map_err(failed)?;
        let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal));
        Ok(code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX))
    }
}

fn is_ready(project: &Project, view: &RunView) -> Result<bool, Failure> {
    for node in view.nodes.iter().filter(|node| project.needed.contains(&node.slot.group)) {
        let status = NodeStatus::of(node);
        if status == NodeStatus::Held || (!node.ready && node.failures >= FAILURES_MAX) {
            let why = brief(node.last_error.as_deref().unwrap_or(&node.reason));
            let message = format!("the command was not run, because {} fails: {why}", node.slot);
            return Err(
                Failure::new(Exit::Partial, message).hint(format!("levelhead logs {}", node.slot))
            );
        }
    }
    if view.state == driver_protocol::RunState::Held {
        let details = tui_change::change::wait::problem_lines(&project.context, view);
        return Err(Failure {
            details,
            ..Failure::new(Exit::Partial, "the command was not run, because the run is held")
        });
    }
    Ok(view.state == driver_protocol::RunState::Converged)
}

/// The variables that the processes of a converted project get from its files, unless the shell has them.
fn file_variables(project: &Project) -> Vec<(String, String)> {
    let mut variables = Variables::new(Variables::of_process());
    let mut names = Vec::new();
    for file in [".env", ".env.local"] {
        if !project.converted_from.is_empty() && project.base.join(file).is_file() {
            match variables.read(&project.base, file) {
                Ok(found) => names.extend(found),
                Err(error) => {
                    print::note(format!("warning: the command does not get {file}: {error}"));
                }
            }
        }
    }
    names
        .into_iter()
        .filter_map(|name| Some((name.clone(), variables.get(&name)?.value.clone().ok()?)))
        .collect()
}
