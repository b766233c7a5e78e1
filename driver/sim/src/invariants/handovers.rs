//! Follows rented machines from one attempt to the next, and checks each such handover.

use std::collections::BTreeMap;

use checkpoint::model::record::RecordWrite;
use reconciler_core::{
    effect::{CommandKind, LeaseRevision},
    observed::NodeRecord,
};

use super::registry::{CheckResult, Invariant, invariant};
use crate::{
    scenario::event::{Event, Written},
    simulation::Simulation,
};

pub(super) const INVARIANTS: [Invariant; 2] = [
    invariant("one-owner", "jobs", "no two attempts in the journal have the same lease", one_owner),
    invariant(
        "handover-is-safe",
        "jobs",
        "a machine passes on only with its outputs fetched, and with no destroy on its way",
        handover_is_safe,
    ),
];

/// A machine belongs to its heir from the commit that says so.
pub(super) fn wrote(sim: &mut Simulation, written: &Written<'_>) {
    for write in &written.commit.records {
        let RecordWrite::Put(record) = write else { continue };
        let is_new = !sim.resources.handed_over.contains_key(&record.attempt.uuid);
        if is_new && record.job().is_some_and(|job| job.is_inherited) {
            hand_over(sim, record);
        }
    }
}

fn hand_over(sim: &mut Simulation, heir: &NodeRecord) {
    let (Some(lease), Some(row)) = (heir.stage.lease(), sim.disk.shape()) else { return };
    let request = heir.request(row.shape.uuid);
    let id = lease.id.to_string();
    let now = sim.now();
    sim.truth.requested(&request, now);
    sim.resources.handed_over.insert(heir.attempt.uuid, id.clone());
    let Some(resource) = sim.resources.leases.get_mut(&id) else {
        // It has vanished unnoticed.
        sim.history.causes.insert(heir.attempt.uuid);
        return;
    };
    let giver = std::mem::replace(&mut resource.attempt, heir.attempt.uuid);
    let slot = std::mem::replace(&mut resource.slot, heir.slot.clone());
    resource.revision = Some(LeaseRevision::new(heir.revision));
    resource.session = None;
    resource.exit = None;
    if resource.is_stopped {
        sim.history.causes.insert(heir.attempt.uuid);
    }
    sim.resources.labels.insert(id, (slot.clone(), giver));
    sim.resources.handed_over.insert(giver, format!("passed-on-{giver}"));
    sim.truth.training.givers.push((slot, giver));
}

fn one_owner(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(_) = event else { return Ok(()) };
    if sim.resources.handed_over.is_empty() {
        return Ok(());
    }
    sim.coverage.count();
    let mut owners = BTreeMap::new();
    for attempt in sim.disk.records().flat_map(|record| record.attempts()) {
        let Some(lease) = attempt.stage.lease().filter(|_lease| attempt.may_own()) else {
            continue;
        };
        if let Some(other) = owners.insert(&lease.id, &attempt.slot) {
            return Err(format!("{other} and {} both have {}", attempt.slot, lease.id));
        }
    }
    Ok(())
}

fn handover_is_safe(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(_) = event else { return Ok(()) };
    for (slot, giver) in &sim.truth.training.givers {
        let was_misled = sim.truth.lives.get(giver).is_some_and(|life| life.was_misreported);
        sim.coverage.count_if(!was_misled);
        if sim.truth.training.unfetched.contains(giver) && !was_misled {
            return Err(format!(
                "{slot} has passed its machine on with outputs that were not fetched"
            ));
        }
        let mut calls = sim.history.calls.iter().filter(|call| call.attempt.uuid == *giver);
        if calls.any(|call| call.kind == CommandKind::DestroyLease) {
            return Err(format!("{slot} has both destroyed its machine and passed it on"));
        }
    }
    Ok(())
}
