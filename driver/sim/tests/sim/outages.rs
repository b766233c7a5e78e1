//! Short scripts for problems, and for backups that stop nodes.

#![cfg(test)]

use driver_sim::play;
use serde_json::json;

use crate::scripts::{assert_all_found, assert_found, crash, script};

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
    assert_all_found(&["problems-forgotten", "outage-unreported"], script);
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
    assert_all_found(&["backup-stop-ignored", "writer-unlisted", "backup-stop-forgotten"], script);
}

/// A script on hosts with standing orders.
fn on_server(group: &serde_json::Value, steps: &serde_json::Value) -> driver_sim::Script {
    script(group, &json!({"host-nodes": 2, "standing-orders": true}), steps)
}

#[test]
fn a_host_restarts_a_service_without_a_driver_and_the_next_drivers_count_that_once() {
    let steps = json!([
        [20, {"crash": ["now", 60_000]}], [25, {"exit": ["web-0", 1]}], [50, {"exit": ["web-0", 0]}],
        [100, crash()], [120, {"exit": ["web-0", 1]}], [150, {"scale": ["web", 2]}]
    ]);
    let script = on_server(&json!({"provider": "own"}), &steps);
    let trace = play(&script).trace;
    // The third exit is the driver's to repair.
    assert_eq!(trace.matches("its host restarts web-0").count(), 2, "{trace}");
    assert_eq!(trace.matches("and its host restarted it").count(), 1, "{trace}");
    assert!(trace.contains("restarted it 2 times"), "{trace}");
    assert_found("orders-not-withdrawn", script);
    let steps = json!([[20, {"crash": ["now", 60_000]}], [25, {"exit": ["web-0", 1]}]]);
    assert_found("host-restart-unreported", on_server(&json!({"provider": "own"}), &steps));
}

#[test]
fn a_host_stops_a_job_at_its_time_limit_without_a_driver() {
    let setup = json!({
        "host-nodes": 3,
        "schedule": {"every": 30, "replaces": false, "time-limit": 25, "waits": false, "on-hosts": true}
    });
    let steps = json!([[30, {"crash": ["now", 90_000]}], [150, {"scale": ["web", 2]}]]);
    assert_found("time-limit-left-to-driver", script(&json!({"provider": "own"}), &setup, &steps));
    let steps = json!([[150, {"scale": ["web", 2]}]]);
    assert_found("job-orders-omitted", script(&json!({"provider": "own"}), &setup, &steps));
}

#[test]
fn a_host_does_not_repeat_a_job() {
    let steps = json!([[5, {"crash": ["now", 60_000]}], [6, {"exit": ["web-0", 1]}]]);
    let outcome = play(&on_server(&json!({"provider": "own", "kind": "job"}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(!outcome.trace.contains("its host restarts"), "{}", outcome.trace);
}
