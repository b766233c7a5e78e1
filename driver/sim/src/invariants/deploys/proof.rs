//! Checks that steps which cannot be undone rest on what the world has just told the same driver.

use std::collections::BTreeMap;

use checkpoint::model::record::{RecordWrite, ShapeSource};
use reconciler_core::{
    desired::{ClusterShape, GroupKind, ProbeKind, RunNodeGroupSpec, UpdateMode},
    effect::CommandKind,
    id::{Generation, GroupId, RevisionDigest, Uuid},
    observed::{DeleteReason, NodeRecord},
};

use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::{
        event::{Event, Written},
        fleet::RUN_SUBJECT,
        model::Input,
        script::Command,
    },
    simulation::Simulation,
    world::resources::Resource,
};

pub(crate) const INVARIANTS: [Invariant; 3] = [
    invariant(
        "successor-is-proven",
        "evidence",
        "a serving node is replaced only after this driver has checked the new ones past their observation, and a lost one only by a ready candidate",
        successor_is_proven,
    ),
    invariant(
        "plan-is-listed",
        "evidence",
        "a change that creates or destroys nodes is confirmed only on a fresh listing of their provider",
        plan_is_listed,
    ),
    invariant(
        "removal-is-listed",
        "evidence",
        "a run that is down has converged only once each provider was listed",
        removal_is_listed,
    ),
];

/// A confirmation may rely on a listing of this age, in milliseconds.
const RECENT_MS: u64 = 1_000;

/// The answers that the world has given. Times are in simulated milliseconds.
#[derive(Default)]
pub(crate) struct Answers {
    /// When each probe last passed, by process and attempt.
    pub(crate) passed: BTreeMap<(usize, Uuid, ProbeKind), u64>,
    /// When an inspection last showed the workload running, by process and attempt.
    pub(crate) running: BTreeMap<(usize, Uuid), u64>,
    /// The listings that have arrived.
    pub(crate) listings: Vec<Listed>,
    /// When the operator sent the last request.
    pub(crate) requested_at: u64,
    /// When the file was last saved.
    pub(crate) saved_at: u64,
    /// The generation of the last `down`, and when the operator asked for it.
    down: Option<(Generation, u64)>,
    /// The process that began each open update, by group and target.
    updates: BTreeMap<(GroupId, RevisionDigest), usize>,
}

pub(crate) struct Listed {
    pub(crate) process: usize,
    pub(crate) provider: &'static str,
    pub(crate) asked_at: u64,
    pub(crate) arrived_at: u64,
    pub(crate) has_failed: bool,
    pub(crate) is_complete: bool,
}

pub(crate) fn wrote(sim: &mut Simulation, written: &Written<'_>) {
    // tidy: reads the format of a scenario
    let Some(row) = &written.commit.shape else { return };
    let is_down = matches!(
        sim.requests.front(),
        Some(Command::Plain(Input::Stop(subject))) if subject.starts_with(RUN_SUBJECT)
    );
    let is_new = written.shape.is_some_and(|before| before.generation < row.shape.generation);
    if is_down && is_new && row.source == ShapeSource::Cli {
        let answers = &mut sim.history.answers;
        answers.down = Some((row.shape.generation, answers.requested_at));
    }
}

/// Records the updates that a commit of `process` has begun or ended.
pub(crate) fn note_updates(sim: &mut Simulation, process: usize) {
    let known = std::mem::take(&mut sim.history.answers.updates);

    for (group, update) in sim.disk.rollouts() {
        let key = (group.clone(), update.target);
        let author = known.get(&key).copied().unwrap_or(process);
        sim.history.answers.updates.insert(key, author);
    }
}

fn candidate_can_serve(written: &Written<'_>) -> CheckResult {
    for write in &written.commit.records {
        let RecordWrite::Put(record) = write else { continue };
        let Some(Some(old)) = written.before.get(&record.slot) else { continue };
        let Some(candidate) = old.second.as_ref().map(|second| &second.record) else { continue };
        let policy = &record.policy;
        let is_promoted = record.attempt == candidate.attempt && record.revision != old.revision;
        if !is_promoted
            || policy.kind != GroupKind::Service
            || policy.update.mode != UpdateMode::Rolling
        {
            continue;
        }

        // One commit can have both the promotion and the news that came before or after it.
        unless(!candidate.is_ready() && !record.is_ready(), || {
            format!("{} takes over in stage {}", record.slot, record.stage.name().word())
        })?;
    }
    Ok(())
}

