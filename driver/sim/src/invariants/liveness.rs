//! The liveness phase at the end of a scenario.
//!
//! All faults stop. The run must then converge, or report a reason that an operator can resolve.

use std::{collections::BTreeMap, time::Duration};

use checkpoint::store::ResourceStore as _;
use reconciler_core::{desired::GroupKind, id::GroupId, resource::ResourceRecord};
use tokio::time::Instant;

use super::{
    registry,
    room::{Shortage, shortage},
};
use crate::{
    scenario::{
        event::Event,
        fleet::{ATTACHED_GROUP, VOLUMES_SUBJECT},
        model::{CrashPoint, Input},
        script::Command,
    },
    simulation::Simulation,
    supervisor::Supervisor,
    world::{hosts::HOSTS, work::BAD_SETUP},
};

/// How long the run has to converge without help. It exceeds every policy deadline.
const UNAIDED: Duration = Duration::from_mins(30);
/// The number of rounds of operator help after that, and the length of each.
const ROUNDS: u32 = 64;
const ROUND: Duration = Duration::from_mins(1);
/// How often in a round the simulation may end.
const PARTS: u32 = 12;

/// Runs the liveness phase. A run with a setup then has a failover. A run with resources is taken
/// down last, and must leave none behind.
pub(crate) async fn play(supervisor: &mut Supervisor) {
    supervisor.shared.with(heal);
    settle(supervisor).await;
    if supervisor.shared.with(begin_failover) {
        supervisor.apply_input(&Input::Crash(CrashPoint::Now, 1));
        settle(supervisor).await;
    }
    if supervisor.shared.with(take_down) {
        settle(supervisor).await;
        supervisor.shared.with(|sim| {
            let left = &sim.attachments.existing;
            if sim.broken.is_none() && !left.is_empty() {
                sim.fail("converges", format!("{left:?} are left after deleting everything"));
            }
        });
    }
}

/// Returns true if a standby is to take over the settled run.
fn begin_failover(sim: &mut Simulation) -> bool {
    if sim.broken.is_some() || sim.config.is_none() {
        return false;
    }
    (sim.over, sim.truth.settled_at) = (false, sim.truth.last_settled);
    sim.truth.disturbed.clear();
    sim.record_activity();
    true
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
    supervisor.shared.with(|sim| sim.log(&format!("the run needs help: {:?}", sim.status)));
    if supervisor.shared.with(stuck) {
        return;
    }
    supervisor.shared.with(|sim| registry::check(sim, &Event::Waits));
    for _ in 0..ROUNDS {
        supervisor.shared.with(lift_limits);
        supervisor.shared.with(help);
        if run_round(supervisor).await {
            return;
        }
    }
    supervisor.shared.with(|sim| {
        let reasons = sim.status.as_ref().map(|status| status.reasons.clone());
        let why = format!("the run does not settle: {reasons:?}; {:?}", sim.status);
        sim.fail("converges", why);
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

/// Returns true if the driver has no timer and has changed nothing for a while, so that waiting
/// longer would not help.
fn needs_help(sim: &mut Simulation) -> bool {
    sim.status.as_ref().is_some_and(|status| {
        sim.is_quiet(status) && status.blocked.is_empty() && !status.is_converged()
    })
}

/// Stops all faults.
fn heal(sim: &mut Simulation) {
    sim.log("faults stop");
    sim.resources.effect_faults.clear();
    sim.resources.listing_faults.clear();
    sim.resources.failing_inspections = 0;
    sim.resources.probe_faults.clear();
    sim.resources.down.clear();
    sim.resources.revoked.clear();
    sim.machines.failing_until.clear();
    sim.site.cut_off_until.clear();
    sim.certificates.refusing_until = 0;
    sim.truth.training.gpu_taken_at = None;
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
    let revise = Command::Plain(Input::Revise(ATTACHED_GROUP.to_owned(), 0));
    if sim.config.is_some() {
        apply_file(sim);
    } else {
        sim.command(revise);
    }
}

/// Fails the simulation and returns true if the run has not converged, and nothing accounts for that.
fn stuck(sim: &mut Simulation) -> bool {
    let Some(status) = &sim.status else { return false };
    let is_limited = is_expired(sim) || shortage(sim).is_some();
    if status.is_converged() || status.explained() || is_limited || has_parked_machine(sim) {
        return false;
    }
    let why = format!("the run fits its limits and has no hold, but does not converge: {status:?}");
    sim.fail("converges", why);
    true
}

fn is_expired(sim: &Simulation) -> bool {
    sim.disk.shape().is_some_and(|row| !row.shape.budget().expiry.groups.is_empty())
}

/// True if a driver has stopped a machine after its transfers failed. It tries again only hourly.
fn has_parked_machine(sim: &Simulation) -> bool {
    sim.machines.by_lease.values().any(|machine| machine.is_parked)
}

/// Acts as an operator whose run does not fit its limits. A run that fits gets no such help, which
/// could end a deadlock.
fn lift_limits(sim: &mut Simulation) {
    match shortage(sim) {
        Some(Shortage::Hosts(group)) if sim.truth.closed.is_empty() => remove_node(sim, &group),
        Some(Shortage::Hosts(_)) => {
            for host in sim.truth.closed.clone().into_keys() {
                sim.command(Command::Uncordon(host));
            }
        }
        Some(Shortage::Money) => remove_budget(sim),
        None if is_expired(sim) => remove_budget(sim),
        None if has_parked_machine(sim) => apply_file(sim),
        None => {}
    }
}

/// The count of each group, or the one that it gets back after its expiry.
fn counts(sim: &Simulation) -> BTreeMap<GroupId, u32> {
    sim.disk.shape().map(|row| row.shape.without_expiry().counts()).unwrap_or_default()
}

fn remove_node(sim: &mut Simulation, group: &GroupId) {
    if let Some(count) = counts(sim).get(group) {
        sim.request(Input::Scale(group.to_string(), count.saturating_sub(1)));
    }
}

fn remove_budget(sim: &mut Simulation) {
    if let Some(config) = &mut sim.config {
        config.setup.max_per_hour = None;
        config.setup.max_total = None;
        config.setup.ttl = None;
        // An edit that is refused, as for lack of room, would keep the budget in place too.
        if let Some(row) = sim.disk.shape() {
            config.revert_revisions(&row.shape);
        }
    }
    apply_file(sim);
    sim.command(Command::ClearExpiry);
}

/// Runs `up`, with the live counts in the file and a setup that works.
fn apply_file(sim: &mut Simulation) {
    let counts = counts(sim);
    sim.edit_config(|config| {
        if let Some(shipped) = config.setup.shipped.clone()
            && let Some((_, revision)) = config.group_mut(&shipped)
            && *revision == BAD_SETUP
        {
            *revision += 1;
        }
        for (name, count) in counts {
            // A group that has migrated away from the hosts can have more nodes than the file allows.
            if config.setup.fixed_port.contains(&name.to_string()) && count as usize > HOSTS.len() {
                continue;
            }
            if let Some((group, _)) = config.group_mut(name.as_str()) {
                group.count = count;
            }
        }
    });
    sim.command(Command::Up);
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
