//! Short scripts for the work beside the steps, one for each of its seeded defects.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_found, crash, script};

fn site(steps: &Value) -> Script {
    let group = json!({"provider": "own", "count": 3, "surge": 1});
    script(&group, &json!({"host-nodes": 3, "site": "web"}), steps)
}

fn backups(steps: &Value) -> Script {
    script(&json!({}), &json!({"writer": "web", "backups": true}), steps)
}

#[test]
fn every_kind_of_work_waits_for_the_journal() {
    let slow = json!([[0, {"slow-disk": 4000}]]);
    assert_found("permit-early", site(&slow));
    assert_found("permit-early", backups(&json!([])));
    assert_found(
        "permit-early",
        script(&json!({}), &json!({"training": ["strict", 1]}), &json!([])),
    );
}

#[test]
fn a_replaced_driver_starts_no_work() {
    let steps = json!([
        [20, {"takeover": 10_000}], [21, {"scale": ["web", 4]}], [60, {"scale": ["web", 3]}]
    ]);
    assert_found("permit-unfenced", site(&steps));
}

#[test]
fn gateways_follow_an_update_also_after_being_cut_off() {
    let steps = json!([
        [19, {"gateway-cut-off": ["b", 60_000]}], [20, {"revise": ["web", 1]}], [30, crash()],
        [100, {"gateway-lost": "a"}]
    ]);
    assert_found("routes-kept", site(&steps));
    assert_found("drain-faked", site(&steps));
}

#[test]
fn a_lost_table_is_sent_again_while_the_disk_is_full() {
    let steps =
        json!([[30, "full-disk"], [30, {"exit": ["web-0", 1]}], [31, {"gateway-lost": "a"}]]);
    let expected = ["GatewayLost", "the gateway on a has 2 routes", "without a writable journal"];
    let script = Script { expected: expected.map(str::to_owned).into(), ..site(&steps) };
    let outcome = play(&script);
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert_eq!(script.first_missing(&outcome.trace), None, "{}", outcome.trace);
}

#[test]
fn orders_are_answered_and_limited_across_drivers() {
    assert_found("challenge-dropped", site(&json!([])));
    let mut steps = vec![json!([0, {"authority-refuses": 200_000}])];
    steps.extend((1..=6).map(|nth| json!([nth * 20, crash()])));
    assert_found("orders-forgotten", site(&steps.into()));
}

#[test]
fn an_interrupted_backup_is_finished() {
    assert_found("backup-hangs", backups(&json!([[21, crash()]])));
}

#[test]
fn a_failed_setup_changes_nothing() {
    let steps = json!([[30, {"revise": ["web", 2]}], [31, crash()], [60, {"revise": ["web", 1]}]]);
    assert_found("setup-ignored", script(&json!({}), &json!({"shipped": "web"}), &steps));
}

#[test]
fn a_deploy_leaves_no_database_behind() {
    let setup = json!({"shipped": "web", "database": 1});
    let steps = json!([[30, {"revise": ["web", 1]}], [90, {"revise": ["web", 3]}]]);
    assert_found("database-ignored", script(&json!({}), &setup, &steps));
}

#[test]
fn a_database_refuses_no_rollback() {
    let setup = json!({"shipped": "web", "database": 1});
    let steps = json!([
        [30, {"revise": ["web", 1]}],
        [90, {"edit": ["web", 3]}],
        [95, {"command": {"restore": null}}],
    ]);
    assert_found("rollback-deploys", script(&json!({}), &setup, &steps));
}