fn successor_is_proven(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(shape) = written.shape else { return Ok(()) };
    candidate_can_serve(written)?;

    for write in &written.commit.records {
        let RecordWrite::Put(record) = write else { continue };
        let Some(Some(old)) = written.before.get(&record.slot) else { continue };
        let Some(wanted) = shape.wanted(&record.slot) else { continue };
        let deletion = record.of_attempt(old.attempt).and_then(|node| node.deletion.as_ref());
        let is_replaced =
            deletion.is_some_and(|deletion| deletion.reason == DeleteReason::Replaced);
        if !is_replaced || !is_serving(sim, old, record, wanted) {
            continue;
        }

        if record.attempt == old.attempt {
            check_earlier_successors(sim, written.process, old, shape, wanted)?;
        } else {
            sim.coverage.count();
            check_proof(sim, written.process, record)
                .map_err(|why| format!("{} is promoted, but {why}", record.slot))?;
        }
    }
    Ok(())
}

/// True if `old` was ready, and the commit has no news of it but its replacement.
fn is_serving(
    sim: &Simulation,
    old: &NodeRecord,
    now: &NodeRecord,
    wanted: &RunNodeGroupSpec,
) -> bool {
    let is_well = now
        .of_attempt(old.attempt)
        .is_some_and(|node| node.stage.is_ready() && !node.is_unready() && node.outage().is_none());
    old.is_ready()
        && is_well
        && wanted.policy.kind == GroupKind::Service
        && !wanted.power.is_off(old.slot.index)
        && sim.resources.of_attempt(old.attempt.uuid).is_some_and(Resource::runs)
}

/// Without surge, `old` may go only if the nodes that were replaced before it are proven.
fn check_earlier_successors(
    sim: &Simulation,
    process: usize,
    old: &NodeRecord,
    shape: &ClusterShape,
    wanted: &RunNodeGroupSpec,
) -> CheckResult {
    let update = sim.disk.rollouts().find(|(group, _)| **group == wanted.group);
    let update = update.map(|(_, update)| update).filter(|update| update.target == wanted.revision);
    let is_successor = |node: &NodeRecord| {
        if old.revision != wanted.revision {
            return update.is_some_and(|update| node.ready_since() > Some(update.since))
                && !only_looks_new(sim, process, node);
        }
        let location = shape.placement().locate(&node.spec.provider, node.spec.site());
        node.attempt.ordinal.get() > 1 && shape.placement().mark(&location).is_none()
    };

    let nodes = sim.disk.records().filter(|node| shape.wanted(&node.slot).is_some());
    let nodes = nodes.filter(|node| node.slot.group == wanted.group && node.is_ready());
    for node in nodes.filter(|node| node.revision == wanted.revision && is_successor(node)) {
        sim.coverage.count();
        check_proof(sim, process, node)
            .map_err(|why| format!("{} is replaced, but {} {why}", old.slot, node.slot))?;
    }
    Ok(())
}

/// True if the clock has jumped, and `node` joined under an earlier driver than the one that began its
/// update. The time in its stored record is then by the old clock.
fn only_looks_new(sim: &Simulation, process: usize, node: &NodeRecord) -> bool {
    let update = (node.slot.group.clone(), node.revision);
    let began_at = sim.processes[process].began_at;

    sim.history.jumped
        && sim.history.answers.updates.get(&update) == Some(&process)
        && joined_at(sim, node).is_some_and(|at| at < began_at)
}

fn joined_at(sim: &Simulation, node: &NodeRecord) -> Option<u64> {
    let joined = sim.history.calls.iter().rfind(|call| {
        call.attempt.uuid == node.attempt.uuid
            && call.kind == CommandKind::BootstrapConvergenceObserved
    });
    joined.map(|call| call.at)
}

