//! Adds up the recent requests of all gateways, for each service and revision.

use std::{cmp::Reverse, collections::BTreeMap};

use driver_protocol::resource::{TrafficStep, TrafficView};
use executor_proxy::gateway_status::{
    GatewayStatus, LATENCY_BOUNDS, PERIOD_SECONDS, PERIODS, Period,
};
use reconciler_core::{
    desired::ClusterShape,
    id::{ResourceName, RevisionDigest},
    time::Timestamp,
};

/// The number of periods in the figures. The last one is still open.
const MINUTE: u64 = 60 / PERIOD_SECONDS;

pub(super) fn read(
    gateways: &GatewayStatus,
    shape: &ClusterShape,
    now: Timestamp,
) -> Vec<TrafficView> {
    let mut all = Vec::new();
    for (name, service) in shape.services() {
        let machines = gateways.counts.get(name.as_str()).into_iter().flat_map(BTreeMap::values);
        let periods = machines.flat_map(|counts| &counts.recent);
        let release =
            |revision| shape.origin().releases.number_of(&service.group, revision, u64::MAX);
        all.extend(of_service(name, periods, now.as_millis() / 1_000 / PERIOD_SECONDS, release));
    }
    all
}

fn of_service<'a>(
    service: &ResourceName,
    periods: impl Iterator<Item = &'a Period>,
    current: u64,
    release: impl Fn(RevisionDigest) -> Option<u64>,
) -> Vec<TrafficView> {
    let mut by_revision: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for period in periods.filter(|period| age(period, current) < PERIODS) {
        by_revision.entry(period.revision).or_default().push(period);
    }
    let mut views = Vec::new();
    for (revision, periods) in by_revision {
        let minute = sum(periods.iter().filter(|period| age(period, current) < MINUTE));
        let steps = (0..PERIODS).rev().map(|wanted| {
            let step = sum(periods.iter().filter(|period| age(period, current) == wanted));
            TrafficStep { requests: step.requests, errors: step.errors }
        });
        views.push(TrafficView {
            service: service.clone(),
            revision: revision.map(|digest| digest.short()),
            release: revision.and_then(&release),
            requests: minute.requests,
            errors: minute.errors,
            p50_ms: percentile(&minute, 50),
            p95_ms: percentile(&minute, 95),
            steps: steps.collect(),
        });
    }
    views.sort_by_key(|view| Reverse((view.revision.is_some(), view.release)));
    views
}

/// The requests of a host whose clock is ahead count as current.
const fn age(period: &Period, current: u64) -> u64 {
    current.saturating_sub(period.number)
}

fn sum<'a>(periods: impl Iterator<Item = &'a &'a Period>) -> Period {
    let mut total = Period::default();
    for period in periods {
        total.requests = total.requests.saturating_add(period.requests);
        total.errors = total.errors.saturating_add(period.errors);
        for (sum, count) in total.latencies.iter_mut().zip(period.latencies) {
            *sum = sum.saturating_add(count);
        }
    }
    total
}

/// The lowest bound within which `percent` of the responses began.
fn percentile(period: &Period, percent: u64) -> Option<u64> {
    let needed = period.requests.saturating_mul(percent).div_ceil(100).max(1);
    let mut seen: u64 = 0;
    for (bound, count) in LATENCY_BOUNDS.into_iter().zip(period.latencies) {
        seen = seen.saturating_add(count);
        if seen >= needed {
            return Some(bound);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use executor_proxy::gateway_status::Counts;

    use super::*;

    fn add(
        counts: &mut Counts,
        number: u64,
        revision: &str,
        requests: u64,
        errors: u64,
        bucket: usize,
    ) {
        let period = counts.period(number, Some(RevisionDigest::of(revision.as_bytes())));
        period.requests += requests;
        period.errors += errors;
        period.latencies[bucket] += requests;
    }

    #[test]
    fn gateways_are_added_up_by_release() {
        let mut first = Counts::default();
        let mut second = Counts::default();
        add(&mut first, 50, "gone", 7, 7, 0);
        add(&mut first, 90, "old", 500, 500, 0);
        add(&mut first, 99, "old", 40, 0, 0);
        add(&mut first, 100, "new", 9, 5, 1);
        add(&mut second, 101, "new", 1, 0, 6);
        assert_eq!(first.recent.len(), 3, "old periods are dropped");
        let release = |revision| Some(if revision == RevisionDigest::of(b"new") { 5 } else { 4 });
        let periods = first.recent.iter().chain(&second.recent);
        let views = of_service(&"web".parse().unwrap(), periods, 100, release);
        let [new, old] = views.as_slice() else { panic!("{views:?}") };
        assert_eq!((new.release, new.requests, new.errors), (Some(5), 10, 5));
        assert_eq!((new.p50_ms, new.p95_ms), (Some(10), Some(500)));
        assert_eq!(new.steps.last(), Some(&TrafficStep { requests: 10, errors: 5 }));
        assert_eq!((old.release, old.requests, old.errors), (Some(4), 40, 0));
        assert_eq!(old.steps[7].errors, 500);
        assert!(new.is_failing() && !old.is_failing());
    }

    #[test]
    fn the_last_report_of_a_lost_gateway_expires() {
        let mut counts = Counts::default();
        add(&mut counts, 100, "new", 9, 9, 0);
        let at =
            |current| of_service(&"web".parse().unwrap(), counts.recent.iter(), current, |_| None);
        assert_eq!((at(106)[0].requests, at(106)[0].p50_ms), (0, None));
        assert_eq!(at(118), []);
    }
}
