//! Decides whether a changed job goes on from its checkpoint, or starts over.
//!
//! A job that found the checkpoint of other code would deliver the old model as the new one. A job that
//! started over after a higher `ttl` would waste what was paid. So only a change of the work begins a new run.

use alloc::collections::BTreeMap;

use super::{
    JobRun,
    history::{histories, result_of},
    sweep,
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec, settings::job::KeptResults},
    id::{GroupId, LogicalNodeId},
    observed::ClusterState,
    run_record::JobHistory,
    time::Millis,
};

const BRIEF: Millis = Millis::from_secs(600);

/// How the next attempts of a job begin after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The job has not run before.
    First,
    Resumes,
    /// `up --resume` returns to the run before the current one.
    Returns,
    /// Its code, arguments or variables have changed.
    OtherWork,
    /// It was taken down or scaled to zero.
    AfterRemoval,
    /// `run` or `restart` repeats it.
    Repeated,
    /// It does not ask for its checkpoints.
    NeverResumes,
}

/// The reason why `up --resume` leaves a job in its current run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoReturn {
    NoEarlierRun,
    /// The current run has itself begun with `--resume`.
    HasResumed,
    /// Returning would set aside more work than it regains.
    HasWorkedLonger {
        current: Millis,
        earlier: Millis,
    },
    HasNoNodes,
}

/// The flags of `up` about jobs.
#[derive(Clone, Copy, Debug, Default)]
pub struct JobFlags {
    pub resumes: bool,
    pub keeps_finished: bool,
}

/// `target` with the run of each job, and the slots of its trials.
pub fn with_runs(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    JobFlags { resumes, keeps_finished }: JobFlags,
) -> ClusterShape {
    let mut shape = target.clone();
    let mut runs = BTreeMap::new();
    for new in target.groups() {
        let name = &new.group;
        let Some(settings) = target.settings(name) else { continue };
        let has_matrix = !settings.trials.is_empty();
        if settings.job.outputs.is_none() && settings.job.release_after.is_none() && !has_matrix {
            continue;
        }
        let current = new.revision;
        let mut before = live.trials(name);
        let last = live.group(name).zip(last_run(observed, live, name));
        let mut run = match last {
            Some((old, run)) if resumes && (old.revision != current || old.count == 0) => {
                let resumed = JobRun { current, was_resumed: true, ..run };
                if old.spec.does_same_work(&new.spec) {
                    resumed
                } else {
                    JobRun { changed: Some(current), kept: None, ..resumed }
                }
            }
            Some((old, run))
                if (has_matrix || !is_back(old, new)) && old.spec.does_same_work(&new.spec) =>
            {
                match interrupted_run(observed, name, &run) {
                    Ok(earlier) if resumes => {
                        before = &earlier.trials;
                        let slots = new.count.max(u32::try_from(before.len()).unwrap_or(0));
                        shape = shape.with_slots(name, |group| restart_slots(group, slots));
                        let back = returned(earlier, new);

                        // Every slot restarts, which must not repeat the trials that are kept.
                        let kept = if run.kept.is_some() {
                            before = live.trials(name);
                            after_rounds(results_of(observed, name, &run), 1)
                        } else if keeps_finished {
                            let rounds =
                                back.missed_rounds.saturating_sub(earlier.run.missed_rounds);
                            after_rounds(results_of(observed, name, &earlier.run), rounds)
                        } else {
                            back.kept
                        };
                        JobRun { kept, ..back }
                    }
                    Ok(_) | Err(_) => JobRun { current, ..run },
                }
            }
            Some(_) | None => {
                before = &[];
                JobRun::new(target.generation, current)
            }
        };

        if let Some((old, last)) = last
            && keeps_finished
            && (old.revision != current || run.born > last.born)
        {
            run.kept = results_of(observed, name, &last);
            before = live.trials(name);
        }
        if has_matrix {
            shape = sweep::arranged(&shape, live, name, before);
        }
        runs.insert(name.clone(), run);
    }
    let mut origin = shape.origin().clone();
    origin.job_runs = runs;
    shape.with_origin(origin)
}

