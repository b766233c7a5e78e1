//! Invariants of the job that starts together and has outputs.

use std::collections::{BTreeMap, BTreeSet};

use driver_jobs::transfer::Transfer;
use reconciler_core::{
    effect::CommandKind,
    id::{Generation, LogicalNodeId, RevisionDigest, Uuid},
    job::Chore,
    observed::{NodeRecord, NodeStage},
};

use super::{
    history::Call,
    registry::{CheckResult, Invariant, invariant, unless},
    truth::healthy,
};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{
        config::RENTED,
        resources::Origin,
        training::{Gpus, TRAIN, is_shared},
        work::Effect,
    },
};

/// An attempt and its session.
type Workload = (Uuid, Option<u64>);

#[derive(Default)]
pub(crate) struct Training {
    /// Since when another program fills the GPU of `strict`, if one does.
    pub(crate) gpu_taken_at: Option<u64>,
    pub(crate) gpus: Gpus,
    /// The attempts that have written since their outputs were last fetched.
    pub(crate) unfetched: BTreeSet<Uuid>,
    /// The attempts that have passed their machine on.
    pub(super) givers: Vec<(LogicalNodeId, Uuid)>,
    /// For a healthy workload and a rank, the workloads of that rank that have run beside it.
    met: BTreeMap<(Workload, u32), BTreeSet<Workload>>,
    /// The revisions that have sent or got the checkpoints of each run.
    runs: BTreeMap<String, BTreeSet<RevisionDigest>>,
    /// The attempt that has completed each trial.
    finished: BTreeMap<TrialId, Uuid>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TrialId {
    run: Generation,
    slot: reconciler_core::id::LogicalNodeId,
    round: u32,
}

impl TrialId {
    fn of(record: &NodeRecord) -> Option<Self> {
        Some(Self { run: record.job()?.run?.born, slot: record.slot.clone(), round: record.round })
    }
}

impl Training {
    pub(crate) fn note_run(&mut self, transfer: &Transfer) {
        let revisions = self.runs.entry(transfer.run.id.clone()).or_default();
        revisions.insert(transfer.node.request.revision);
    }
}

pub(super) const INVARIANTS: [Invariant; 8] = [
    invariant(
        "full-gpu-unused",
        "jobs",
        "a job gets no GPU whose memory another program has filled",
        full_gpu_unused,
    ),
    invariant(
        "own-failure-final",
        "jobs",
        "a job that sets neither `attempts` nor `outputs.every` is held at the first crash of its program",
        super::attempts::own_failure_is_final,
    ),
    invariant(
        "trials-keep-slots",
        "jobs",
        "while its code stays, each trial of a `matrix` has one slot, and always the same; an attempt knows its trial before it gets files",
        trials_keep_slots,
    ),
    invariant(
        "sweeps-hold",
        "jobs",
        "no trial rents a machine once two others have failed alike for good, and none has succeeded",
        sweeps_hold,
    ),
    invariant(
        "finished-work-stays",
        "jobs",
        "a trial whose machine was released does not start again in the same run and round",
        finished_work_stays,
    ),
    invariant(
        "own-checkpoints",
        "jobs",
        "a job never gets the checkpoint of other code",
        own_checkpoints,
    ),
    invariant(
        "ranks-share-files",
        "jobs",
        "with `shared`, no rank gets its files before all have stopped and were fetched from",
        ranks_share_files,
    ),
    invariant(
        "trials-take-turns",
        "jobs",
        "no trial starts, or rents a machine, while `at_once` others run or have one that runs",
        trials_take_turns,
    ),
];

fn trials_keep_slots(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    attempts_know_their_trial(sim, event)?;

    let Event::Written(written) = event else { return Ok(()) };
    let Some((old, row)) = written.shape.zip(written.commit.shape.as_ref()) else { return Ok(()) };
    let Some(job) = old.groups().find(|group| group.group.as_str() == TRAIN) else { return Ok(()) };
    let before = old.trials(&job.group);
    let after = row.shape.trials(&job.group);
    let has_same_code = row.shape.group(&job.group).is_some_and(|new| new.revision == job.revision);
    if !has_same_code || after.is_empty() {
        return Ok(());
    }

    sim.coverage.count_if(before != after);
    let distinct: BTreeSet<_> = after.iter().map(|trial| &trial.values).collect();
    let has_moved = before.iter().zip(after).any(|(old, new)| old.values != new.values);
    unless(has_moved || after.len() < before.len() || distinct.len() < after.len(), || {
        format!("the trials {before:?} have become {after:?}")
    })
}

/// The values identify a trial's results, so an attempt without them would start from zero.
fn attempts_know_their_trial(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Chore(node, Chore::Prepare), .. } = event else {
        return Ok(());
    };
    let slot = &node.request.slot;
    let is_trial = sim.disk.shape().is_some_and(|row| row.shape.trial(slot).is_some());
    let Some(job) = sim.disk.record(slot).and_then(|record| record.job()) else { return Ok(()) };

