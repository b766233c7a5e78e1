//! Short scripts for the invariants of a deploy as a whole.

#![cfg(test)]

use driver_sim::{Script, play};
use reconciler_core::desired::GateCondition;
use serde_json::{Value, json};

use crate::{
    defects::with_dependent,
    scripts::{assert_all_found, assert_found, crash, script},
};

/// The node `web-0` fails whenever it runs in these seconds.
fn failures(seconds: std::ops::Range<u64>) -> impl Iterator<Item = Value> {
    seconds.map(|at| json!([at, {"exit": ["web-0", 1]}]))
}

/// The migration `web` has completed once, and runs again for a second release.
fn migration(then: impl IntoIterator<Item = Value>) -> Script {
    let first = [json!([5, {"exit": ["web-0", 0]}]), json!([8, {"revise": ["web", 1]}])];
    let setup = json!({"schedule": {"every": 20, "waits": true}});
    script(&json!({"kind": "job"}), &setup, &first.into_iter().chain(then).collect())
}

/// A release of `script` stays open after its migration has failed.
fn with_atomic_off(mut script: Script) -> Script {
    script.setup.as_mut().unwrap().atomic_off = true;
    script
}

#[track_caller]
fn assert_shows(script: Script, expected: [&str; 2]) {
    let script = Script { expected: expected.map(str::to_owned).into(), ..script };
    let outcome = play(&script);
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert_eq!(script.first_missing(&outcome.trace), None, "{}", outcome.trace);
}

#[test]
fn a_release_is_journaled_before_its_setup_and_keeps_its_result() {
    let steps = json!([[30, {"revise": ["web", 2]}], [50, crash()], [70, {"revise": ["web", 1]}]]);
    assert_all_found(
        &["results-forgotten", "results-unwritten"],
        script(&json!({}), &json!({"shipped": "web"}), &steps),
    );
}

#[test]
fn old_nodes_keep_their_secrets_across_drivers() {
    let setup = json!({"secrets": true, "canary": ["web", 1]});
    let steps = json!([[20, {"revise": ["web", 1]}], [25, crash()], [60, {"scale": ["web", 4]}]]);
    assert_found("secrets-promoted", script(&json!({"count": 3}), &setup, &steps));
}

#[test]
fn a_deploy_waits_for_a_migration() {
    let script = migration([
        json!([20, {"revise": ["web", 2]}]),
        json!([30, {"command": "up"}]),
        json!([40, {"exit": ["web-0", 0]}]),
        json!([70, {"exit": ["web-0", 0]}]),
    ]);
    assert_shows(script, ["is running the job `web`): Up", "release 3 by somebody: deployed"]);
}

#[test]
fn up_retries_a_failed_migration() {
    let retry = [json!([50, {"command": "up"}]), json!([60, {"exit": ["web-0", 0]}])];
    let script = migration(failures(10..40).chain(retry));
    assert_shows(script.clone(), ["release 2 by somebody: failed", "web-0: handed-off -> dormant"]);
    assert_shows(with_atomic_off(script), ["Command(Up)", "release 2 by somebody: deployed"]);
}

/// The migration `web`, the service `api` that waits for it, and the scheduled job get new code.
fn release_with_migration(then: impl IntoIterator<Item = Value>) -> Script {
    let mut steps = vec![json!([4, {"exit": ["web-0", 0]}])];
    steps.extend(["web", "api", "cron"].map(|group| json!([6, {"revise": [group, 1]}])));
    steps.extend(then);
    let script =
        script(&json!({"kind": "job"}), &json!({"schedule": {"every": 60}}), &steps.into());
    with_dependent(script, GateCondition::Completed)
}

#[test]
fn defects_of_a_running_migration_are_found() {
    let steps =
        [json!([15, crash()]), json!([30, {"revise": ["web", 2]}]), json!([40, "blind-look"])];
    assert_all_found(&["old-code-forgotten", "deploy-forgotten"], release_with_migration(steps));
}

#[test]
fn defects_of_a_failed_migration_are_found() {
    let retry = [json!([50, {"command": "up"}])];
    assert_found("retry-skipped", release_with_migration(failures(12..45).chain(retry)));
    let rollback = [
        json!([50, {"command": {"restore": 1}}]),
        json!([55, crash()]),
        json!([60, {"scale": ["api", 2]}]),
    ];
    let script = release_with_migration(failures(12..45).chain(rollback));
    assert_found("rollback-forgotten", with_atomic_off(script));
}

#[test]
fn a_fix_follows_a_rollback_while_a_host_is_dead() {
    let mut steps = vec![json!([20, {"host-down": "b"}]), json!([40, {"revise": ["web", 1]}])];
    steps.extend(failures(45..52));
    steps.extend([json!([70, {"revise": ["web", 2]}]), json!([70, {"command": "up"}])]);
    let script =
        script(&json!({"provider": "own", "count": 2}), &json!({"host-nodes": 1}), &steps.into());
    assert_shows(script, ["automatic rollback", "release 4 by somebody: deployed"]);
}

#[test]
fn an_atomic_release_goes_back_as_a_whole() {
    let deploy = ["web", "api"].map(|group| json!([20, {"revise": [group, 1]}]));
    let steps = deploy.into_iter().chain(failures(25..32)).collect();
    let mut script = script(&json!({}), &json!({}), &steps);
    let mut api = script.scenario.groups[0].clone();
    api.name = "api".to_owned();
    script.scenario.groups.push(api);
    assert_found("atomic-ignored", script);
}

#[test]
fn a_gateway_without_ssh_keeps_its_last_node() {
    let group = json!({"provider": "own", "surge": 1});
    let steps = json!([[19, {"gateway-cut-off": ["b", 120_000]}], [40, {"revise": ["web", 1]}], [100, crash()]]);
    assert_found("dial-denied", script(&group, &json!({"host-nodes": 3, "site": "web"}), &steps));
}

/// A release with the random edits of `seed` fails, and its driver crashes meanwhile.
fn failed_edits(seed: u64, is_atomic: bool) -> Script {
    let visitors = json!({"per-second": 80, "broken": 1});
    let setup = json!({"host-nodes": 3, "site": "web", "atomic-off": !is_atomic, "edits": seed, "visitors": visitors});
    let steps = json!([[30, {"revise": ["web", 1]}], [36, crash()]]);
    script(&json!({"provider": "own", "surge": 1}), &setup, &steps)
}

#[test]
fn failed_releases_with_random_edits_leave_the_site_as_it_was() {
    for seed in 0..16 {
        assert_shows(failed_edits(seed, seed % 4 != 0), ["automatic rollback", "release 2"]);
    }
}

#[test]
fn a_release_that_is_undone_in_part_or_opens_a_login_is_found() {
    assert_all_found(&["baseline-forgotten", "awaited-forgotten"], failed_edits(1, true));
}
