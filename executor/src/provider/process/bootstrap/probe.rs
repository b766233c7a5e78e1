//! Asks a workload by a command of its own: a child with the node's environment, directory and ports, which is ended
//! with all that it started when its time is up.
//!
//! It is marked, so that nobody takes it for a workload, and the shim kills it if the driver dies. Probes that a
//! driver of release 0.1 left running are killed before the first new one starts.

use std::fs;

use reconciler_core::{desired::ProbeKind, observed::ProbeAnswer};

use super::{
    command::{Run, failure},
    prepare::Preparation,
};
use crate::{
    plugin::ProbeCall,
    provider::{
        common::mutex::locked,
        process::{
            context::{ProcessContext, owned_by},
            error::Problem,
            os::exit_status::deadline_in,
            tree::{Role, kill_probes_in},
        },
    },
};

/// Runs the command of `ask` to its end.
pub(crate) fn ask(ground: &ProcessContext, ask: &ProbeCall) -> ProbeAnswer {
    match asked(ground, ask) {
        Ok(None) => ProbeAnswer::Passed,
        // That its program is not there, or fails, is the node's own doing.
        Ok(Some(problem @ Problem::Workload(_))) | Err(problem @ Problem::Workload(_)) => {
            ProbeAnswer::Failed(problem.told())
        }
        Ok(Some(problem)) | Err(problem) => ProbeAnswer::Unknown(problem.told()),
    }
}

/// What is wrong with the answer; nothing if it passed.
fn asked(ground: &ProcessContext, ask: &ProbeCall) -> Result<Option<Problem>, Problem> {
    let request = &ask.request;
    let dir = ground.dir(&request.slot, request.attempt);
    let owner = owned_by(&dir, request.run, &request.slot, request.attempt)?;
    let Some(owner) = owner else { return Err(Problem::NoLease(dir.path().to_owned())) };
    let spec = &request.spec;
    let name = format!("probe-{}.log", ask.kind.as_str());
    let log = dir.file(&name);
    end_older(ground)?;
    let preparation = Preparation::new(&ground.inherited, &ground.place, &dir, &owner, spec)?;
    let launch = preparation.probe(&ask.argv, name)?;
    // Its last words are those of this time.
    drop(fs::remove_file(crate::output::older(&log)));
    if let Err(error) = fs::remove_file(&log)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        return Err(Problem::io("remove", &log)(error));
    }
    let kind = (0..).zip(ProbeKind::ALL).find(|(_, kind)| *kind == ask.kind);
    let role = kind.map_or(Role::ANY_PROBE, |(number, _)| Role::Probe(number));
    let deadline = deadline_in(ask.timeout);
    let run = Run { ground, dir: &dir, attempt: owner.attempt, role, lane: None, deadline };
    let ended = run.command(launch)?;
    Ok(failure("the command", ended.as_ref(), &log, &ground.place.secrets))
}

/// Ends the probes that an earlier driver left, once: no probe of ours begins before that is over.
fn end_older(ground: &ProcessContext) -> Result<(), Problem> {
    let mut alone = locked(&ground.asks_alone);
    if !*alone {
        kill_probes_in(&ground.census, &ground.place.state_dir)?;
        *alone = true;
    }
    Ok(())
}
