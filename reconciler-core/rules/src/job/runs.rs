//! Decides whether a changed job goes on from its checkpoint, or starts over.
//!
//! A job that found the checkpoint of other code would deliver the old model as the new one. A job that
//! started over after a higher `ttl` would waste what was paid. So only a change of the work begins a new run.

use alloc::collections::BTreeMap;

use super::JobRun;
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::GroupId,
    observed::ClusterState,
};

/// How the next attempts of a job begin after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The job has not run before.
    First,
    Resumes,
    /// Its code, arguments or variables have changed.
    OtherWork,
    /// It was taken down or scaled to zero.
    AfterRemoval,
    /// `run` or `restart` repeats it.
    Repeated,
    /// It does not ask for its checkpoints.
    NeverResumes,
}

/// The run of each job with outputs once `target` follows `live`. `resumes` is `up --resume`.
pub fn runs_after(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    resumes: bool,
) -> BTreeMap<GroupId, JobRun> {
    let mut runs = BTreeMap::new();
    for new in target.groups() {
        let name = &new.group;
        if target.settings(name).is_none_or(|settings| settings.job.outputs.is_none()) {
            continue;
        }
        let current = new.revision;
        let run = match live.group(name).zip(last_run(observed, live, name)) {
            Some((old, run)) if resumes && (old.revision != current || old.count == 0) => {
                JobRun { current, was_resumed: true, ..run }
            }
            Some((old, run)) if !is_back(old, new) && old.spec.does_same_work(&new.spec) => {
                JobRun { current, ..run }
            }
            Some(_) | None => {
                JobRun { born: target.generation, first: current, current, was_resumed: false }
            }
        };
        runs.insert(name.clone(), run);
    }
    runs
}

const fn is_back(old: &RunNodeGroupSpec, new: &RunNodeGroupSpec) -> bool {
    old.count == 0 && new.count > 0
}

/// A job that was deployed without a run has that of its records.
fn last_run(observed: &ClusterState, live: &ClusterShape, name: &GroupId) -> Option<JobRun> {
    let current = live.group(name)?.revision;
    let known = live.origin().job_runs.get(name).filter(|run| run.current == current);
    known.copied().or_else(|| {
        let record = observed.group(name)?.records().find(|record| record.revision == current)?;
        Some(JobRun { born: record.born, first: current, current, was_resumed: false })
    })
}

/// `None` if `target` has no such job with outputs.
pub fn next_start(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    name: &GroupId,
) -> Option<Start> {
    let outputs = target.settings(name)?.job.outputs.as_ref()?;
    let new = target.group(name)?;
    let Some((old, last)) = live.group(name).zip(last_run(observed, live, name)) else {
        return Some(Start::First);
    };
    let run = target.origin().job_runs.get(name).unwrap_or(&last);
    let is_repeated = (0..new.count).any(|index| new.power.round(index) != old.power.round(index));
    Some(if (run.born, run.first) != (last.born, last.first) {
        if old.spec.does_same_work(&new.spec) { Start::AfterRemoval } else { Start::OtherWork }
    } else if is_repeated {
        Start::Repeated
    } else if outputs.resumes(Some(run)) {
        Start::Resumes
    } else {
        Start::NeverResumes
    })
}
