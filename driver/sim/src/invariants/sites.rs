//! Invariants of a site: the judgement of its updates by their errors, and the orders that its
//! certificate authority asks for or defers.

use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    gateways,
    hold::HoldCode,
    id::ProviderName,
    observed::NodeRecord,
};

use super::{
    changes::each_replaced,
    registry::{CheckResult, Invariant, invariant, unless},
    truth::Life,
};
use crate::{scenario::event::Event, simulation::Simulation, world::work::Effect};

/// The time that a driver has to act on a reply, in milliseconds.
const REPLY_MS: u64 = 2_000;

pub(super) const INVARIANTS: [Invariant; 8] = [
    invariant(
        "callers-tie-driver",
        "traffic",
        "the journal knows of each Pod that still has the address of a service from outside its cluster",
        callers_tie_driver,
    ),
    invariant(
        "gateway-stays",
        "traffic",
        "the gateways still serve a site that has moved to a cluster, whose Ingress does not work",
        gateway_stays,
    ),
    invariant(
        "late-failure-undone",
        "releases",
        "with judge_for, a finished release is judged, and does not stay if it fails every request",
        late_failure_undone,
    ),
    invariant(
        "assets-stay",
        "traffic",
        "the old assets are served until every node of the pages has a successor",
        assets_stay,
    ),
    invariant(
        "broken-release-stops",
        "releases",
        "no further old node is removed once a gateway has reported that the new ones fail every request",
        broken_release_stops,
    ),
    invariant(
        "good-release-stays",
        "releases",
        "errors that old and new nodes have alike fail no update",
        good_release_stays,
    ),
    invariant(
        "retry-after-obeyed",
        "limits",
        "a driver sends no order before the authority's Retry-After has passed",
        retry_after_obeyed,
    ),
    invariant(
        "revoked-is-ordered",
        "liveness",
        "a driver that learns of a revocation orders a new certificate",
        revoked_is_ordered,
    ),
];

/// Such a Pod reaches the service through the driver's machine, so the driver must not leave that.
fn callers_tie_driver(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Settled { .. }, Some(setup)) = (event, sim.setup()) else { return Ok(()) };
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    let is_cluster = |name: &ProviderName| setup.cluster.as_deref() == Some(name.as_str());
    let pods = sim.truth.lives.values().filter(|life| is_cluster(&life.spec.provider));
    let mut present =
        sim.resources.leases.values().filter_map(|lease| sim.truth.lives.get(&lease.attempt));
    let is_of =
        |group: &Option<String>, life: &Life| group.as_deref() == Some(life.slot.group.as_str());
    let moved_at = pods.filter(|pod| is_of(&setup.site, pod)).map(|pod| pod.requested_at).min();
    let early = present.find(|pod| {
        is_cluster(&pod.spec.provider)
            && is_of(&setup.caller, pod)
            && moved_at.is_none_or(|moved_at| pod.requested_at < moved_at)
    });
    let Some(early) = early else { return Ok(()) };
    sim.coverage.count();
    let tied = gateways::tied_to_driver(&row.shape, &is_cluster);
    unless(!tied.contains_key(&early.slot.group), || {
        format!("{} would lose its service if the driver moved", early.slot)
    })
}

fn broken_release_stops(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(proof)) = (event, &sim.site.traffic.proof) else {
        return Ok(());
    };
    sim.coverage.count_if(proof.process == written.process && !sim.history.jumped);
    let is_known = proof.process == written.process
        && written.commit.at.since(proof.reported_at).get() > REPLY_MS
        && !sim.history.jumped;
    each_replaced(sim, event, |old, wanted| {
        let is_open = sim.disk.rollouts().any(|(group, update)| {
            *group == wanted.group && update.since == proof.update.since && !update.reverts
        });
        let is_judged = is_open
            && wanted.revision == proof.update.target
            && !sim.truth.rolled_back.contains(&wanted.group);
        unless(is_known && is_judged, || {
            format!("{} is removed, although its successors fail every request", old.slot)
        })
    })
}

fn late_failure_undone(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Settled { driver }, Some(setup)) = (event, sim.setup()) else { return Ok(()) };
    let Some(visitors) = setup.visitors.filter(|visitors| visitors.late) else { return Ok(()) };
    if sim.history.jumped {
        return Ok(());
    }
    sim.coverage.count();
    let controller = driver.controller();
    let Some(broken) = controller.shape().groups().find(|group| visitors.is_broken(&group.spec))
    else {
        return Ok(());
    };
    let proof = sim.site.traffic.proof.as_ref();
    unless(proof.is_some_and(|proof| proof.update.target == broken.revision), || {
        "the broken release is still deployed".to_owned()
    })?;
    let probation = controller.cluster().run_record().probations.get(&broken.group);
    let is_judged = probation.is_some_and(|probation| probation.update.target == broken.revision);
    unless(!is_judged && controller.cluster().rollout(&broken.group).is_none(), || {
        "the broken release is deployed, and nothing judges it".to_owned()
    })
}

