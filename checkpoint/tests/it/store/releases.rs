//! The rows of releases, which are stored apart from the live shape.

use std::{path::Path, sync::Arc};

use checkpoint::{
    model::record::ShapeRow,
    sqlite::{
        maintenance::{finding::Integrity, verify},
        reader::Reader,
    },
    store::{Commit, Store},
};
use reconciler_core::{
    desired::ClusterShape,
    release::{KeptShape, Release},
};

use super::run_record::database;
use crate::support::builders::{home, open, shape, shape_row};

/// A shape with the releases `numbers`, each with a shape of its own.
fn with_releases(generation: u64, numbers: &[u64]) -> ShapeRow {
    let mut row = shape_row(generation, 1);
    let mut origin = row.shape.origin().clone();
    for number in numbers {
        origin.releases.list.push(Arc::new(Release { number: *number, ..Release::default() }));
        origin.releases.shapes.push(Arc::new(KeptShape::of(*number, &shape(*number, 2))));
    }
    origin.releases.shapes.sort_by_key(|kept| kept.release);
    row.shape = Arc::new(row.shape.with_origin(origin));
    row
}

fn store(dir: &Path, row: &ShapeRow) {
    open(dir).0.submit(Commit { shape: Some(row.clone()), ..Commit::default() });
}

fn read(dir: &Path) -> Arc<ClusterShape> {
    Reader::open(dir).unwrap().shape().unwrap().unwrap().shape
}

fn rows(dir: &Path) -> u32 {
    let sql = "SELECT count(*) FROM ledger WHERE id LIKE '~releases/%'";
    database(dir).query_row(sql, [], |row| row.get(0)).unwrap()
}

#[test]
fn releases_return_in_their_order_and_dropped_ones_leave_the_journal() {
    let home = home();
    let dir = home.path().join("run");

    // A rollback has overtaken release 3 during its preparation.
    let first = with_releases(5, &[1, 2, 4, 3]);
    store(&dir, &first);
    assert_eq!((read(&dir), rows(&dir)), (first.shape, 8));

    let second = with_releases(6, &[4, 3, 5]);
    store(&dir, &second);
    assert_eq!((read(&dir), rows(&dir)), (second.shape, 6));
}

#[test]
fn damaged_releases_are_reported_and_their_numbers_are_not_used_again() {
    let home = home();
    let dir = home.path().join("run");
    store(&dir, &with_releases(5, &[1, 2]));
    database(&dir).execute("UPDATE ledger SET sum = 0 WHERE id LIKE '~releases/%'", []).unwrap();

    let shape = read(&dir);
    assert_eq!(shape.origin().releases.last_number(), 2);
    assert!(shape.origin().releases.shapes.is_empty());
    assert_eq!(verify::journal(&dir).unwrap().integrity, Integrity::Degraded);
}
