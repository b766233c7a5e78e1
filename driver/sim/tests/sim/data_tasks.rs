//! Short scripts for backups, restores and deletions of slot data.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_found, crash, script};

fn data(command: impl Into<Value>) -> Value {
    json!({"command": {"data": command.into()}})
}

fn with_writer(steps: &Value) -> Script {
    script(&json!({}), &json!({"writer": "web"}), steps)
}

/// Asserts that the trace has `expected` in this order, and returns it.
#[track_caller]
fn assert_trace(script: Script, expected: &[&str]) -> String {
    let script = Script { expected: expected.iter().map(ToString::to_string).collect(), ..script };
    let outcome = play(&script);
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert_eq!(script.first_missing(&outcome.trace), None, "{}", outcome.trace);
    outcome.trace
}

#[test]
fn failed_backups_leave_the_last_good_archive() {
    let setup = json!({"writer": "web", "backups": true, "backups-stop": true});
    assert_found(
        "failed-archive-counted",
        script(&json!({}), &setup, &json!([[300, "blind-look"]])),
    );
}

#[test]
fn a_busy_volume_is_copied_again_with_its_writer_stopped() {
    let setup = json!({"writer": "web", "backups": true, "busy-writer": true});
    let calm = script(&json!({}), &setup, &json!([[300, "blind-look"]]));
    let expected = ["changed during the copy", "stopping web-0", "starting web-0", "succeeded"];
    assert_trace(calm.clone(), &expected);
    assert_found("torn-copy-archived", calm);

    for second in (22..70).step_by(6) {
        let steps = json!([[second, crash()], [300, "blind-look"]]);
        assert_trace(script(&json!({}), &setup, &steps), &expected);
    }
}

#[test]
fn a_request_outlasts_a_driver_that_dies_at_any_time() {
    for verb in ["snapshot", "restore"] {
        for (second, moment) in
            [(20, "after-commit"), (21, "now"), (25, "before-commit"), (29, "now")]
        {
            let crash = json!({"crash": [moment, 1000]});
            let steps = json!([[20, data(verb)], [second, crash], [120, "blind-look"]]);
            let trace = assert_trace(with_writer(&steps), &["stopping web-0", "starting web-0"]);
            assert!(trace.contains(&format!("{verb} of data: done")), "{trace}");
        }
    }
}

#[test]
fn no_node_starts_between_two_attempts_of_a_restore() {
    let steps =
        json!([[20, data("restore")], [24, {"start": "web"}], [27, crash()], [60, "blind-look"]]);
    assert_found("restore-requeued", with_writer(&steps));
}

#[test]
fn a_cancelled_request_starts_its_nodes_again() {
    for verb in ["snapshot", "restore"] {
        let steps = json!([[20, data(verb)], [22, data("cancel")], [60, "blind-look"]]);
        assert_trace(with_writer(&steps), &["of data: cancelled", "StartBootstrap of web-0"]);
    }
}

#[test]
fn a_stop_during_a_restore_stands() {
    let steps = json!([[20, data("restore")], [24, {"stop": "web-0"}], [60, "blind-look"]]);
    let trace = assert_trace(with_writer(&steps), &["confirmed: Stop", "restore of data: done"]);
    assert!(!trace.contains("starting web-0"), "{trace}");
}

#[test]
fn a_scheduled_backup_can_be_started_now() {
    let setup = json!({"writer": "web", "backups": true});
    let steps = json!([[10, data("back-up-now")], [60, "blind-look"]]);
    assert_trace(
        script(&json!({}), &setup, &steps),
        &["backup of data: requested", "run 1 succeeded"],
    );
}

#[test]
fn slot_data_is_deleted_only_after_its_node() {
    let delete = data(json!({"delete-slot-data": "web-0"}));
    let steps = json!([[10, delete], [20, {"scale": ["web", 0]}], [20, delete], [21, crash()], [60, "blind-look"]]);
    let script = script(&json!({}), &json!({}), &steps);
    assert_trace(script.clone(), &["slot data: cancelled", "slot data: done"]);
    assert_found("data-of-other-slot", script);
}

#[test]
fn a_writer_that_cannot_start_on_the_new_host_returns_to_the_old_one() {
    let setup = json!({"host-nodes": 2, "writer": "web", "unfit-host": "b"});
    let steps =
        json!([[60, {"command": {"move-volume": "b"}}], [74, crash()], [200, "blind-look"]]);
    let script = script(&json!({"provider": "own"}), &setup, &steps);
    let expected = [
        "to host b: copied",
        "to host b: failed",
        "return of data to host a: done",
        "seals the copy on b",
    ];
    assert_trace(script.clone(), &expected);
    assert_found("arrival-forgotten", script);
}
