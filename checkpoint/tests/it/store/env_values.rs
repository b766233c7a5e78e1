//! The values of env files, which are stored in a private file beside the journal.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, sync::Arc};

use checkpoint::{
    model::record::{RecordWrite, ShapeRow},
    sqlite::{env_values, reader::Reader},
    store::Commit,
};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::Generation,
    release::KeptShape,
};

use crate::support::builders::{files, home, open, persist, record, shape, shape_row};

const OLD: &str = "old \"Zq81\" \\ ü";
const NEW: &str = "new-Zq81";

/// A shape that has `value` in a variable and inside an argument, and `web` as another variable.
fn with_value(generation: u64, value: &str) -> ClusterShape {
    let plain = shape(generation, 1);
    let group = plain.groups().next().unwrap();
    let mut spec = NodeSpec::clone(&group.spec);
    spec.boot.env.insert("MAILGUN".to_owned(), value.to_owned());
    spec.boot.env.insert("ROLE".to_owned(), "web".to_owned());
    spec.boot.command.push(format!("--hook=/{value}/{value}"));

    let mut origin = plain.origin().clone();
    origin.inputs.env_file_values.extend([value.to_owned(), "web".to_owned()]);
    let edited = plain.with_specs([(group.group.clone(), Arc::new(spec))]);
    edited.at_generation(Generation::new(generation)).with_origin(origin)
}

/// Stores `shape` and the record of its node.
fn store(dir: &Path, shape: &ClusterShape) {
    let mut node = record(0, 1);
    node.spec = Arc::clone(&shape.groups().next().unwrap().spec);
    let row = ShapeRow { shape: Arc::new(shape.clone()), ..shape_row(shape.generation.get(), 1) };
    let records = vec![RecordWrite::Put(node.into())];
    persist(&mut open(dir).0, Commit { shape: Some(row), records, ..Commit::default() }).unwrap();
}

fn read(dir: &Path) -> ClusterShape {
    ClusterShape::clone(&Reader::open(dir).unwrap().shape().unwrap().unwrap().shape)
}

#[test]
fn values_are_only_in_a_private_file_and_return_with_their_rows() {
    let home = home();
    let dir = home.path().join("run");
    let first = with_value(1, OLD);
    store(&dir, &first);

    let second = with_value(2, NEW);
    let mut origin = second.origin().clone();
    origin.releases.shapes.push(Arc::new(KeptShape::of(1, &first)));
    let second = second.with_origin(origin);
    store(&dir, &second);
    // A generation that is stored again must have the content that it had.
    store(&dir, &second);

    assert_eq!(read(&dir), second);
    assert_eq!(open(&dir).1.records[0].spec.boot.env["MAILGUN"], NEW);

    let mut holders = files(&dir);
    holders.retain(|_, bytes| String::from_utf8_lossy(bytes).contains("Zq81"));
    let file = dir.join(env_values::FILE);
    assert_eq!(holders.keys().collect::<Vec<_>>(), [&file]);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_journal_without_the_file_keeps_its_revisions_and_takes_only_its_own_values() {
    let home = home();
    let dir = home.path().join("run");
    let stored = with_value(1, OLD);
    store(&dir, &stored);
    fs::remove_file(dir.join(env_values::FILE)).unwrap();

    env_values::supply(&dir, [NEW, "web"].into_iter()).unwrap();
    let lacking = read(&dir).redigested();
    let group = lacking.groups().next().unwrap();
    assert!(group.spec.lacks_env_value());
    assert_eq!(group.revision, stored.groups().next().unwrap().revision);
    store(&dir, &lacking);

    env_values::supply(&dir, [OLD].into_iter()).unwrap();
    assert_eq!(read(&dir), stored);
    assert!(!fs::read_to_string(dir.join(env_values::FILE)).unwrap().contains(NEW));
}
