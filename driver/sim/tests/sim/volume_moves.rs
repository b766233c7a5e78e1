//! Short scripts for `volume move`.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_found, crash, script};

fn with_writer(steps: &Value) -> Script {
    script(&json!({"provider": "own"}), &json!({"host-nodes": 2, "writer": "web"}), steps)
}

fn move_to(host: &str) -> Value {
    json!({"command": {"move-volume": host}})
}

/// Plays `steps`, and asserts that the trace has `expected` in this order.
#[track_caller]
fn assert_trace(steps: &Value, expected: &[&str]) {
    let expected = expected.iter().map(ToString::to_string).collect();
    let script = Script { expected, ..with_writer(steps) };
    let outcome = play(&script);
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert_eq!(script.first_missing(&outcome.trace), None, "{}", outcome.trace);
}

#[test]
fn a_volume_moves_and_returns_over_its_old_copy() {
    let steps = json!([[60, move_to("b")], [120, {"command": "up"}], [150, move_to("a")]]);
    assert_trace(
        &steps,
        &[
            "from a to b",
            "to host b: done",
            "seals the copy on a",
            "volume.data-old-1: removed",
            "from b to a",
        ],
    );
    assert_found("copy-faked", with_writer(&steps));
}

#[test]
fn a_move_outlasts_drivers_that_die_at_any_time() {
    for second in [60, 61, 63, 67, 74] {
        let steps = json!([[60, move_to("b")], [second, crash()], [130, move_to("b")]]);
        assert_trace(&steps, &["to host b: done"]);
    }
}

#[test]
fn the_writer_returns_to_its_data_if_the_new_host_is_lost() {
    let steps = json!([[60, move_to("b")], [61, {"host-down": "b"}], [150, {"host-up": "b"}]]);
    assert_trace(&steps, &["to host b: failed", "StartBootstrap of web-0"]);
}