fn assets_stay(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(setup) = sim.setup().filter(|setup| setup.assets.is_some()) else { return Ok(()) };
    let mut updates = sim.disk.rollouts();
    let Some((site, update)) =
        updates.find(|(group, _)| setup.site.as_deref() == Some(group.as_str()))
    else {
        return Ok(());
    };
    let is_late = sim.wall().since(update.since).get() >= update.patience.get() / 2;
    if update.reverts || is_late || sim.history.jumped {
        return Ok(());
    }
    each_replaced(sim, event, |old, wanted| {
        if wanted.group == *site {
            return Ok(());
        }
        sim.coverage.count();
        let mut pages =
            sim.disk.records().filter(|node| node.slot.group == *site && node.is_ready());
        let is_needed = pages.any(|node| {
            let is_old = node.revision != update.target;
            let awaits_promotion = !node.is_stopping() && node.attempts().all(NodeRecord::is_ready);
            let has_successor = node.attempts().any(|one| one.revision == update.target);
            is_old && (awaits_promotion || !has_successor)
        });
        unless(is_needed, || format!("{} is removed while old pages are served", old.slot))
    })
}

fn good_release_stays(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(setup)) = (event, sim.setup()) else { return Ok(()) };
    let (Some(visitors), Some(before)) = (setup.visitors, written.shape) else { return Ok(()) };
    // The shape of the commit may be that of the rollback.
    let served = before.groups().find(|group| setup.site.as_deref() == Some(group.group.as_str()));
    let Some(served) = served.filter(|group| !visitors.is_broken(&group.spec)) else {
        return Ok(());
    };
    let name = &served.group;
    let mut bound = before.groups().filter(|group| !setup.atomic_off || group.group == *name);
    if bound.any(|group| has_reason_to_fail(sim, group)) {
        return Ok(());
    }
    let is_in_outage = sim.site.traffic.outages.iter().any(|outage| outage.contains(&sim.now()));
    sim.coverage.count_if(is_in_outage && sim.disk.rollouts().any(|(group, _)| group == name));
    let has_failed = |shape: &ClusterShape| shape.failed_updates().any(|(group, _)| group == name);
    let goes_back = written
        .commit
        .shape
        .as_ref()
        .is_some_and(|row| has_failed(&row.shape) && !has_failed(before));
    let is_held = written.commit.groups.iter().any(|write| {
        write.group == *name
            && write.hold.as_ref().is_some_and(|hold| hold.code == HoldCode::UpdateStalled)
    });
    unless(goes_back || is_held, || {
        format!("the update of {name} has failed, although nothing is wrong with it")
    })
}

/// True if a node of the group's revision was in trouble, or if its update may have run out of time.
fn has_reason_to_fail(sim: &Simulation, group: &RunNodeGroupSpec) -> bool {
    let had_trouble = sim.truth.lives.iter().any(|(attempt, life)| {
        life.slot.group == group.group
            && life.revision == group.revision
            && (life.was_troubled || sim.history.causes.contains(attempt))
    });
    let revised_at = sim.truth.declared_at.get(&(group.group.clone(), group.revision));
    let is_late =
        revised_at.is_some_and(|at| sim.wall().since(*at) >= group.policy.update.progress_deadline);
    had_trouble || is_late || sim.history.jumped || !sim.truth.refused.is_empty()
}

fn retry_after_obeyed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Order, .. } = event else { return Ok(()) };
    let Some(until) = sim.certificates.deferred else { return Ok(()) };
    sim.coverage.count_if(!sim.history.jumped);
    unless(sim.now() < until && !sim.history.jumped, || format!("an order before {until}"))
}

fn revoked_is_ordered(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, driver } = event else { return Ok(()) };
    let Some((told, at)) = sim.certificates.advised else { return Ok(()) };
    let gateways = driver.controller().cluster().gateways();
    let Some(certificate) = gateways.certificate(crate::world::gateways::DOMAIN) else {
        return Ok(());
    };
    // Earlier orders may have begun a pause.
    let is_free = certificate.orders.count == 0 && !sim.history.jumped;
    sim.coverage.count_if(is_free && told == *process);
    let had_turn = told == *process && driver.is_idle() && sim.now() > at + REPLY_MS;
    unless(is_free && had_turn && certificate.next_order(sim.wall()) > sim.wall(), || {
        "no order is due for the revoked certificate".to_owned()
    })
}

fn gateway_stays(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    let Some(cluster) = sim.setup().and_then(|setup| setup.cluster.as_deref()) else {
        return Ok(());
    };
    let mut groups = driver.controller().shape().groups();
    let has_moved = groups.any(|group| group.count > 0 && group.spec.provider.as_str() == cluster);
    if !has_moved || sim.setup().is_none_or(|setup| setup.site.is_none()) {
        return Ok(());
    }
    sim.coverage.count();
    unless(sim.site.gateways.values().all(|gateway| gateway.entry.ingress.is_none()), || {
        "nobody has retired the gateways, but they are closed".to_owned()
    })
}
