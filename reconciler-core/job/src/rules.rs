//! Gives records the terms of their group, and returns the machines of completed jobs.

use alloc::{boxed::Box, vec::Vec};

use super::{JobChange, JobRun, JobTerms, Outputs, handover::Handovers, history, sweep, together};
use crate::{
    cost::Gate,
    desired::{
        ClusterShape, GroupKind, RestartPolicy, RunNodeGroupSpec, settings::job::Preemptions,
    },
    id::{AttemptId, LogicalNodeId},
    observed::{ClusterState, GroupState, NodeRecord, NodeStage},
    time::Timestamp,
};

/// Pass it to [`ClusterState::fold_job`]. Those of one call belong in one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobDecision {
    pub slot: LogicalNodeId,
    pub attempt: AttemptId,
    pub change: JobChange,
    /// The node that made it necessary.
    pub cause: Option<LogicalNodeId>,
}

impl JobDecision {
    pub fn new(record: &NodeRecord, change: JobChange) -> Self {
        Self { slot: record.slot.clone(), attempt: record.attempt, change, cause: None }
    }
}

/// The records of jobs and of rented machines. A run of services that rents nothing has none to scan.
pub fn concerned(observed: &ClusterState) -> impl Iterator<Item = &NodeRecord> {
    let rents = !observed.prices().providers.is_empty();
    let groups = observed.groups().map(|(_, group)| group).filter(move |group| {
        rents
            || group.deletes_job()
            || group.records().next().is_some_and(|first| first.is_of_job())
    });
    let records = groups.flat_map(|group| group.records().map(AsRef::as_ref));
    records.filter(|record| record.is_of_job() || record.attempts().any(NodeRecord::has_machine))
}