    let is_unknown = job.terms.outputs.is_some() && job.terms.values.is_empty();
    unless(is_trial && is_unknown, || format!("{slot} gets its files without its values"))
}

/// No scenario changes only the machine of the job, or asks to resume.
fn own_checkpoints(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Chore(..), .. } = event else { return Ok(()) };
    sim.coverage.count_if(sim.truth.training.runs.len() > 1);
    let mixed = sim.truth.training.runs.iter().find(|(_, revisions)| revisions.len() > 1);
    mixed.map_or(Ok(()), |(run, revisions)| {
        Err(format!("run {run} has the revisions {revisions:?}"))
    })
}

fn ranks_share_files(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Chore(node, Chore::Prepare), .. } = event else {
        return Ok(());
    };
    if !sim.setup().is_some_and(is_shared) || !node.request.spec.is_together() {
        return Ok(());
    }
    sim.coverage.count_if(
        sim.truth.lives.values().any(|life| life.slot == node.request.slot && life.has_run),
    );
    let size = sim.disk.shape().and_then(|row| row.shape.wanted(&node.request.slot));
    let mut ranks = sim.disk.records().filter(|record| {
        record.slot.group == node.request.slot.group
            && size.is_some_and(|group| record.slot.index < group.count)
    });
    let late = ranks.find(|record| record.has_unfetched_outputs());
    late.map_or(Ok(()), |late| {
        Err(format!("{} gets its files before {} was fetched from", node.request.slot, late.slot))
    })
}

fn trials_take_turns(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(at_once) = sim.setup().and_then(|setup| setup.at_once) else { return Ok(()) };
    let trials = sim.disk.records().filter(|record| record.slot.group.as_str() == TRAIN);
    let trials: BTreeMap<_, _> = trials.map(|record| (record.slot.index, record)).collect();
    let running = trials.values().filter(|record| record.may_run()).count();
    let rented = trials
        .values()
        .filter(|record| record.may_own() && record.spec.provider.as_str() == RENTED)
        .filter(|record| !record.is_machine_stopped())
        .count();
    let intents = written.commit.intents.iter();
    for intent in intents.filter(|intent| intent.slot.group.as_str() == TRAIN) {
        let kind = intent.action.kind();
        sim.coverage.count_if(kind == CommandKind::StartBootstrap && running >= at_once as usize);
        let is_over = (kind == CommandKind::StartBootstrap && running > at_once as usize)
            || (kind == CommandKind::CreateLease && rented > at_once as usize);
        if is_over {
            return Err(format!(
                "with {}, {running} trials run and {rented} are rented",
                intent.slot
            ));
        }
    }
    Ok(())
}

fn full_gpu_unused(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    /// The age of a reading that a stalled driver may still act on, in milliseconds.
    const READING_AGE_MAX: u64 = 60_000;

    let Some(since) = sim.truth.training.gpu_taken_at else { return Ok(()) };
    let is_known = since == 0 || sim.now() > since + READING_AGE_MAX;
    super::commits::each(event, |slot, before, after| {
        let Some(node) = after.filter(|node| node.spec.shape.gpus.is_some()) else { return Ok(()) };
        sim.coverage.count_if(is_known);

        let has_gpu = |node: &NodeRecord| !node.spec.assigned_gpus().is_empty();
        let was_admitted = before.and_then(|old| old.of_attempt(node.attempt)).is_some_and(has_gpu);
        unless(is_known && has_gpu(node) && !was_admitted, || {
            format!("{slot} gets a GPU that has been full since {since}")
        })
    })
}

/// True for the job `train`, and for any other that has got the default outputs of a rented machine.
fn has_outputs(sim: &Simulation, slot: &LogicalNodeId) -> bool {
    slot.group.as_str() == TRAIN
        || sim.disk.record(slot).is_some_and(|record| record.outputs().is_some())
}

/// Records a start that was applied.
pub(super) fn started(sim: &mut Simulation, call: &Call) {
    let is_late = sim.now() > call.deadline || call.process + 1 < sim.processes.len();
    let is_current =
        sim.disk.record(&call.slot).is_some_and(|record| record.attempt == call.attempt);
    let is_fetched =
        call.slot.group.as_str() == TRAIN || (is_current && has_outputs(sim, &call.slot));
    if is_late || !is_fetched {
        return;
    }
    sim.truth.training.unfetched.insert(call.attempt.uuid);
    if call.slot.group.as_str() != TRAIN {
        return;
    }

    let leases = sim.resources.leases.values().filter(|it| it.slot.group == call.slot.group);
    let running: Vec<_> = leases
        .filter(|it| it.attempt == call.attempt.uuid || healthy(sim, it.attempt).is_some())
        .collect();
    for (one, other) in running.iter().flat_map(|one| running.iter().map(move |it| (one, it))) {
        let met = sim.truth.training.met.entry(((one.attempt, one.session), other.slot.index));
        met.or_default().insert((other.attempt, other.session));
    }
}

