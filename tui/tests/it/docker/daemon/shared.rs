//! Several drivers on one engine, for different runs or for the same run.

use std::collections::BTreeMap;

use crate::{
    docker::support::fleet::{Fleet, sleepers},
    support::world::until_true,
};

/// The runs have the same group names. A loss or `down` in one does not affect the other.
#[test]
fn two_runs_on_one_engine_are_isolated() {
    let Some(mut one) = Fleet::new(&sleepers(3)) else { return };
    let Some(mut other) = Fleet::new(&sleepers(3)) else { return };
    one.world.drive();
    other.world.drive();
    for fleet in [&one, &other] {
        fleet.world.until_state("converged");
    }
    let (mine, theirs) = (one.ids(), other.ids());
    assert!(mine.values().all(|id| theirs.values().all(|other| other != id)));
    one.ask(crate::docker::engine::remove(&one.docker, &mine["web-1"]));
    one.until_replaced("web-1", &mine["web-1"]);
    one.world.until_state("converged");
    one.world.expect(0, &["scale", "web=1", "--file", "FILE", "--yes"]);
    assert_eq!(other.ids(), theirs);
    one.world.expect(0, &["down", "FILE", "--yes"]);
    one.assert_cleaned_up();
    let view = other.world.until_state("converged");
    assert_eq!((other.ids(), &view["orphans"]), (theirs, &serde_json::json!([])), "{view}");
    other.world.expect(0, &["down", "FILE", "--yes"]);
    other.assert_cleaned_up();
}

/// The second driver has another state directory, and therefore a lower fence.
#[test]
fn second_driver_with_a_lower_fence_changes_nothing() {
    let Some(mut fleet) = Fleet::new(&sleepers(0)) else { return };
    // Raise the first state directory's fence above any that the second will reach.
    for _ in 0..4 {
        fleet.world.drive();
        fleet.world.end_driver(rustix::process::Signal::TERM);
    }
    fleet.world.write(&sleepers(2));
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    let elsewhere = tempfile::tempdir().unwrap();
    let rival = |words: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_levelhead"));
        command.arg("--state-dir").arg(elsewhere.path().join("state")).args(words);
        let output = command.arg(fleet.world.file()).output().unwrap();
        let shown = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code(), shown(&output.stdout) + &shown(&output.stderr))
    };
    for words in [["up", "--yes", "--timeout=20s"], ["down", "--yes", "--timeout=20s"]] {
        let (code, printed_text) = rival(&words);
        assert!(code != Some(0), "{words:?}: {printed_text}");
        assert_eq!(fleet.ids(), before, "{words:?}: {printed_text}");
    }
    until_true("the first goes on", || fleet.world.status()["state"] == "converged");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(fleet.nodes(), BTreeMap::new());
    fleet.assert_cleaned_up();
}
