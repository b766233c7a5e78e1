//! Runs command probes with the node's environment, directory and ports.
//!
//! A probe that times out is killed with everything that it started. It is marked so that it is not
//! mistaken for a workload, and the shim kills it if the driver dies. Probes that a driver of
//! release 0.1 left running are killed before the first new one starts.

use std::fs;

use executor_os::tag::Role;
use executor_plugin::ProbeCall;
use executor_util::mutex::locked;
use reconciler_model::{desired::ProbeKind, observed::ProbeAnswer};

use super::{
    command::{Run, failure},
    prepare::Preparation,
};
use crate::{
    context::{ProcessContext, owned_by},
    error::Problem,
    os::exit_status::deadline_in,
    tree::kill_probes_in,
};

/// Runs one probe to completion.
pub(crate) fn run(provider: &ProcessContext, call: &ProbeCall) -> ProbeAnswer {
    match execute(provider, call) {
        Ok(None) => ProbeAnswer::Passed,
        // A missing or failing program is the node's fault.
        Ok(Some(problem @ Problem::Workload(_))) | Err(problem @ Problem::Workload(_)) => {
            ProbeAnswer::Failed(problem.message())
        }
        Ok(Some(problem)) | Err(problem) => ProbeAnswer::Unknown(problem.message()),
    }
}

/// Returns the reason why the probe failed, or `None` if it passed.
fn execute(provider: &ProcessContext, call: &ProbeCall) -> Result<Option<Problem>, Problem> {
    let request = &call.request;
    let dir = provider.dir(&request.slot, request.attempt);
    let owner = owned_by(&dir, request.run, &request.slot, request.attempt)?;
    let Some(owner) = owner else { return Err(Problem::NoLease(dir.path().to_owned())) };
    let name = format!("probe-{}.log", call.kind.as_str());
    let log = dir.file(&name);
    kill_old_probes(provider)?;
    let preparation = Preparation::new(provider, &dir, &owner, &call.request)?;
    let launch = preparation.probe(&call.argv, name)?;
    // Remove the old log, so that the last lines come from this run only.
    drop(fs::remove_file(executor_output::older(&log)));
    if let Err(error) = fs::remove_file(&log)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        return Err(Problem::io("remove", &log)(error));
    }
    let kind = (0..).zip(ProbeKind::ALL).find(|(_, kind)| *kind == call.kind);
    let role = kind.map_or(Role::ANY_PROBE, |(number, _)| Role::Probe(number));
    let deadline = deadline_in(call.timeout);
    let run =
        Run { provider, dir: &dir, attempt: owner.attempt, role, attempt_lock: None, deadline };
    let ended = run.command(launch)?;
    Ok(failure("the command", ended.as_ref(), &log, &provider.env.secrets))
}

/// Kills the probes that an earlier driver left, once. No new probe starts until that is done.
fn kill_old_probes(provider: &ProcessContext) -> Result<(), Problem> {
    let mut done = locked(&provider.old_probes_killed);
    if !*done {
        kill_probes_in(&provider.process_table, &provider.env.state_dir)?;
        *done = true;
    }
    Ok(())
}
