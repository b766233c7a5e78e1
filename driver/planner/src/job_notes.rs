//! Says what a plan means for the results and the machines of jobs.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    effect::CommandKind,
    id::{GroupId, LogicalNodeId},
    job::{self, NoReturn, Start},
    observed::{ClusterState, NodeRecord},
    plan::LifecyclePlan,
    tree::CollectTree as _,
};

/// The jobs that have run, and whose lease `plan` destroys.
fn destroyed<'a>(
    plan: &'a LifecyclePlan,
    cluster: &'a ClusterState,
) -> impl Iterator<Item = &'a NodeRecord> {
    let steps = plan.steps.iter().filter(|step| step.action == CommandKind::DestroyLease);
    let records = steps.filter_map(|step| cluster.record(&step.slot)?.of_attempt(step.attempt));
    records.filter(|record| record.policy.kind == GroupKind::Job && record.has_run())
}

/// True if the job has completed without a file in its outputs, so its results are elsewhere on its machine.
fn is_unsaved(record: &NodeRecord) -> bool {
    let is_empty =
        record.job().and_then(|job| job.fetched).is_some_and(|fetched| fetched.files == 0);
    record.has_machine() && record.is_live() && record.is_completed() && is_empty
}

pub(crate) fn add_notes(
    notes: &mut BTreeMap<GroupId, Vec<String>>,
    plan: &LifecyclePlan,
    cluster: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
) {
    let mut found = BTreeSet::new();
    for record in destroyed(plan, cluster) {
        let slot = &record.slot;
        let note = if is_unsaved(record) {
            format!(
                "This destroys the unfetched files of {slot}. To save them first: levelhead cp {slot}:PATH ."
            )
        } else if record.lasting_setback().is_some() && record.has_unfetched_outputs() {
            format!(
                "The outputs of {slot} could not be fetched. `down --volumes` destroys them; any other change tries again."
            )
        } else if let Some(outputs) = record.outputs().filter(|_| record.has_unfetched_outputs()) {
            format!(
                "Before a node is destroyed, its outputs are fetched to {}/{}-N.",
                outputs.to, slot.group
            )
        } else {
            continue;
        };
        found.insert((&slot.group, note));
    }
    let creates = plan.steps.iter().filter(|step| step.action == CommandKind::CreateLease);
    for name in creates.map(|step| &step.slot.group).collect_tree::<BTreeSet<_>>() {
        let Some(group) = target.group(name).filter(|it| it.policy.kind == GroupKind::Job) else {
            continue;
        };
        let terms = target.settings(name).map(|it| it.job.clone()).unwrap_or_default();
        if let Some(outputs) = &terms.outputs {
            found.insert((
                name,
                format!("{{data}}/{} is fetched to {}/{name}-N.", outputs.from, outputs.to),
            ));
            // An expired job has no nodes, but keeps its run.
            let start = job::next_start(cluster, &live.without_expiry(), target, name);
            if target.schedule(name).is_none() {
                let folder = format!("{}/{name}-N", outputs.to);
                found.extend(
                    start.and_then(|start| start_note(start, &folder)).map(|note| (name, note)),
                );
            }
        }
        let records = || cluster.group(name).into_iter().flat_map(|seen| seen.records());
        if records().any(|record| job::may_keep_machine(record, target)) {
            let note =
                "A machine that still runs is kept in place of a new rental, with an empty {data}.";
            found.insert((name, note.to_owned()));
        }
        let Some(prices) = cluster.prices().providers.get(&group.spec.provider) else { continue };
        let price = prices
            .get(&group.revision)
            .map(|it| format!(" at up to {it}/h each"))
            .unwrap_or_default();
        let note = match terms.release_after {
            _ if target.schedule(name).is_some() => continue,
            None if terms.outputs.is_some() && terms.at_once.is_some() => {
                "A machine goes to the next trial once the outputs are safe, and is destroyed after the last.".to_owned()
            }
            Some(time) => format!("Its machines are destroyed {time} after the job has ended."),
            None if terms.outputs.is_some() => {
                "Its machines are destroyed once the outputs are safe.".to_owned()
            }
            None => format!(
                "The job keeps its machines after it has ended{price}. Its provider gives no access to its files, so only `release_after` ends that."
            ),
        };
        found.insert((name, note));
    }
    for record in job::concerned(cluster).filter(|record| record.may_run() && is_remote(record)) {
        let name = &record.slot.group;
        let limit = |shape: &ClusterShape| shape.settings(name).and_then(|own| own.time_limit);
        if let Some(old) = limit(live).filter(|old| Some(*old) != limit(target)) {
            let note = format!(
                "The machine of {} keeps the time_limit of {old} until a driver has reached it. `status` shows whether it is unreachable.",
                record.slot
            );
            found.insert((name, note));
        }
    }
    for name in target.origin().job_runs.keys() {
        let count = target.group(name).map_or(0, |group| group.count);
        let slots = (0..count).map(|index| LogicalNodeId::new(name.clone(), index));
        let done = slots.filter(|slot| job::result_of(slot, cluster, target).is_some()).count();
        if done > 0 && live.group(name) != target.group(name) {
            let note = format!(
                "The trials that have completed do not run again: {done} of {count}. `levelhead run {name}` repeats all."
            );
            found.insert((name, note));
        }

        if live.group(name) != target.group(name) {
            let repeated = job::repeated_trials(cluster, live, target, name);
            if repeated > 0 {
                let note = format!(
                    "Trials that have completed run again: {repeated}. To leave them alone, use `up --keep-finished`."
                );
                found.insert((name, note));
            }
        }
    }
    for (group, note) in found {
        notes.entry(group.clone()).or_default().push(note);
    }
}

