//! The memory of a `ClusterManager` does not grow with its history.
//!
//! The allocator counts for the whole process, so this is a separate binary with a single test.

use std::alloc::System;

use reconciler_core::{
    desired::Policy,
    effect::Inspection,
    manager::{Response, Status},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

#[path = "it/manager/cloud.rs"]
mod cloud;

use cloud::{BROKEN, Program, group, shape, web};

#[global_allocator]
static COUNTING: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Adds a group with a new name, fails an update and some inspections, and removes the group again.
fn churn(program: &mut Program, round: u32) {
    let name = format!("group{round:04}");
    let with = |image| shape([group(&name, 3, image, Policy::default())]);

    assert_eq!(program.apply(with("v1")), Status::Converged);
    assert!(matches!(program.apply(with(BROKEN)), Status::RolledBack { .. }));

    program.fleet.inspect(&format!("{name}-0").parse().expect("a slot"));
    for request in program.poll() {
        let failed = Inspection::Unknown { why: "no answer".into() };
        program.fleet.report(&request, Response::Seen(failed), program.now);
    }

    assert_eq!(program.apply(web(1, "v1")), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1"]);
}

fn bytes_in_use() -> usize {
    let stats = COUNTING.stats();
    stats.bytes_allocated - stats.bytes_deallocated
}

#[test]
fn memory_of_a_manager_does_not_grow_with_its_history() {
    let mut program = Program::new(web(1, "v1"));
    (0..10).for_each(|round| churn(&mut program, round));
    let early = bytes_in_use();

    (10..310).for_each(|round| churn(&mut program, round));

    // That is less than four bytes for each round.
    let late = bytes_in_use();
    assert!(late < early + 1_024, "{early} bytes grew to {late}");
}