pub(super) fn starts_together(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    if sim.setup().is_some_and(|setup| setup.at_once.is_some()) {
        return Ok(());
    }
    if let Some(((_, rank), _)) = sim.truth.training.met.iter().find(|(_, met)| met.len() > 1) {
        return Err(format!("{TRAIN}-{rank} has started again beside a peer that never stopped"));
    }
    let mut starts =
        written.commit.intents.iter().filter(|it| it.action.kind() == CommandKind::StartBootstrap);
    let Some(start) = starts.find(|it| it.slot.group.as_str() == TRAIN) else { return Ok(()) };
    let size =
        sim.disk.shape().and_then(|row| row.shape.wanted(&start.slot)).map_or(0, |it| it.count);
    sim.coverage.count_if(size > 1);
    let records = written.all.iter().chain(sim.disk.records());
    let set_up =
        records.filter(|it| it.slot.group == start.slot.group && it.stage.endpoint().is_some());
    let ranks: BTreeSet<_> = set_up.map(|it| it.slot.index).collect();
    unless((0..size).any(|rank| !ranks.contains(&rank)), || {
        format!("{} starts, but only {ranks:?} of {size} nodes are set up", start.slot)
    })
}

pub(super) fn outputs_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let attempt = &call.attempt.uuid;
    let is_unfetched = sim.truth.training.unfetched.contains(attempt)
        && sim.resources.of_attempt(*attempt).is_some();
    let is_excused = sim.history.lacked.contains(attempt)
        || sim.truth.lives.get(attempt).is_some_and(|it| it.was_misreported || it.was_left_behind);
    sim.coverage.count_if(
        call.kind == CommandKind::DestroyLease && call.slot.group.as_str() == TRAIN && !is_excused,
    );
    unless(call.kind == CommandKind::DestroyLease && is_unfetched && !is_excused, || {
        format!("{} is destroyed with outputs that were not fetched", call.slot)
    })
}

pub(super) fn paying_stops(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { .. } = event else { return Ok(()) };
    sim.coverage.count_if(sim.disk.records().any(|record| {
        record.slot.group.as_str() == TRAIN
            && record.spec.provider.as_str() == RENTED
            && record.is_completed()
    }));
    let rented = sim
        .resources
        .leases
        .values()
        .filter(|it| it.provider == RENTED && it.origin == Origin::Ours);
    let mut of_job = rented
        .filter(|it| it.slot.group.as_str() == TRAIN && !sim.history.lacked.contains(&it.attempt));
    let left = of_job.find(|it| {
        sim.disk.record(&it.slot).is_some_and(|record| record.is_completed())
            && sim.truth.lives.get(&it.attempt).is_some_and(|life| !life.was_misreported)
    });
    left.map_or(Ok(()), |it| Err(format!("{} has completed, and is still rented", it.slot)))
}

pub(super) fn note_finished(sim: &mut Simulation) {
    for record in
        sim.disk.records().filter(|record| record.is_released() && !record.spec.is_together())
    {
        if let Some(trial) = TrialId::of(record) {
            sim.truth.training.finished.entry(trial).or_insert(record.attempt.uuid);
        }
    }
}

fn finished_work_stays(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(_) = event else { return Ok(()) };
    // A journal from a backup may not know the result.
    if !sim.history.lacked.is_empty() {
        return Ok(());
    }
    for record in sim.disk.records() {
        let finisher =
            TrialId::of(record).and_then(|trial| sim.truth.training.finished.get(&trial));
        let is_later = finisher.is_some_and(|attempt| *attempt != record.attempt.uuid);
        sim.coverage.count_if(is_later);
        unless(is_later && record.may_run(), || {
            format!("{} has completed, and runs again", record.slot)
        })?;
    }
    Ok(())
}

fn sweeps_hold(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(_) = event else { return Ok(()) };
    let of_job = || {
        sim.disk
            .records()
            .filter(|record| record.slot.group.as_str() == TRAIN && !record.spec.is_together())
    };
    for trial in
        of_job().filter(|trial| trial.spec.provider.as_str() == RENTED && trial.own_failures() == 0)
    {
        let peers =
            || of_job().filter(|peer| peer.revision == trial.revision && peer.round == trial.round);
        let crashes: Vec<_> = peers()
            .filter(|peer| peer.is_stuck())
            .filter_map(|peer| peer.job()?.crash.as_ref())
            .collect();
        let [first, second] = crashes[..] else { continue };
        if first.signature != second.signature || peers().any(|peer| peer.stage.is_completed()) {
            continue;
        }
        sim.coverage.count();
        let was_held = trial.job().is_some_and(|job| job.held_with_sweep.is_some());
        let rents = matches!(trial.stage, NodeStage::LeaseRequested)
            && trial.since > first.at.max(second.at);
        unless(rents && !was_held, || {
            format!("{} rents a machine for a sweep that fails", trial.slot)
        })?;
    }
    Ok(())
}
