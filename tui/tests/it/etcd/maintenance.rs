//! A deferred change, when another machine takes over.

use rustix::process::Signal;
use tempfile::TempDir;

use super::{
    rig::{Machine, Rig},
    shared::{FREE, cloud},
};
use crate::{cli::policy::maintenance::closed, support::world::until_true};

/// The nodes are in a cloud in `dir`, because a successor plans only what it can list.
fn file(dir: &TempDir, value: u32) -> String {
    let nodes =
        cloud(dir.path(), 1, FREE).replace("[\"serve\"]", &format!("[\"serve\", \"{value}\"]"));
    closed() + &nodes
}

fn deferred(machine: &Machine) -> serde_json::Value {
    machine.json(&["maintenance", "status"])["maintenance"]["deferred"].take()
}

/// A leader that has deferred an edit of its file, and a standby whose file has the value 1.
fn deferring(rig: &Rig, dir: &TempDir) -> [Machine; 2] {
    let mut machines = [rig.machine(&file(dir, 1)), rig.machine(&file(dir, 1))];
    machines[0].start(&[]);
    rig.until_leader(&machines[0]);
    machines[0].until_state("converged");
    machines[1].start(&[]);
    rig.until_standby(&machines[1]);
    rig.write(&machines[0], &file(dir, 2));
    until_true("the standby sees the deferral", || !deferred(&machines[1]).is_null());
    machines
}

#[test]
fn a_cancellation_holds_although_the_copies_differ_by_a_comment() {
    let dir = TempDir::new().unwrap();
    let rig = Rig::new(1);
    let [first, second] = deferring(&rig, &dir);
    for words in [&["maintenance", "status"][..], &["explain", "vm"]] {
        let done = second.expect(0, words);
        let text = format!("{done:?}");
        assert!(
            !text.contains("no driver is running") && !text.contains("not supervised"),
            "{text}"
        );
    }
    rig.write(&second, &(file(&dir, 2) + "# A comment.\n"));
    first.expect(0, &["maintenance", "cancel"]);
    first.signal(Signal::TERM);
    rig.until_leader(&second);
    until_true("the successor has read its file", || {
        second.status()["file"]["revised"][0].is_array()
    });
    assert_eq!(deferred(&second)["cancelled"], true);
    rig.write(&second, &file(&dir, 3));
    until_true("an edit is deferred again", || deferred(&second)["cancelled"] == false);
}

#[test]
fn a_successor_without_the_edit_drops_it_and_says_so() {
    let dir = TempDir::new().unwrap();
    let rig = Rig::new(1);
    let [first, second] = deferring(&rig, &dir);
    first.signal(Signal::TERM);
    rig.until_leader(&second);
    until_true("the deferral is dropped", || deferred(&second).is_null());
    assert!(format!("{:?}", second.events()).contains("dropped the deferred change"));
}
