//! Invariants of where nodes run: capacities, fixed ports, labels, unreachable and closed hosts, and volumes.

use reconciler_core::{
    desired::GroupKind,
    effect::CommandKind,
    id::{GroupId, LogicalNodeId},
};

use super::{
    effects::created,
    registry::{CheckResult, unless},
};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{
        hosts::{HOSTS, OWN},
        resources::{Origin, Resource},
    },
};

/// The lease that the event has created.
fn new_lease<'a>(sim: &'a Simulation, event: &Event<'_>) -> Option<&'a Resource> {
    sim.resources.of_attempt(created(sim, event)?.attempt.uuid)
}

/// The group that `group` was made from, if it is a one-off group.
fn original(group: &GroupId) -> Option<&str> {
    // No declared group of a scenario has this ending.
    group.as_str().trim_end_matches(char::is_numeric).strip_suffix("-run")
}

pub(crate) fn is_writer(sim: &Simulation, group: &GroupId) -> bool {
    let name = original(group).unwrap_or(group.as_str());
    sim.setup().is_some_and(|setup| setup.writer.as_deref() == Some(name))
}

fn has_data(sim: &Simulation, slot: &LogicalNodeId) -> bool {
    is_writer(sim, &slot.group) || sim.setup().is_some_and(|setup| setup.has_files(slot))
}

pub(crate) fn one_off_removed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { .. } = event else { return Ok(()) };
    sim.coverage
        .count_if(sim.truth.lives.values().any(|life| original(&life.slot.group).is_some()));
    let mut leases = sim.resources.leases.values();
    let left = leases.find(|it| it.origin == Origin::Ours && original(&it.slot.group).is_some());
    left.map_or(Ok(()), |left| Err(format!("{} outlasts its command", left.slot)))
}

pub(crate) fn host_capacity(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(host) = new_lease(sim, event).and_then(Resource::host) else { return Ok(()) };
    let most = sim.setup().and_then(|setup| setup.host_nodes).unwrap_or(0);
    let leases = sim.resources.leases.values();
    let there = leases.filter(|it| it.host() == Some(host) && sim.truth.counts(it)).count();
    sim.coverage.count_if(there >= most as usize);
    unless(there > most as usize, || format!("host {host} has {there} nodes, capacity {most}"))
}

pub(crate) fn port_once_per_host(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((new, setup)) = new_lease(sim, event).zip(sim.setup()) else { return Ok(()) };
    let has_port =
        |lease: &Resource| setup.fixed_port.iter().any(|it| it == lease.slot.group.as_str());
    let Some(host) = new.host().filter(|_| has_port(new) && sim.truth.counts(new)) else {
        return Ok(());
    };
    sim.coverage.count();
    let mut there = sim.resources.leases.values().filter(|it| it.host() == Some(host));
    let other = there.find(|it| it.attempt != new.attempt && has_port(it) && sim.truth.counts(it));
    other.map_or(Ok(()), |other| {
        Err(format!("{} and {} both have the fixed port on {host}", new.slot, other.slot))
    })
}

pub(crate) fn placed_by_rules(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((lease, setup)) = new_lease(sim, event).zip(sim.setup()) else { return Ok(()) };
    let (group, host) = (&lease.slot.group, HOSTS.iter().find(|it| Some(it.0) == lease.host()));
    let needs_east =
        setup.east.iter().any(|name| name == original(group).unwrap_or(group.as_str()));
    let fits = host.map_or(lease.provider != OWN, |(_, zone)| !needs_east || *zone == "east");
    sim.coverage.count_if(needs_east);
    unless(!fits, || format!("{} is created on {} at {host:?}", lease.slot, lease.provider))
}

pub(crate) fn unreachable_is_not_gone(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(new) = new_lease(sim, event).filter(|_| !sim.history.jumped) else { return Ok(()) };
    let after = sim.setup().and_then(|setup| setup.replace_after);
    let changed_at = sim.truth.changed_at.get(&new.slot.group).copied().unwrap_or(0);
    let mut others = sim.resources.leases.values().filter(|old| old.slot == new.slot && old.runs());
    others.try_for_each(|old| {
        let since = sim.truth.lives.get(&old.attempt).and_then(|life| life.cut_off_at);
        let host = old.host().filter(|host| sim.resources.down.contains(*host));
        let Some((since, host)) = since.zip(host) else { return Ok(()) };
        let is_due = after.is_some_and(|after| sim.now() >= since + after * 1_000);
        let is_asked = changed_at >= since || sim.truth.ever_drained.contains(host);
        sim.coverage.count_if(!is_asked);
        unless(!is_due && !is_asked, || {
            format!(
                "{} gets a copy, although it has run on {host}, which is down since {since}",
                new.slot
            )
        })
    })
}

pub(crate) fn closed_host_unused(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let mut creates =
        written.commit.intents.iter().filter(|it| it.action.kind() == CommandKind::CreateLease);
    creates.try_for_each(|intent| {
        let record = sim.disk.record(&intent.slot).and_then(|it| it.of_attempt(intent.attempt));
        let host = record.and_then(|record| record.spec.site());
        sim.coverage.count_if(host.is_some() && !sim.truth.closed.is_empty());
        let Some(host) = host.filter(|host| sim.truth.closed.contains_key(*host)) else {
            return Ok(());
        };
        unless(!has_data(sim, &intent.slot), || {
            format!("{} goes to the closed host {host}", intent.slot)
        })
    })
}

pub(crate) fn drained_host_empty(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    sim.coverage.count_if(sim.truth.closed.values().any(|is_drained| *is_drained));
    sim.resources.leases.values().filter(|it| it.runs()).try_for_each(|lease| {
        let group = driver.controller().shape().group(&lease.slot.group);
        let stays =
            has_data(sim, &lease.slot) || group.is_some_and(|it| it.policy.kind == GroupKind::Job);
        let host = lease.host().filter(|host| !stays && sim.truth.closed.get(*host) == Some(&true));
        host.map_or(Ok(()), |host| {
            Err(format!("{} still runs on the drained host {host}", lease.slot))
        })
    })
}

pub(crate) fn single_writer(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Applied { .. } = event else { return Ok(()) };
    // Nobody can stop a forgotten host, or write to it, before it returns.
    let is_lost = |lease: &Resource| {
        sim.resources.is_down(lease.host())
            && sim.truth.lives.get(&lease.attempt).is_some_and(|life| life.was_forgotten)
    };
    let leases = sim.resources.leases.values().filter(|lease| !is_lost(lease));
    let writers = leases.filter(|it| it.runs() && is_writer(sim, &it.slot.group)).count();
    sim.coverage.count_if(writers > 0);
    unless(writers > 1, || format!("the volume has {writers} writers"))
}
