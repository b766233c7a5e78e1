//! Promotions, plans and removals rest on fresh observations.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_found, crash, script};

/// The trace of a script that violates no invariant.
#[track_caller]
fn trace_of(script: &Script) -> String {
    let outcome = play(script);
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    outcome.trace
}

/// A last step. Faults stop with the last step of a script.
fn end() -> Value {
    json!([60, {"slow-disk": 1}])
}

fn failed_listing() -> Value {
    json!({"listing": ["strict", "failed"]})
}

#[test]
fn a_driver_that_dies_during_an_observation_leaves_no_proof() {
    let setup = json!({"observation": 10});
    let steps = json!([[20, {"revise": ["web", 1]}], [27, {"crash": ["now", 20_000]}]]);
    for (surge, probed) in [(1, true), (1, false), (0, true), (0, false)] {
        let group = json!({"count": 2, "surge": surge, "probed": probed});
        assert_found("observation-ignored", script(&group, &setup, &steps));
    }
}

#[test]
fn a_move_waits_for_the_proof_of_the_last_one() {
    let group = json!({"provider": "own", "count": 6});
    let setup = json!({"observation": 10, "host-nodes": 3});
    let steps = json!([[30, {"command": {"drain": "a"}}], [37, crash()]]);
    assert_found("observation-ignored", script(&group, &setup, &steps));
}

#[test]
fn a_failed_listing_refuses_a_plan_that_creates_or_destroys() {
    for count in [1, 3] {
        let steps = json!([[20, failed_listing()], [21, {"scale": ["web", count]}], end()]);
        let script = script(&json!({"count": 2}), &json!({}), &steps);
        let trace = trace_of(&script);
        assert!(trace.contains("on provider `strict`, which cannot be listed"), "{trace}");
        assert_found("failed-listing-hidden", script);
    }
}

#[test]
fn a_slow_listing_is_awaited() {
    let steps =
        json!([[20, {"listing": ["strict", {"slow": 20}]}], [21, {"scale": ["web", 1]}], end()]);
    let trace = trace_of(&script(&json!({"count": 2}), &json!({}), &steps));
    assert!(trace.contains("confirmed: Scale"), "{trace}");
}

#[test]
fn an_edit_of_the_file_is_applied_once_its_provider_can_be_listed() {
    let steps = json!([[20, failed_listing()], [21, {"file": ["web", 3]}], end()]);
    let trace = trace_of(&script(&json!({"count": 2}), &json!({}), &steps));
    let (_, later) = trace.split_once("which cannot be listed").expect("a refusal");
    assert!(later.contains("change 2 by the config file"), "{trace}");
}

#[test]
fn down_needs_no_listing_but_converges_only_after_one() {
    let mut steps = vec![json!([20, failed_listing()]); 4];
    steps.push(json!([21, {"stop": "the run"}]));
    steps.extend([json!([24, crash()]), end()]);
    let script = script(&json!({}), &json!({}), &json!(steps));
    let trace = trace_of(&script);
    assert!(trace.contains("confirmed: Stop"), "{trace}");
    assert_found("removal-forgotten", script);
}
