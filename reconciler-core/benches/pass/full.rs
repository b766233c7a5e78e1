//! Benchmarks of the full pass: a steady fleet, a burst from nothing, and the worst mix.

use std::hint::black_box;

use reconciler_core::{desired::ClusterShape, observed::ClusterState, reconcile::reconcile};
use stats_alloc::Region;

use crate::{
    COUNTING, baseline,
    fleet::{self, NOW},
    report::{Report, median, size, timed},
};

/// The number of samples of a pass. Passes skip whole blocks, so even large fleets are quick.
const PASSES: usize = 21;

/// The number of samples of a baseline, which reads every entry.
fn rounds(n: u32) -> usize {
    if n >= 1_000_000 { 5 } else { 21 }
}

/// Nanoseconds per node of a full pass, repeated so that reading the clock is negligible.
fn pass(state: &ClusterState, shape: &ClusterShape, n: u32) -> f64 {
    let times = (1_000_000 / n).max(1);
    let passes = || (0..times).for_each(|_| drop(black_box(reconcile(state, shape, NOW))));
    median(PASSES, || timed(passes)) / f64::from(n) / f64::from(times)
}

/// A pass over a fleet with nothing to do: time, growth and allocations.
pub(crate) fn steady(report: &mut Report, sizes: &[u32]) {
    let mut before: Option<(u32, f64)> = None;
    for &n in sizes {
        let shape = fleet::shape(n, 1_000);
        let state = fleet::state(&shape, fleet::settled);
        let each = pass(&state, &shape, n);
        let target = match n {
            10_000 => Some(15.0),
            1_000_000 => Some(8.0),
            _ => None,
        };
        let name = format!("pass/steady/{} per node", size(n));
        report.against(&name, each, baseline::merge(n, rounds(n)), target);
        if let Some((smaller, cost)) = before {
            let growth = each * f64::from(n) / (cost * f64::from(smaller));
            let target = [(100_000, 20.0), (1_000_000, 15.0)];
            let target = target.iter().find(|(at, _)| *at == n).map(|(_, target)| *target);
            report.plain(&format!("growth {} to {}", size(smaller), size(n)), growth, "x", target);
        }
        before = Some((n, each));
        let region = Region::new(COUNTING);
        let plan = reconcile(&state, &shape, NOW);
        let n_allocations = region.change().allocations;
        drop(plan);
        let name = format!("allocations in pass/steady/{}", size(n));
        let count = u32::try_from(n_allocations).unwrap_or(u32::MAX);
        report.plain(&name, f64::from(count), "", Some(f64::from(n.div_ceil(1_000)) + 8.0));
    }
}

/// The target for a steady pass, as a multiple of the baseline.
const STEADY_TARGET: f64 = 15.0;

/// A pass in which every node is new.
///
/// This and `mixed` are compared with the steady target. The actual steady cost is close to zero,
/// and no yardstick for a pass that has work to do.
pub(crate) fn burst(report: &mut Report) {
    let n = 10_000;
    let shape = fleet::shape(n, 1_000);
    let burst = pass(&ClusterState::default(), &shape, n);
    let target = Some(3.0 * STEADY_TARGET);
    report.against("pass/burst/10k per node", burst, baseline::merge(n, rounds(n)), target);
}

/// A pass in which every node takes a step or waits.
pub(crate) fn mixed(report: &mut Report) {
    let n = 10_000;
    let shape = fleet::shape(n, 1_000);
    let mixed = pass(&fleet::state(&shape, fleet::mixed), &shape, n);
    let target = Some(5.0 * STEADY_TARGET);
    report.against("pass/mixed/10k per node", mixed, baseline::merge(n, rounds(n)), target);
}

/// The memory per node, and the extra memory of a full pass.
pub(crate) fn memory(report: &mut Report) {
    let n = 100_000;
    let region = Region::new(COUNTING);
    let map = baseline::named(n);
    let baseline = held(&region, n);
    drop(map);
    let region = Region::new(COUNTING);
    let shape = fleet::shape(n, 1_000);
    let state = fleet::state(&shape, fleet::settled);
    let each = held(&region, n);
    report.plain("bytes per node of an ordered map, 100k", baseline, "B", None);
    report.plain("bytes per node, 100k", each, "B", None);
    report.plain("bytes per node over the map's", each / baseline, "x", Some(7.0));
    let region = Region::new(COUNTING);
    let plan = reconcile(&state, &shape, NOW);
    let taken = region.change().bytes_allocated;
    drop(plan);
    let percent = bytes(taken) / (each * f64::from(n)) * 100.0;
    report.plain("memory of a full pass over what is held", percent, "%", Some(5.0));
}

/// Bytes per node allocated, and not freed, since the region began.
fn held(region: &Region<'_, std::alloc::System>, n: u32) -> f64 {
    let change = region.change();
    bytes(change.bytes_allocated.saturating_sub(change.bytes_deallocated)) / f64::from(n)
}

fn bytes(n: usize) -> f64 {
    u32::try_from(n).map_or(f64::INFINITY, f64::from)
}