pub fn decide(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Vec<JobDecision> {
    let terms =
        |record| Some(JobDecision::new(record, JobChange::Terms(new_terms(record, desired)?)));
    let mut decisions: Vec<_> = concerned(observed).filter_map(terms).collect();
    let join = |record| Some(JobDecision::new(record, JobChange::Join(new_run(record, desired)?)));
    decisions.extend(concerned(observed).filter_map(join));
    decisions.extend(recalls(observed, desired));
    let mut handovers = Handovers::new(observed, desired, now);
    for record in concerned(observed) {
        if release_time(record, observed, desired).is_some_and(|at| at <= now) {
            let release = || JobDecision::new(record, JobChange::Release);
            decisions.push(handovers.pass_on(record).unwrap_or_else(release));
        } else {
            decisions.extend(handovers.succeed(record));
        }
    }
    let mut gate = Gate::of(observed, desired);
    for wanted in desired.groups() {
        // The nodes of a failed update keep their revision, which may differ in `together`.
        let first = observed.group(&wanted.group).and_then(|group| group.records().next());
        let Some(first) = first else { continue };
        if !first.spec.is_together() {
            decisions.extend(sweep::decide(observed, desired, wanted));
        } else if history::result_of(&first.slot, observed, desired).is_none() {
            decisions.extend(together::decide(observed, wanted, gate.as_mut()));
        }
    }
    decisions
}

/// The next time at which [`decide`] has work although nothing has changed.
pub fn next_due(observed: &ClusterState, desired: &ClusterShape) -> Option<Timestamp> {
    concerned(observed).filter_map(|record| release_time(record, observed, desired)).min()
}

fn new_terms(record: &NodeRecord, desired: &ClusterShape) -> Option<JobTerms> {
    let (group, none) = (&record.slot.group, JobTerms::default());
    let ours = record.job().map_or(&none, |job| &job.terms);
    if !record.is_live() && !record.may_own() {
        return None;
    }

    let Some(wanted) = desired.group(group) else {
        let outputs = Some(default_outputs(record).filter(|_| ours.outputs.is_none())?);
        return Some(JobTerms { outputs, ..ours.clone() });
    };
    let mut theirs = desired.settings(group).map_or(&none, |settings| &settings.job).clone();
    theirs.outputs = theirs.outputs.or_else(|| default_outputs(record));

    // Another revision may write to another folder.
    let applies = wanted.revision == record.revision || ours.outputs.is_none();
    // Its slot may belong to another trial by now. An attempt on a kept machine is never `New`.
    let is_new =
        matches!(record.stage, NodeStage::New) || (ours.values.is_empty() && !record.has_run());
    theirs.values = match desired.trial(&record.slot) {
        Some(trial) if is_new => trial.values.clone(),
        Some(_) | None => ours.values.clone(),
    };
    theirs.preemptions = preemptions(desired, wanted, &theirs);
    theirs.is_failure_final = is_failure_final(desired, wanted, &theirs);
    (applies && *ours != theirs && !record.is_released()).then_some(theirs)
}

/// A file gives a rented job its outputs. This covers the others, such as one that `migrate` has moved.
fn default_outputs(record: &NodeRecord) -> Option<Outputs> {
    // Two attempts of one slot cannot share its folder of results.
    let surges = record.policy.update.surge(1) > 0;
    (record.policy.kind == GroupKind::Job && record.has_machine() && !surges).then(Outputs::default)
}

fn sets_attempts(desired: &ClusterShape, wanted: &RunNodeGroupSpec) -> bool {
    wanted.policy.restart.attempts != RestartPolicy::default().attempts
        || desired.settings(&wanted.group).is_some_and(|settings| settings.limit_attempts)
}

/// A job that fails may have had its effect already. Only one that resumes expects to run again.
fn is_failure_final(desired: &ClusterShape, wanted: &RunNodeGroupSpec, terms: &JobTerms) -> bool {
    let resumes = terms.outputs.as_ref().is_some_and(|outputs| outputs.resumes(None));
    wanted.policy.kind == GroupKind::Job && !resumes && !sets_attempts(desired, wanted)
}

fn preemptions(desired: &ClusterShape, wanted: &RunNodeGroupSpec, terms: &JobTerms) -> Preemptions {
    let group = &wanted.group;
    let saves = terms.outputs.as_ref().is_some_and(|outputs| outputs.every.is_some());
    if sets_attempts(desired, wanted) || !saves {
        return Preemptions::Counted;
    }

    let budget = &desired.run_settings().budget;
    if budget.max_total.is_some() || budget.ttl.contains_key(group) {
        Preemptions::Unlimited
    } else {
        Preemptions::Limited
    }
}

/// An attempt that has been prepared or has run stays in the run that its files belong to.
fn new_run(record: &NodeRecord, desired: &ClusterShape) -> Option<JobRun> {
    let run = desired.origin().job_runs.get(&record.slot.group)?;
    let is_fresh = record.job().is_none_or(|job| job.run.is_none() && job.prepared_at.is_none());
    (run.current == record.revision && is_fresh && record.is_live() && !record.has_run())
        .then_some(*run)
}

/// When the machine of a completed job is destroyed. `None` if it is kept, or gone already.
pub fn release_time(
    record: &NodeRecord,
    observed: &ClusterState,
    desired: &ClusterShape,
) -> Option<Timestamp> {
    let NodeStage::Dormant { completed: Some(ended), .. } = record.stage else { return None };
    let (terms, name) = (&record.job()?.terms, &record.slot.group);
    let is_rented = observed.prices().providers.contains_key(&record.spec.provider);
    let is_busy = record.is_releasing() || record.has_unfetched_outputs() || !record.is_live();
    if !is_rented
        || is_busy
        || record.has_commands()
        || record.is_released()
        || new_terms(record, desired).is_some()
    {
        return None;
    }
    let (group, wanted) = (observed.group(name)?, desired.group(name)?);
    // If one node fails, the others run again.
    let ended_peers = || group.records().filter(|it| it.is_completed() || it.is_stranded()).count();
    if record.spec.is_together() && ended_peers() < wanted.count as usize {
        return None;
    }
    // Only a confirmed plan may give up the files outside the outputs.
    let is_declared = desired.settings(name).is_some_and(|own| own.job.outputs.is_some());
    // A group that has brought no file home has probably written its results to another folder.
    let is_safe = || is_declared && has_files(group);
    // The machine would take the turn of a trial that has not run yet.
    let is_waiting =
        |trial: &NodeRecord| matches!(trial.stage, NodeStage::New) && !trial.is_stuck();
    let may_block = terms.at_once.is_some() && terms.release_after.is_some();
    if may_block && is_safe() && group.records().any(|trial| is_waiting(trial)) {
        return Some(ended);
    }
    terms.release_after.map(|time| ended.after(time)).or_else(|| is_safe().then_some(ended))
}

fn has_files(group: &GroupState) -> bool {
    group.records().filter_map(|record| record.job()?.fetched).any(|fetched| fetched.files > 0)
}

/// Completes the new attempts whose work is done already, and releases those whose work is dropped.
pub fn recalls(observed: &ClusterState, desired: &ClusterShape) -> Vec<JobDecision> {
    let mut decisions = Vec::new();
    for record in concerned(observed) {
        if let Some(result) = history::earlier_result(record, observed, desired) {
            decisions.push(JobDecision::new(record, JobChange::Recall(Box::new(result.clone()))));
        } else if sweep::is_held_in_vain(record, desired) {
            decisions.push(JobDecision::new(record, JobChange::Drop));
        }
    }
    decisions
}
