//! Keeps finished work finished.
//!
//! An expiry, a new price or `down` removes the record of a completed job. The run's record therefore notes
//! each result, and a new attempt at the same work completes at once.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use crate::{
    desired::{ClusterShape, GroupKind, settings::job::JobRun},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, NodeRecord, NodeStage, ProviderMetadata},
    run_record::{Finished, JobHistory, RunFact},
    time::Timestamp,
};

/// The current run, and those that `up --resume` can return to.
const RUNS_KEPT: usize = 4;

pub fn histories<'a>(observed: &'a ClusterState, group: &GroupId) -> &'a [JobHistory] {
    observed.run_record().jobs.get(group).map_or(&[], Vec::as_slice)
}

/// The result of the work that `desired` gives `slot`, if that is done.
pub fn result_of<'a>(
    slot: &LogicalNodeId,
    observed: &'a ClusterState,
    desired: &ClusterShape,
) -> Option<&'a Finished> {
    let run = desired.origin().job_runs.get(&slot.group)?;
    let wanted = desired.wanted(slot)?;
    let all = histories(observed, &slot.group);
    let own = |index: u32| {
        let history = all.iter().find(|known| known.run.is_same(run))?;
        history.finished.get(&index).filter(|result| {
            result.work == run.work()
                && result.repetition == run.repetition(wanted.power.round(index))
                && result.provider == wanted.spec.provider
        })
    };
    let kept = |index: u32| {
        let kept = run.kept?;
        let history = all.iter().find(|known| known.run.born == kept.born)?;
        let repetition = wanted.power.round(index).saturating_sub(kept.missed_rounds);
        let result = history.finished.get(&index)?;
        (result.work == kept.work && result.repetition == repetition).then_some(result)
    };
    let valid = |index: u32| own(index).or_else(|| kept(index));

    let lacks_rank =
        wanted.spec.is_together() && (0..wanted.count).any(|index| valid(index).is_none());
    if lacks_rank || run.current != wanted.revision || desired.schedule(&slot.group).is_some() {
        return None;
    }
    valid(slot.index)
}

/// The result that a new attempt takes in place of a lease.
#[inline]
pub fn earlier_result<'a>(
    record: &NodeRecord,
    observed: &'a ClusterState,
    desired: &ClusterShape,
) -> Option<&'a Finished> {
    if record.policy.kind != GroupKind::Job || !matches!(record.stage, NodeStage::New) {
        return None;
    }
    let wanted = desired.wanted(&record.slot)?;
    let is_current =
        record.revision == wanted.revision && record.round == wanted.power.round(record.slot.index);
    if !is_current || !record.is_live() || record.is_open() || record.hold.is_some() {
        return None;
    }
    result_of(&record.slot, observed, desired)
}

/// The changes that bring the histories of all jobs up to date.
pub fn history_changes(observed: &ClusterState, desired: &ClusterShape) -> Vec<RunFact> {
    let removed = observed.run_record().jobs.keys().filter(|name| desired.group(name).is_none());
    let mut facts: Vec<_> = removed.map(|name| RunFact::Jobs(name.clone(), Vec::new())).collect();
    for (name, run) in
        desired.origin().job_runs.iter().filter(|(name, _)| desired.schedule(name).is_none())
    {
        let known = histories(observed, name);
        if let Some(current) = updated(observed, desired, name, run)
            && known.last() != Some(&current)
        {
            let mut all: Vec<_> =
                known.iter().filter(|other| !other.run.is_same(run)).cloned().collect();
            // A series of brief runs must not push out the one that is worth returning to.
            if all.len() >= RUNS_KEPT {
                let longest = all.iter().map(JobHistory::length).max();
                all.remove(usize::from(all.first().map(JobHistory::length) == longest));
            }
            all.push(current);
            facts.push(RunFact::Jobs(name.clone(), all));
        }
    }
    facts
}

const fn completed_at(record: &NodeRecord) -> Option<Timestamp> {
    if let NodeStage::Dormant { completed, .. } = record.stage { completed } else { None }
}

/// When `record` last brought a file home, or completed if it has no outputs.
fn result_time(record: &NodeRecord) -> Option<Timestamp> {
    if record.outputs().is_none() {
        return completed_at(record);
    }
    record.job()?.fetched.filter(|fetched| fetched.files > 0).map(|fetched| fetched.at)
}

/// `None` while `run` has no result.
fn updated(
    observed: &ClusterState,
    desired: &ClusterShape,
    name: &GroupId,
    run: &JobRun,
) -> Option<JobHistory> {
    let wanted = desired.group(name)?;
    let all =
        observed.group(name)?.records().filter_map(|record| Some((record, record.job()?.run?)));
    let records: Vec<_> = all.filter(|(_, own)| own.is_same(run)).collect();
    let latest = records.iter().filter_map(|(record, _)| result_time(record)).max()?;
    let known = histories(observed, name).iter().find(|known| known.run.is_same(run));
    let mut finished = known.map_or_else(BTreeMap::new, |known| known.finished.clone());
    for (record, own) in records {
        let has_result = result_time(record).is_some() || record.spec.is_together();
        match completed_at(record) {
            Some(at) if has_result && !record.has_unfetched_outputs() => {
                let result = Finished {
                    work: own.work(),
                    repetition: own.repetition(record.round),
                    provider: record.spec.declared().provider.clone(),
                    at,
                    fetched: record.job()?.fetched,
                    gpu: record.stage.lease()?.handle.get(ProviderMetadata::GPU).map(String::from),
                };
                finished.insert(record.slot.index, result);
            }
            None if record.may_run() => drop(finished.remove(&record.slot.index)),
            Some(_) | None => {}
        }
    }
    // Noting every fetch would write the whole record each time.
    let ended = known
        .filter(|known| latest.since(known.ended).get() <= known.length().get() / 10)
        .map(|known| known.ended);
    Some(JobHistory {
        run: *run,
        repetition: run.repetition(wanted.power.round(0)),
        began: known.map_or(latest, |known| known.began),
        ended: ended.unwrap_or(latest),
        trials: desired.trials(name).to_vec(),
        finished,
    })
}