/// Fails unless the world has shown `node` healthy to `process` after its observation.
fn check_proof(sim: &Simulation, process: usize, node: &NodeRecord) -> CheckResult {
    if node.is_completed() {
        return Ok(());
    }

    let answers = &sim.history.answers;
    let attempt = node.attempt.uuid;
    let kinds = [ProbeKind::Liveness, ProbeKind::Readiness].into_iter();
    let passes = kinds
        .filter(|kind| node.has_probe(*kind))
        .map(|kind| answers.passed.get(&(process, attempt, kind)));
    let checked_at = passes.min().unwrap_or_else(|| answers.running.get(&(process, attempt)));
    let checked_at = *checked_at.ok_or("has passed no check of this driver")?;

    let start = joined_at(sim, node).unwrap_or(0).max(sim.processes[process].began_at);
    let seconds = sim.setup().and_then(|setup| setup.observation).unwrap_or(0);
    let end = start + seconds * 1_000;

    // A driver that hangs gets an answer later than the world gave it.
    let hung_until = sim.slow_until.max(sim.full_until).max(sim.processes[process].stalled_until);
    let is_timed = !sim.history.jumped && hung_until < checked_at;
    unless(is_timed && checked_at < end, || {
        format!("last passed at {checked_at} ms, and its observation ended at {end} ms")
    })
}

fn plan_is_listed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((row, before)) = written.commit.shape.as_ref().zip(written.shape) else {
        return Ok(());
    };

    // A generation that `autoscale` has made keeps the source of the last one, but had no plan.
    if row.shape.requested_generation() != row.shape.generation {
        return Ok(());
    }

    let answers = &sim.history.answers;
    let asked_at = match (row.source, sim.requests.front()) {
        (ShapeSource::File, _) => answers.saved_at,
        (ShapeSource::Cli, Some(Command::Plain(Input::Scale(..) | Input::Revise(..)))) => {
            answers.requested_at
        }
        _ => return Ok(()),
    };

    for group in row.shape.groups().filter(|group| adds_or_removes_nodes(sim, before, group)) {
        sim.coverage.count();
        let provider = group.spec.provider.as_str();
        let own = answers.listings.iter();
        let mut own = own.filter(|one| one.process == written.process && one.provider == provider);

        // The first listing of a driver counts from its arrival.
        let first = own.next().filter(|one| one.arrived_at + RECENT_MS >= asked_at);
        let fresh = own.filter(|one| one.asked_at + RECENT_MS >= asked_at);
        if first.into_iter().chain(fresh).all(|one| one.has_failed) {
            return Err(format!(
                "the count of {} changes, but {provider} was not listed since {asked_at} ms",
                group.group
            ));
        }
    }
    Ok(())
}

/// True if the new count of `group` is sure to create or destroy a node, but not all of them.
fn adds_or_removes_nodes(
    sim: &Simulation,
    before: &ClusterShape,
    group: &RunNodeGroupSpec,
) -> bool {
    let Some(old) = before.group(&group.group) else { return false };
    let nodes: Vec<_> = sim.disk.records().filter(|node| node.slot.group == group.group).collect();
    let is_steady = nodes.len() == old.count as usize
        && nodes.iter().all(|node| node.is_settled() && node.spec.provider == group.spec.provider);

    // Anything that could make the plan wait instead.
    let may_wait = before.groups().any(|other| !other.policy.after.is_empty())
        || sim.disk.holds().next().is_some()
        || sim.disk.rollouts().next().is_some()
        || before.schedule(&group.group).is_some()
        || before.placement().groups.contains_key(&group.group)
        || group.policy.kind == GroupKind::Job
        || !group.spec.resources().is_empty()
        || sim.resources.leases.values().any(|lease| {
            lease.slot.group == group.group
                && !nodes.iter().any(|node| node.attempt.uuid == lease.attempt)
        });

    // A stopped group gets its new nodes when it is started.
    let only_plans = group.count_on() == 0 && group.count > old.count;
    group.count > 0 && group.count != old.count && is_steady && !may_wait && !only_plans
}

fn removal_is_listed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { driver, .. } = event else { return Ok(()) };
    let answers = &sim.history.answers;
    let controller = driver.controller();
    let Some((generation, down_at)) = answers.down else { return Ok(()) };
    if controller.shape().generation != generation
        || controller.state().converged().is_none()
        || sim.history.jumped
    {
        return Ok(());
    }

    sim.coverage.count();
    for provider in controller.providers().capabilities().keys() {
        let mut own = answers.listings.iter().filter(|one| one.provider == provider.as_str());

        // A later request shows that the operator has moved on.
        let needs_complete = answers.requested_at == down_at
            && controller.cluster().run_record().fully_listed.contains(provider);
        let counts = |one: &Listed| if needs_complete { one.is_complete } else { !one.has_failed };
        if !own.any(|one| one.asked_at >= down_at && counts(one)) {
            return Err(format!("{provider} was not listed since `down` at {down_at} ms"));
        }
    }
    Ok(())
}
