//! The list of problems, and the times at which they are reported.

#![cfg(test)]

use reconciler_core::{
    desired::ClusterShape,
    observed::{
        ClusterState,
        conditions::{ConditionFact, Disk, StandbyCount},
        gateways::Machine,
    },
    problem::{Change, Problem, Watch, present},
    run_record::RunFact,
};

use crate::support::builders::{T0, at, shape};

const GIB: u64 = 1 << 30;

fn with_disk(shape: &ClusterShape, disk: Disk) -> Vec<Problem> {
    measured(ClusterState::default(), shape, disk)
}

fn measured(mut state: ClusterState, shape: &ClusterShape, disk: Disk) -> Vec<Problem> {
    state.fold_condition(ConditionFact::Disks(Machine::Driver, vec![disk]));
    present(&state, shape, T0)
}

fn disk(free_bytes: u64, bytes: u64) -> Disk {
    Disk { bytes, free_bytes, ..Disk::default() }
}

#[test]
fn a_disk_is_nearly_full_by_its_bytes_or_inodes_until_it_has_clearly_recovered() {
    let shape = shape(&[("web", 1)]);
    for (disk, count) in [
        (disk(11, 100), 0),
        (disk(9, 100), 1),
        (disk(6 * GIB, 1_000 * GIB), 0),
        (disk(4 * GIB, 1_000 * GIB), 1),
        (disk(0, 0), 0),
        (Disk { files: 100, free_files: 1, ..disk(90, 100) }, 1),
    ] {
        assert_eq!(with_disk(&shape, disk.clone()).len(), count, "{disk:?}");
    }
    let reported = with_disk(&shape, disk(9, 100));
    let mut state = ClusterState::default();
    state.fold_run_record(RunFact::Problems(reported.clone()));
    assert_eq!(measured(state.clone(), &shape, disk(11, 100)).len(), 1);
    assert_eq!(measured(state.clone(), &shape, disk(12, 100)), []);
    assert_eq!(present(&state, &shape, T0), reported, "not measured yet");
}

#[test]
fn a_problem_that_flaps_begins_and_ends_once() {
    let full = with_disk(&shape(&[("web", 1)]), disk(1, 100));
    let mut watch = Watch::default();
    let mut reported = Vec::new();
    let mut changes = Vec::new();
    for second in 0..100 {
        let is_full = matches!(second, 0..5 | 10..30 | 35..50);
        for change in
            watch.advance(if is_full { &full } else { &[] }, &reported, at(second * 1_000))
        {
            change.apply_to(&mut reported);
            changes.push((second, matches!(change, Change::Began(_))));
        }
    }
    assert_eq!(changes, [(20, true), (60, false)]);
}

#[test]
fn a_standby_is_missing_once_counts_in_a_row_have_lacked_it_for_half_a_minute() {
    let shape = shape(&[("web", 1)]);
    let mut state = ClusterState::default();
    let mut problems_after = |seconds: &[u64], ready| {
        for second in seconds {
            let at = T0.after(reconciler_core::time::Millis::from_secs(*second));
            state.fold_condition(ConditionFact::Standbys(StandbyCount { declared: 2, ready, at }));
        }
        present(&state, &shape, T0).iter().map(Problem::headline).collect::<Vec<_>>()
    };
    assert!(
        problems_after(&[0, 100, 110, 120], 1).is_empty(),
        "a deploy lay between the first two"
    );
    assert_eq!(problems_after(&[130], 1), ["the driver lacks a standby"]);
    assert!(problems_after(&[135], 2).is_empty());
}
