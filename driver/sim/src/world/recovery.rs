//! The loss of the driver's server, after which a driver has an old copy of the journal, or lacks code.

use std::collections::BTreeSet;

use checkpoint::memory::MemoryStore;
use driver_event_loop::EventLoop;
use reconciler_core::{
    desired::ClusterShape,
    effect::CommandKind,
    hazard::{Allowed, Hazard},
    id::{RevisionDigest, Uuid},
};

use super::resources::Resource;
use crate::{
    bugs::defects::Defect,
    invariants::{
        deploys::oracle::Oracle,
        history::{Call, History},
    },
    scenario::script::Command,
    simulation::Simulation,
};

#[derive(Default)]
pub(crate) struct Recovery {
    /// Without one, the run continues with an empty journal.
    pub(super) copy: MemoryStore,
    /// The number of releases that the copy has.
    releases: usize,
    /// The attempts that had begun when the copy was made.
    attempts: BTreeSet<Uuid>,
    /// True from the loss until `up` is answered. Drivers only observe meanwhile.
    pub(crate) awaits_up: bool,
    /// The version of the file at the loss, if there was one.
    pub(crate) file_at_loss: Option<u64>,
    /// The attempts that ran then, as the file declares them.
    pub(crate) survivors: BTreeSet<Uuid>,
    /// The attempts whose requested restart is still open in the copy.
    pub(crate) restarting: BTreeSet<Uuid>,
    pub(crate) lacks_code: bool,
}

pub(crate) fn copy_journal(sim: &mut Simulation) {
    sim.recovery.copy = sim.disk.restart().0;
    sim.recovery.releases = sim.truth.releases.len();
    sim.recovery.attempts = sim.truth.lives.keys().copied().collect();
}

/// Kills the driver, replaces the journal with its copy, and requests `up`.
pub(crate) fn lose_server(sim: &mut Simulation) {
    let Some(shape) = sim.file.1.clone() else { return };
    (0..sim.processes.len()).for_each(|process| sim.kill(process));
    let mut disk = sim.recovery.copy.restart().0;
    while disk.fence() <= sim.disk.fence() {
        disk = disk.restart().0;
    }
    sim.disk = disk;
    sim.truth.oracle = Oracle::default();
    sim.truth.releases.truncate(sim.recovery.releases);
    let leases = || sim.resources.leases.values().filter(|lease| lease.runs());
    let is_alone = |lease: &Resource| leases().filter(|one| one.slot == lease.slot).count() == 1;
    let survivors = leases().filter(|lease| is_declared(lease, &shape) && is_alone(lease));
    sim.recovery.survivors = survivors.map(|lease| lease.attempt).collect();
    sim.recovery.restarting = restarting(&sim.disk);
    sim.recovery.file_at_loss = Some(sim.file.0);
    sim.recovery.awaits_up = true;
    forget_journal(&mut sim.history);
    // No driver can know of an attempt that both began and ended after the copy.
    sim.history.destroyed.retain(|attempt| sim.recovery.attempts.contains(attempt));
    sim.requests.clear();
    sim.command(Command::Up);
}

fn restarting(journal: &MemoryStore) -> BTreeSet<Uuid> {
    let Some(row) = journal.shape() else { return BTreeSet::new() };
    let behind = journal.records().filter(|node| {
        let group = row.shape.wanted(&node.slot);
        group.is_some_and(|group| node.round < group.power.round(node.slot.index))
    });
    behind.map(|node| node.attempt.uuid).collect()
}

pub(crate) fn is_declared(lease: &Resource, shape: &ClusterShape) -> bool {
    let Some((group, revision)) = shape.wanted(&lease.slot).zip(lease.revision) else {
        return false;
    };
    !revision.is_other_than(group.revision)
}

/// Keeps only what the providers have seen.
fn forget_journal(history: &mut History) {
    let old = std::mem::take(history);
    history.calls = old.calls;
    history.causes = old.causes;
    history.causes.extend(&old.destroyed);
    history.causes.extend(stopped(&history.calls));
    history.destroyed = old.destroyed;
    history.jumped = old.jumped;
}

/// The attempts whose workload a driver has stopped and not started again. A copy may have them running.
fn stopped(calls: &[Call]) -> BTreeSet<Uuid> {
    let mut stopped = BTreeSet::new();
    for call in calls {
        if call.kind == CommandKind::CancelBootstrap {
            stopped.insert(call.attempt.uuid);
        } else if call.kind == CommandKind::StartBootstrap && call.answered {
            stopped.remove(&call.attempt.uuid);
        }
    }
    stopped
}

/// The file as `up` applies it. On a server, it adopts the run's own nodes.
pub(crate) fn as_sent(sim: &Simulation, shape: &ClusterShape) -> ClusterShape {
    let mut origin = shape.origin().clone();
    origin.options.adopts =
        sim.recovery.awaits_up && sim.defect != Some(Defect::SurvivorsNotAdopted);
    origin.options.keeps_release =
        matches!(sim.defect, Some(Defect::RetrySkipped | Defect::SecretsUncompared));
    origin.options.release.allowed = allowed(sim);
    shape.with_origin(origin)
}

/// The hazards that the driver takes as allowed.
fn allowed(sim: &Simulation) -> Allowed {
    let asked = sim.truth.refusals.allowed;
    let is_blanket = sim.defect == Some(Defect::AllowLiftsAll) && asked != Allowed::NONE;
    if is_blanket || sim.defect == Some(Defect::RefusedTooLate) {
        return Hazard::ALL.into_iter().collect();
    }

    let unchecked = (sim.defect == Some(Defect::EmptyDataUnchecked)).then_some(Hazard::EmptyData);
    asked.hazards().chain(unchecked).collect()
}

/// Tells a driver which code it lacks, if that has changed.
pub(crate) fn report_code(sim: &Simulation, driver: &mut EventLoop) {
    let mut missing: BTreeSet<RevisionDigest> = BTreeSet::new();
    if sim.recovery.lacks_code && sim.defect != Some(Defect::MissingCodeIgnored) {
        missing.extend(driver.controller().shape().groups().map(|group| group.revision));
    }
    if missing != driver.controller().cluster().conditions().missing_code {
        driver.set_missing_code(missing);
    }
}
