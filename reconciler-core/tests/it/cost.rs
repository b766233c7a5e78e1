//! The hourly price, the ledger, and the decisions of a budget.

#![cfg(test)]

use std::collections::BTreeMap;

use reconciler_core::{
    cost::{Forecast, Ledger, Money, OverBudget, Rate, keeping_expiry, refused_cleanups},
    desired::{Amount, Budget, ClusterShape, GateCondition, GroupKind, Policy},
    effect::{CommandKind, Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::PlanSerial,
    observed::{AttemptSide, ClusterState, NodeRecord, NodeStage, Prices, StageName},
    plan::{PlanInput, project_placed},
    reconcile::{MoneyWait, Pass, Wait, decide, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::support::{
    builders::{
        FENCE, T0, ambiguity, at, gated, group, in_stage, kinds, of, owned, provider, record,
        shape, shape_with, slot, stage, state, with,
    },
    world::GRACE,
};

pub(crate) const HOUR: u64 = 3_600_000;

pub(crate) fn dollars(text: &str) -> Money {
    Money::parse(text).unwrap()
}

pub(crate) fn budgeted(shape: &ClusterShape, set: impl FnOnce(&mut Budget)) -> ClusterShape {
    let mut settings = shape.run_settings().clone();
    set(&mut settings.budget);
    shape.clone().with_run_settings(settings)
}

fn hourly(shape: &ClusterShape, limit: &str) -> ClusterShape {
    budgeted(shape, |budget| budget.max_per_hour = Some(dollars(limit)))
}

/// A ready node whose lease has a price.
pub(crate) fn ready(shape: &ClusterShape, name: &str, price: &str) -> NodeRecord {
    let mut ready = stage(StageName::Dormant);
    let NodeStage::Dormant { lease, .. } = &mut ready else { unreachable!() };
    *lease = lease.with_price(Some(dollars(price)));
    in_stage(shape, name, ready)
}

/// A state in which a lease of any group of `shapes` costs at most one dollar.
pub(crate) fn renting(
    shapes: &[&ClusterShape],
    records: impl IntoIterator<Item = NodeRecord>,
) -> ClusterState {
    let revisions = shapes.iter().flat_map(|shape| shape.groups()).map(|group| group.revision);
    let (mut state, mut prices) = (state(records), Prices::default());
    prices.providers.insert(provider(), revisions.map(|it| (it, dollars("1"))).collect());
    state.set_prices(prices);
    state
}

/// Lists the known leases, and one orphan for each of `prices`.
fn list(state: &mut ClusterState, prices: &[&str]) {
    let orphan = |price: &&str| {
        let mut orphan = owned("old-0", record(&shape(&[("old", 1)]), "old-0").attempt, "stray");
        orphan.lease = orphan.lease.with_price(Some(dollars(price)));
        orphan
    };
    let records = state.groups().flat_map(|(_, group)| group.records());
    let known = records.filter_map(|record| {
        let lease = record.stage.lease()?.clone();
        Some(OwnedLease { lease, ..owned(&record.slot.to_string(), record.attempt, "") })
    });
    let listing = Listing::Complete(known.chain(prices.iter().map(orphan)).collect());
    let fact =
        Fact::Listed { provider: provider(), listing, asked_at: at(1), grace: GRACE, fence: FENCE };
    let _verdict = state.fold(fact, at(1));
}

fn forecast(state: &ClusterState, base: &ClusterShape, target: &ClusterShape) -> Forecast {
    let (capabilities, serial) = (&BTreeMap::new(), PlanSerial::default());
    let input = PlanInput { base, target, capabilities, fence: FENCE, serial, parallelism: 8 };
    project_placed(state, &input, T0).unwrap().1
}

fn check(
    state: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Result<(), OverBudget> {
    forecast(state, base, target).check((base, target), || Some(forecast(state, base, base)))
}

#[test]
fn a_lease_counts_from_its_request_until_it_is_gone() {
    let shape = shape(&[("web", 4)]);
    let unresolved = with(in_stage(&shape, "web-1", NodeStage::LeaseRequested), |record| {
        record.ambiguity = Some(ambiguity(CommandKind::CreateLease, at(5)).into());
    });
    let gone = in_stage(&shape, "web-2", stage(StageName::Destroyed));
    let records = [ready(&shape, "web-0", "0.4"), unresolved, gone, record(&shape, "web-3")];
    let mut state = renting(&[&shape], records.clone());
    list(&mut state, &["0.25"]);
    assert_eq!(Rate::of(&state).total(), dollars("1.65"));

    let unbounded = Rate::of(&renting(&[], records));
    assert_eq!((unbounded.total(), unbounded.unpriced), (dollars("0.4"), 1));
}

#[test]
fn creates_share_the_room_in_the_budget() {
    let shape = hourly(&shape(&[("a", 2), ("b", 1)]), "2");
    let records = [ready(&shape, "a-0", "0.5"), record(&shape, "a-1"), record(&shape, "b-0")];
    let Pass { plan, waits, .. } = decide(&renting(&[&shape], records), &shape, T0);
    let (taken, price, limit) = (dollars("1.5"), dollars("1"), dollars("2"));
    let wait = Wait::Money(MoneyWait::HourlyLimit { taken, price, limit });
    assert_eq!(waits.of(&slot("b-0"), AttemptSide::Present), Some(&wait));
    assert_eq!(kinds(&plan.per_node), [("a-1".to_owned(), CommandKind::CreateLease)]);
    assert_eq!(plan.waiting, [slot("b-0")]);
    let reason = plan.reasons.last().unwrap().1.to_string();
    assert!(reason.contains("$1.50/h plus up to $1.00/h would exceed"), "{reason}");
}

#[test]
fn a_plan_is_judged_by_its_peak_unless_it_costs_nothing_more() {
    let mut policy = Policy::default();
    (policy.update.max_surge, policy.update.max_unavailable) = (Amount::Nodes(1), Amount::Nodes(0));
    let web = |generation, count, image, limit| {
        hourly(&shape_with(generation, &[("web", count, image)], &policy), limit)
    };
    let (live, update) = (web(1, 2, "v1", "2.5"), web(2, 2, "v2", "2.5"));
    let nodes = || ["web-0", "web-1"].map(|name| ready(&live, name, "1"));
    let mut state = renting(&[&live, &update], nodes());
    assert_eq!(
        check(&state, &live, &update),
        Err(OverBudget::Meanwhile(dollars("3"), dollars("2.5")))
    );
    assert_eq!(check(&state, &live, &web(2, 2, "v2", "3")), Ok(()));
    let unknown = check(&state, &live, &web(2, 2, "v3", "99"));
    assert_eq!(unknown, Err(OverBudget::Unbounded(group("web"), provider())));

    list(&mut state, &["5"]);
    assert_eq!(check(&state, &live, &web(2, 1, "v1", "2.5")), Ok(()));
    let over = |after, limit| Err(OverBudget::Afterwards(dollars(after), dollars(limit)));
    assert_eq!(check(&state, &live, &web(2, 3, "v1", "2.5")), over("8", "2.5"));
    assert_eq!(check(&state, &live, &web(2, 2, "v1", "2")), over("7", "2"));
}

#[test]
fn the_ledger_loses_nothing_to_rounding_restarts_or_a_clock_that_goes_back() {
    let shape = shape(&[("web", 1)]);
    let cheap = ["0.001", "0.003"].map(|price| renting(&[&shape], [ready(&shape, "web-0", price)]));
    let mut ledger = Ledger::default();
    for second in 0..3_600 {
        let state = &cheap[usize::from(second % 2 == 1)];
        ledger = ledger.updated(state, &shape, at(second * 1_000)).unwrap();
    }
    assert_eq!(ledger.updated(&cheap[1], &shape, at(HOUR)), None);
    assert_eq!(ledger.total(at(HOUR)).spent, dollars("0.002"));
    let back = ledger.updated(&cheap[1], &shape, T0).unwrap();
    assert!(back.total(at(HOUR)).spent > dollars("0.004"));

    let mut state = renting(&[&shape], []);
    list(&mut state, &["2"]);
    let ledger = Ledger::default().updated(&state, &shape, T0).unwrap();
    let (mut restarted, mut prices) = (renting(&[&shape], []), state.prices().clone());
    prices.last_orphans = ledger.orphan_prices();
    restarted.set_prices(prices);
    assert_eq!(ledger.updated(&restarted, &shape, at(HOUR)), None);
    list(&mut restarted, &[]);
    let ledger = ledger.updated(&restarted, &shape, at(HOUR)).unwrap();
    assert_eq!(ledger.total(Timestamp::MAX).spent, dollars("2"));
}

#[test]
fn groups_expire_on_time_and_stay_expired() {
    let live = budgeted(&shape(&[("a", 1), ("b", 1)]), |budget| {
        budget.max_total = Some(dollars("10"));
        budget.ttl.insert(group("a"), Millis::new(HOUR));
    });
    let both = renting(&[&live], [ready(&live, "a-0", "1"), ready(&live, "b-0", "1")]);
    let ledger = Ledger::default().updated(&both, &live, T0).unwrap();
    assert_eq!(ledger.expire(&both, &live, at(HOUR - 1)), None);
    let first = ledger.expire(&both, &live, at(HOUR)).unwrap();
    assert_eq!(first.counts(), [(group("a"), 0), (group("b"), 1)].into());
    assert!(first.without_expiry().same_content(&live));

    let one = renting(&[&live], [ready(&live, "b-0", "1")]);
    let ledger = ledger.updated(&one, &first, at(HOUR)).unwrap();
    assert_eq!(ledger.next_expiry(&first), Some(at(9 * HOUR)));
    let second = ledger.expire(&one, &first, at(20 * HOUR)).unwrap();
    assert_eq!(ledger.next_expiry(&second), None);

    let file = shape(&[("a", 5), ("b", 1), ("new", 2)]);
    let applied = keeping_expiry(&file, second.budget().expiry.clone(), &one);
    assert!(applied.groups().all(|group| group.count == 0));
    assert!(applied.without_expiry().same_content(&file));

    let hold = Hold { code: HoldCode::CleanupRefused, text: Redacted::default(), since: T0 };
    let refused = state([with(ready(&live, "b-0", "1"), |record| record.hold = Some(hold.into()))]);
    assert_eq!(refused_cleanups(&refused, &second), [(slot("b-0"), at(30_000))]);
    assert_eq!(refused_cleanups(&refused, &live), []);

    let rented = renting(&[&live], [NodeRecord::clone(&of(&refused, "b-0"))]);
    assert_eq!(refused_cleanups(&rented, &live.emptied()), [(slot("b-0"), at(30_000))]);
}

#[test]
fn holds_and_stuck_dependents_do_not_delay_an_expiry() {
    let after: &[_] = &[("db", GateCondition::Ready)];
    let groups = [("db", 1, GroupKind::Service, &[][..]), ("web", 1, GroupKind::Service, after)];
    let live = gated(1, "v1", &groups).unwrap();
    let live = budgeted(&live, |budget| budget.max_total = Some(dollars("1")));
    let hold = |code| Hold { code, text: Redacted::default(), since: T0 };
    let blocked =
        |name, code| with(ready(&live, name, "1"), |it| it.hold = Some(hold(code).into()));
    let records =
        [blocked("db-0", HoldCode::HookUnknown), blocked("web-0", HoldCode::CleanupRefused)];
    let mut state =
        ClusterState::restore(records, [(group("db"), hold(HoldCode::MassUnhealthy))], T0);
    state.set_prices(renting(&[&live], []).prices().clone());
    let ledger = Ledger::default().updated(&state, &live, T0).unwrap();
    let expired = ledger.expire(&state, &live, at(HOUR)).unwrap();
    assert_eq!(reconcile(&state, &expired, at(HOUR)).to_destroy, [slot("db-0"), slot("web-0")]);
}
