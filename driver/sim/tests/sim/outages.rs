//! Short scripts for problems, and for backups that stop nodes.

#![cfg(test)]

use driver_sim::play;
use serde_json::json;

use crate::scripts::{assert_found, crash, script};

#[test]
fn an_outage_is_reported_once_across_drivers_and_again_when_it_ends() {
    let steps = json!([[20, {"host-down": "a"}], [60, crash()], [100, {"host-up": "a"}], [150, {"scale": ["web", 2]}]]);
    let script = script(&json!({"provider": "own"}), &json!({"host-nodes": 2}), &steps);
    let trace = play(&script).trace;
    for words in
        ["web has no ready node: web-0 has lost", "resolved: web has no", "resolved: host a is"]
    {
        assert_eq!(trace.matches(words).count(), 1, "{words}:\n{trace}");
    }
    assert_found("problems-forgotten", script);
}

#[test]
fn a_deploy_and_a_quick_restart_are_no_problem() {
    let steps = json!([[20, {"revise": ["web", 1]}], [60, {"exit": ["web-0", 1]}], [120, {"scale": ["web", 0]}]]);
    let outcome = play(&script(&json!({}), &json!({}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(!outcome.trace.contains("has no ready node"), "{}", outcome.trace);
}

#[test]
fn the_next_driver_starts_the_nodes_that_a_backup_has_stopped() {
    let setup = json!({"writer": "web", "backups": true, "backups-stop": true});
    let steps: Vec<_> = (1..=12).map(|nth| json!([nth * 7, crash()])).collect();
    let script = script(&json!({}), &setup, &steps.into());
    let trace = play(&script).trace;
    assert!(trace.contains("backup of data: starting web-0"), "{trace}");
    assert_found("backup-stop-ignored", script);
}
