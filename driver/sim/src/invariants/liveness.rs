//! The liveness phase at the end of a scenario.
//!
//! All faults stop. The run must then converge, or report a reason that an operator can resolve.

use std::time::Duration;

use checkpoint::store::ResourceStore as _;
use reconciler_core::{desired::GroupKind, resource::ResourceRecord};
use tokio::time::Instant;

use crate::{
    scenario::{
        event::Broken,
        fleet::{ATTACHED_GROUP, VOLUMES_SUBJECT},
        model::Input,
    },
    simulation::Simulation,
    supervisor::Supervisor,
};

/// How long the run has to converge without help. It exceeds every policy deadline.
const UNAIDED: Duration = Duration::from_mins(30);
/// The number of rounds of operator help after that, and the length of each.
const ROUNDS: u32 = 64;
const ROUND: Duration = Duration::from_mins(1);
/// How often in a round the simulation may end.
const PARTS: u32 = 12;

/// Runs the liveness phase. A run with resources is then taken down, and must leave none behind.
pub(crate) async fn play(supervisor: &mut Supervisor) {
    supervisor.shared.with(heal);
    settle(supervisor).await;
    if supervisor.shared.with(take_down) {
        settle(supervisor).await;
        supervisor.shared.with(|sim| {
            let left = &sim.attachments.existing;
            if sim.broken.is_none() && !left.is_empty() {
                fail(sim, format!("{left:?} are left after deleting everything"));
            }
        });
    }
}

/// Requests `down --volumes`, and returns true, if any volume or network exists.
fn take_down(sim: &mut Simulation) -> bool {
    if sim.broken.is_some() || sim.attachments.existing.is_empty() {
        return false;
    }
    sim.over = false;
    sim.request(Input::Stop(VOLUMES_SUBJECT.to_owned()));
    sim.record_activity();
    true
}

async fn settle(supervisor: &mut Supervisor) {
    let alone = Instant::now() + UNAIDED;
    while Instant::now() < alone {
        if run_round(supervisor).await {
            return;
        }
        if supervisor.shared.with(needs_help) {
            break;
        }
    }
    if supervisor.shared.with(stuck) {
        return;
    }
    for _ in 0..ROUNDS {
        supervisor.shared.with(help);
        if run_round(supervisor).await {
            return;
        }
    }
    supervisor.shared.with(|sim| {
        let reasons = sim.status.as_ref().map(|status| status.reasons.clone());
        let why = format!("the run does not settle: {reasons:?}; {:?}", sim.status);
        fail(sim, why);
    });
}

/// Runs one round. Returns true if the simulation is over.
async fn run_round(supervisor: &mut Supervisor) -> bool {
    supervisor.shared.with(finish_jobs);
    supervisor.shared.with(unblock_resources);
    for _ in 0..PARTS {
        supervisor.until(Instant::now() + ROUND / PARTS).await;
        if supervisor.shared.with(|sim| sim.over || sim.broken.is_some()) {
            return true;
        }
    }
    false
}

/// Returns true if the driver has no work and no timer, so that waiting longer would change nothing.
fn needs_help(sim: &mut Simulation) -> bool {
    sim.status.as_ref().is_some_and(|status| sim.is_at_rest(status) && status.blocked.is_empty())
}

/// Stops all faults.
fn heal(sim: &mut Simulation) {
    sim.log("faults stop");
    sim.resources.effect_faults.clear();
    sim.resources.listing_faults.clear();
    sim.resources.failing_inspections = 0;
    sim.resources.probe_faults.clear();
    sim.crash_at = None;
    sim.takeover = None;
    sim.slow_write = None;
    sim.settles = true;
    sim.status = Some(crate::simulation::RunStatus::default());
    let now = sim.now();
    for state in &mut sim.processes {
        state.stalled_until = state.stalled_until.min(now + 1);
    }
    sim.record_activity();
}

/// Makes every running job exit successfully.
fn finish_jobs(sim: &mut Simulation) {
    let Some(row) = sim.disk.shape().cloned() else { return };
    let job = |resource: &crate::world::resources::Resource| {
        let group = row.shape.group(&resource.slot.group);
        resource.runs() && group.is_some_and(|group| group.policy.kind == GroupKind::Job)
    };
    let jobs = sim.resources.leases.iter().filter(|(_, resource)| job(resource));
    for id in jobs.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
        sim.exit(&id, 0);
    }
}

/// Acts as an operator once a blocked resource has been reported: restores a lost volume, and applies
/// a file that declares it again.
fn unblock_resources(sim: &mut Simulation) {
    let is_blocked = sim.status.as_ref().is_some_and(|status| !status.blocked.is_empty());
    if !is_blocked || sim.disk.shape().is_none_or(|row| row.shape.origin().down) {
        return;
    }
    for record in sim.disk.recovered_resources().into_iter().filter(ResourceRecord::holds_data) {
        let known = &mut sim.attachments;
        known.existing.extend(known.vanished.take(&record.id));
    }
    sim.request(Input::Revise(ATTACHED_GROUP.to_owned(), 0));
}

/// Fails the simulation and returns true if the run is idle, has not converged and gives no reason.
fn stuck(sim: &mut Simulation) -> bool {
    let Some(status) = sim.status.clone() else { return false };
    let stuck = !status.converged && status.quiescent && status.idle && !status.explained();
    if stuck {
        fail(sim, format!("the run is idle, has not converged and gives no reason: {status:?}"));
    }
    stuck
}

/// Acts as an operator: releases holds, resumes updates, starts stopped groups and removes orphans.
fn help(sim: &mut Simulation) {
    let Some(status) = sim.status.clone() else { return };
    for subject in status.held {
        sim.request(Input::Release(subject));
    }
    for group in status.paused {
        sim.request(Input::Resume(group));
    }
    for group in status.off {
        sim.request(Input::Start(group));
    }
    for id in status.orphans {
        if sim.resources.leases.remove(&id).is_some() {
            sim.log(&format!("an operator removes {id}"));
            sim.record_activity();
        }
    }
}

fn fail(sim: &mut Simulation, why: String) {
    let at = sim.now();
    sim.log(&format!("BROKEN converges: {why}"));
    sim.broken.get_or_insert(Broken { law: "converges", why, at });
}
