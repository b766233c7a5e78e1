//! Invariants of a site: the judgement of its updates by their errors, and the orders that its
//! certificate authority asks for or defers.

use super::{
    changes::each_replaced,
    registry::{CheckResult, Invariant, invariant, unless},
};
use crate::{scenario::event::Event, simulation::Simulation, world::work::Effect};

/// The time that a driver has to act on a reply, in milliseconds.
const REPLY_MS: u64 = 2_000;

pub(super) const INVARIANTS: [Invariant; 4] = [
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

fn broken_release_stops(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(proof)) = (event, &sim.site.traffic.proof) else {
        return Ok(());
    };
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

fn good_release_stays(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(setup)) = (event, sim.setup()) else { return Ok(()) };
    let (Some(visitors), Some(before)) = (setup.visitors, written.shape) else { return Ok(()) };
    // The shape of the commit may be that of the rollback.
    let mut served =
        before.groups().filter(|group| setup.site.as_deref() == Some(group.group.as_str()));
    let is_good = served.all(|group| !visitors.is_broken(&group.spec));
    // tidy: reads the event as an operator would
    let failure =
        written.commit.events.iter().find(|event| {
            event.kind == "update" && event.text.as_str().contains("and max_errors is")
        });
    unless(is_good && failure.is_some(), || format!("a good release has failed: {failure:?}"))
}

fn retry_after_obeyed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Order, .. } = event else { return Ok(()) };
    let Some(until) = sim.certificates.deferred else { return Ok(()) };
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
    let had_turn = told == *process && driver.is_idle() && sim.now() > at + REPLY_MS;
    unless(is_free && had_turn && certificate.next_order(sim.wall()) > sim.wall(), || {
        "no order is due for the revoked certificate".to_owned()
    })
}
