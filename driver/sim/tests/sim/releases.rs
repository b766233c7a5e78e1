//! Short scripts for the invariants that compare releases with the simulator's own list.

#![cfg(test)]

use driver_sim::{Group, Script};
use serde_json::{Value, json};

use crate::scripts::{assert_all_found, assert_found, crash, script};

/// The services `web` and `worker`, with 30 seconds between two `turns`. Each turn is a list of actions.
fn series(turns: &[Value]) -> Script {
    let mut steps = Vec::new();
    for (turn, actions) in (1..).zip(turns) {
        steps.extend(actions.as_array().unwrap().iter().map(|action| json!([turn * 30, action])));
    }

    let mut script = script(&json!({}), &json!({"crashing": 9}), &steps.into());
    let web = script.scenario.groups[0].clone();
    script.scenario.groups.push(Group { name: "worker".to_owned(), ..web });
    script
}

fn deploy(group: &str, code: u32) -> Value {
    json!([{"edit": [group, code]}, {"command": "up"}])
}

fn rollback() -> Value {
    json!([{"command": {"restore": null}}])
}

#[test]
fn a_rollback_that_restores_or_names_another_release_is_found() {
    let script = series(&[deploy("web", 1), deploy("worker", 2), rollback()]);
    assert_all_found(&["rollback-too-far", "number-misreported"], script);
}

#[test]
fn a_rollback_that_leaves_out_a_group_is_found() {
    let removal = json!([{"edit": ["worker", null]}, {"edit": ["web", 1]}, {"command": "up"}]);
    assert_found("rollback-of-code-only", series(&[removal, rollback()]));
}

#[test]
fn a_variable_that_misses_a_group_or_hides_a_crash_is_found() {
    let set = |value: u32| json!([{"command": {"set-variable": value}}]);
    assert_all_found(&["variable-dropped", "crash-unreported"], series(&[set(1), set(9)]));
}

#[test]
fn a_trial_that_changes_its_slot_is_found() {
    let setup = json!({"training": ["rented", 2], "at-once": 1, "matrix": true});
    let steps = json!([[20, {"file": ["train", 3]}], [30, crash()], [50, {"file": ["train", 1]}]]);
    assert_found("trials-reordered", script(&json!({}), &setup, &steps));
}

#[test]
fn a_save_that_rents_or_repeats_a_job_waits_for_up() {
    let rented = json!({"provider": "rented"});
    let grows = json!([[30, {"file": ["web", 3]}]]);
    assert_found("save-confirmed", script(&rented, &json!({}), &grows));

    let revised = json!([[30, {"revise": ["web", 1]}]]);
    assert_found("save-confirmed", script(&json!({"kind": "job"}), &json!({}), &revised));
}