/// The results that count for `run`. They are copied into its own history only as its slots complete.
fn results_of(observed: &ClusterState, name: &GroupId, run: &JobRun) -> Option<KeptResults> {
    let own = KeptResults { born: run.born, work: run.work(), missed_rounds: run.missed_rounds };
    let mut history = histories(observed, name).iter().filter(|known| known.run.is_same(run));
    let has_own =
        history.any(|known| known.finished.values().any(|result| result.work == own.work));
    if has_own { Some(own) } else { run.kept.or(Some(own)) }
}

/// The same results, once each slot has gone further by `rounds` that repeat nothing.
fn after_rounds(kept: Option<KeptResults>, rounds: u32) -> Option<KeptResults> {
    let kept = kept?;
    Some(KeptResults { missed_rounds: kept.missed_rounds.saturating_add(rounds), ..kept })
}

/// The number of completed trials that `target` runs again, although `up --keep-finished` would not.
pub fn repeated_trials(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    name: &GroupId,
) -> usize {
    let flags = JobFlags { resumes: false, keeps_finished: true };
    let keeping = with_runs(observed, live, target, flags);
    let finished = |shape: &ClusterShape| {
        let count = shape.group(name).map_or(0, |group| group.count);
        let slots = (0..count).map(|index| LogicalNodeId::new(name.clone(), index));
        let declared = slots.filter(|slot| shape.trial(slot).is_none_or(|trial| !trial.is_dropped));
        declared.filter(|slot| result_of(slot, observed, shape).is_some()).count()
    };
    finished(&keeping).saturating_sub(finished(target))
}

/// The run before `current`, if `current` may be a mistaken fresh start: it has nodes, and has worked for
/// less time than that run, or for less than an hour.
fn interrupted_run<'a>(
    observed: &'a ClusterState,
    name: &GroupId,
    current: &JobRun,
) -> Result<&'a JobHistory, NoReturn> {
    if current.was_resumed {
        return Err(NoReturn::HasResumed);
    }
    let all = histories(observed, name);
    let others = || all.iter().filter(|known| !known.run.is_same(current));
    // Brief runs in between were mistakes too.
    let longest = others().map(JobHistory::length).max().unwrap_or_default();
    let least = (longest.get() / 4).min(BRIEF.get());
    let earlier = others().rfind(|known| known.length().get() >= least);
    let earlier = earlier.ok_or(NoReturn::NoEarlierRun)?;

    if let Some(own) = all.iter().find(|known| known.run.is_same(current))
        && own.length() >= earlier.length().max(Millis::from_secs(3_600))
    {
        return Err(NoReturn::HasWorkedLonger { current: own.length(), earlier: earlier.length() });
    }
    if observed.group(name).is_none_or(|group| group.is_empty()) {
        return Err(NoReturn::HasNoNodes);
    }
    Ok(earlier)
}

/// Says why `up --resume` changes nothing for the job `name`. `None` if it has an effect, or if that is
/// no job with outputs.
pub fn no_return(
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    name: &GroupId,
) -> Option<NoReturn> {
    target.settings(name)?.job.outputs.as_ref()?;
    let old = live.group(name)?;
    if old.revision != target.group(name)?.revision || old.count == 0 {
        return None;
    }
    interrupted_run(observed, name, &last_run(observed, live, name)?).err()
}

/// Each slot goes one round further, so that they keep their differences.
fn restart_slots(group: &mut RunNodeGroupSpec, count: u32) {
    for index in 0..count {
        group.power = group.power.restarted_slot(index);
    }
}

fn returned(earlier: &JobHistory, group: &RunNodeGroupSpec) -> JobRun {
    let current = group.revision;
    JobRun {
        current,
        was_resumed: true,
        changed: if earlier.run.current == current { earlier.run.changed } else { Some(current) },
        missed_rounds: group.power.round(0).saturating_add(1).saturating_sub(earlier.repetition),
        ..earlier.run
    }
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
        Some(JobRun::new(record.born, current))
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
    Some(if run.born < last.born {
        Start::Returns
    } else if !run.is_same(&last) {
        if old.spec.does_same_work(&new.spec) { Start::AfterRemoval } else { Start::OtherWork }
    } else if is_repeated {
        Start::Repeated
    } else if outputs.resumes(Some(run)) {
        Start::Resumes
    } else {
        Start::NeverResumes
    })
}
