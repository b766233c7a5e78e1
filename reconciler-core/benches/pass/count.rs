//! Workloads for counting instructions, which unlike time does not depend on the machine's load.
//!
//! `pass count WORKLOAD N` prepares one workload and runs it once inside `counted`. Only that
//! function is measured. The workloads that CI runs, and their budgets, are defined in `xtask`.

use std::{collections::BTreeMap, hint::black_box, io};

use reconciler_core::{
    desired::{ClusterShape, Policy},
    observed::ClusterState,
    reconcile::{reconcile, reconcile_some},
    time::Millis,
};

use crate::{
    fleet::{self, NOW},
    life, planned,
};

/// Runs the code to measure. The counting tool finds this function by name.
#[inline(never)]
fn counted<T>(run: impl FnOnce() -> T) {
    drop(black_box(run()));
}

/// A workload that takes the number of nodes.
type Workload = fn(u32);

fn workloads() -> BTreeMap<&'static str, Workload> {
    BTreeMap::from([
        ("steady", steady as Workload),
        ("burst", burst),
        ("mixed", mixed),
        ("change", change),
        ("life", whole_life),
        ("plan", plan),
        ("update", |n| update(n, Millis::ZERO)),
        ("observed", |n| update(n, Millis::from_secs(30))),
    ])
}

/// Runs the workload that the arguments name.
///
/// # Errors
///
/// Fails for an unknown workload or an invalid number of nodes.
pub(crate) fn run(mut words: impl Iterator<Item = String>) -> io::Result<()> {
    let known = workloads();
    let workload = words.next().and_then(|name| known.get(name.as_str()));
    let nodes = words.next().and_then(|nodes| nodes.parse().ok());
    let (Some(workload), Some(nodes)) = (workload, nodes) else {
        let names: Vec<_> = known.keys().copied().collect();
        let how = format!("usage: count WORKLOAD NODES; workloads: {}", names.join(", "));
        return Err(io::Error::new(io::ErrorKind::InvalidInput, how));
    };
    workload(nodes);
    Ok(())
}

/// A full pass with nothing to do.
fn steady(n: u32) {
    full(&fleet::shape(n, 1_000), fleet::settled);
}

/// A full pass in which every node takes a step or waits.
fn mixed(n: u32) {
    full(&fleet::shape(n, 1_000), fleet::mixed);
}

fn full(shape: &ClusterShape, make: fleet::Make) {
    let state = fleet::state(shape, make);
    counted(|| reconcile(&state, shape, NOW));
}

/// A full pass over an empty observed state.
fn burst(n: u32) {
    let (shape, state) = (fleet::shape(n, 1_000), ClusterState::default());
    counted(|| reconcile(&state, &shape, NOW));
}

/// One change is folded, decided and published.
fn change(n: u32) {
    let shape = fleet::shape(n, 1_000);
    let mut state = fleet::state(&shape, fleet::settled);
    let [first, second] = ["group0000-16", "group0000-17"]
        .map(|slot| fleet::exited(&state, slot.parse().expect("a slot")));
    let mut pass = |fact| {
        let verdict = state.fold(fact, NOW);
        state.mark_due(NOW);
        let dirty = state.take_dirty();
        (verdict, reconcile_some(&state, &shape, NOW, &dirty), state.snapshot())
    };
    // The first pass is not counted: the allocator then sorts what was freed while the fleet was
    // built.
    let published = pass(first);
    counted(|| pass(second));
    drop(published);
}

/// All passes from nothing to a stable fleet.
fn whole_life(n: u32) {
    let (shape, world) = (fleet::shape(n, 1_000), life::World::new(n));
    counted(|| life::run(&shape, world));
}

/// Planning a fleet of new nodes.
fn plan(n: u32) {
    let (shape, none) = (fleet::shape(n, 1_000), ClusterState::default());
    counted(|| planned::plan(&none, &shape, &shape));
}

/// Planning an update of one group, one node at a time, with the given `observation` window.
fn update(n: u32, observation: Millis) {
    let mut policy = Policy::default();
    policy.update.observation = observation;
    let (base, target) = (fleet::shape(n, n), fleet::shape_of(n, n, "v2", &policy));
    let state = fleet::state(&base, fleet::settled);
    counted(|| planned::plan(&state, &base, &target));
}