/// `folder` has the results of the last run.
fn start_note(start: Start, folder: &str) -> Option<String> {
    let why = match start {
        Start::First => return None,
        Start::Resumes => {
            return Some(format!(
                "The job resumes from its last checkpoint in {folder}, if it has one."
            ));
        }
        Start::Returns => {
            return Some(format!(
                "The job returns to the checkpoint of its previous run. The results of the current one are kept beside {folder}."
            ));
        }
        Start::NeverResumes => {
            return Some(
                "The job starts over, without its checkpoint. To resume, set `outputs.every`."
                    .to_owned(),
            );
        }
        Start::Repeated => {
            return Some(format!("The job starts over. The old results are kept beside {folder}."));
        }
        Start::OtherWork => "its code, arguments or variables have changed",
        Start::AfterRemoval => "it had no nodes",
    };
    Some(format!(
        "The job starts over, without its checkpoint, because {why}. The old results are kept beside {folder}. To go on from the checkpoint, use `up --resume`."
    ))
}

fn is_remote(record: &NodeRecord) -> bool {
    record.has_machine() || record.spec.site().is_some()
}

/// The notes for the jobs that `up --resume` leaves as they are.
pub(crate) fn resume_notes(
    cluster: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    resumes: bool,
) -> Vec<(GroupId, String)> {
    let mut notes = Vec::new();
    if !resumes {
        return notes;
    }
    for name in target.groups().map(|group| &group.group) {
        let why = match job::no_return(cluster, live, target, name) {
            None => continue,
            Some(NoReturn::NoEarlierRun) => "no earlier run of the job is known".to_owned(),
            Some(NoReturn::HasResumed) => "the job has resumed already".to_owned(),
            Some(NoReturn::HasNoNodes) => "the job has no nodes".to_owned(),
            Some(NoReturn::HasWorkedLonger { current, earlier }) => {
                format!("this run has worked for {current}, and the one before only for {earlier}")
            }
        };
        let note = format!(
            "`--resume` does not return to an earlier run, because {why}. The job stays in its current run."
        );
        notes.push((name.clone(), note));
    }
    notes
}
