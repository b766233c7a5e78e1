//! Every invariant must catch a seeded defect. These are the scripts for nodes, resources and the journal.

#![cfg(test)]

use std::{collections::BTreeSet, fs};

use driver_sim::{Defect, Group, Script, all_invariants};
use reconciler_core::desired::{GateCondition, GroupKind};
use serde_json::{Value, json};

use crate::scripts::{assert_all_found, assert_found, crash, script};

#[test]
fn every_invariant_has_a_seeded_defect() {
    let seeded: BTreeSet<_> = Defect::ALL.iter().map(|defect| defect.invariant()).collect();
    let unseeded: Vec<_> =
        all_invariants().filter(|invariant| !seeded.contains(invariant.name)).collect();
    assert!(unseeded.is_empty(), "add a defect to src/bugs/defects.rs for {unseeded:?}");
}

#[test]
fn every_defect_is_named_by_a_test() {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sim")).unwrap();
    let files = folder.map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
    let tests: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    for defect in Defect::ALL {
        let name = json!(defect).to_string();
        assert!(tests.contains(&name), "no test calls `assert_found` with {name}");
    }
}

/// A script without a config file.
fn plain(group: &Value, steps: &Value) -> Script {
    Script { setup: None, ..script(group, &json!({}), steps) }
}

/// Adds the service `api`, which waits for `web`.
pub(crate) fn with_dependent(mut script: Script, condition: GateCondition) -> Script {
    let web = script.scenario.groups[0].clone();
    let after = Some((web.name.clone(), condition));
    script.scenario.groups.push(Group {
        name: "api".to_owned(),
        kind: GroupKind::Service,
        after,
        ..web
    });
    script
}

#[test]
fn defects_of_the_journal_are_found() {
    let defects = [
        "effect-before-intent",
        "torn-commit",
        "records-unwritten",
        "promise-before-sync",
        "journal-always-wakes",
        "room-unnoticed",
    ];
    assert_all_found(&defects, plain(&json!({}), &json!([[20, {"scale": ["web", 2]}]])));
    let steps = json!([[10, {"takeover": 2000}], [11, {"scale": ["web", 2]}], [20, "blind-look"]]);
    assert_all_found(&["stale-fence", "unfenced-writes"], plain(&json!({}), &steps));
}

#[test]
fn defects_of_effects_are_found() {
    let defects = ["effect-doubled", "parallelism-ignored", "leases-mixed-up", "exit-invented"];
    assert_all_found(&defects, plain(&json!({"count": 5}), &json!([])));
    let steps =
        json!([[0, {"fault": ["CreateLease", "lost-done"]}], [10, {"foreign": ["web", 3]}]]);
    assert_all_found(&["retried-blindly", "orphans-hidden"], plain(&json!({}), &steps));
}

#[test]
fn defects_of_repairs_are_found() {
    let steps =
        json!([[3, {"crash": ["after-commit", 1]}], [3, {"exit": ["web-0", 1]}], [30, crash()]]);
    let defects = [
        "backoff-forgotten",
        "backoff-skipped",
        "lease-forgotten",
        "old-lease-leaked",
        "create-replayed",
    ];
    assert_all_found(&defects, plain(&json!({}), &steps));
}

#[test]
fn a_start_that_fails_for_being_postponed_is_found() {
    let later = json!({"refused": {"rate-limited": {"retry_after": 0}}});
    let mut steps = vec![json!([0, {"fault": ["BootstrapConvergenceObserved", later]}]); 5];
    steps.push(json!([60, {"exit": ["web-0", 1]}]));
    steps.push(json!([70, "blind-look"]));

    assert_found("rate-limit-blamed", plain(&json!({}), &json!(steps)));
}

#[test]
fn defects_of_takeovers_are_found() {
    let steps = json!([[10, {"crash": ["before-effect", 1]}], [10, {"revise": ["web", 1]}], [20, "blind-look"]]);
    assert_all_found(&["pending-forgotten", "rollout-forgotten"], plain(&json!({}), &steps));
    let steps = json!([
        [10, {"fault": ["CancelBootstrap", "late"]}], [10, {"scale": ["web", 0]}], [11, {"scale": ["web", 1]}],
        [12, crash()]
    ]);
    assert_found("deletion-forgotten", plain(&json!({}), &steps));
    let steps = json!([[10, "copy-journal"], [11, {"scale": ["web", 1]}], [20, crash()]]);
    assert_all_found(&["records-revived", "policy-stale"], plain(&json!({"count": 2}), &steps));
}

#[test]
fn defects_of_dependencies_are_found() {
    let job = plain(&json!({"kind": "job"}), &json!([[5, crash()], [20, "blind-look"]]));
    assert_found("gates-forgotten", with_dependent(job, GateCondition::Completed));
    let steps = json!([[20, {"restart": "web"}], [20, {"restart": "api"}], [21, crash()]]);
    assert_found(
        "order-forgotten",
        with_dependent(plain(&json!({"count": 3}), &steps), GateCondition::Started),
    );
}

#[test]
fn defects_of_resources_are_found() {
    let defects = [
        "resource-intent-unwritten",
        "resource-call-doubled",
        "ensure-faked",
        "deletion-invented",
        "removal-faked",
    ];
    assert_all_found(&defects, plain(&json!({"name": "app"}), &json!([])));
    let steps = json!([
        [100, {"crash": ["before-effect", 3000]}], [100, {"stop": "the run"}], [102, {"vanish": "app-0"}]
    ]);
    assert_found("user-forgotten", plain(&json!({"name": "app"}), &steps));
}

#[test]
fn defects_of_a_cluster_are_found() {
    let defects = [
        "cluster-undeclared",
        "ingress-trouble-unreported",
        "claim-deletion-unreported",
        "callers-unwritten",
    ];
    assert_all_found(&defects, Script::generate(169));
}

#[test]
fn a_sweep_that_is_not_held_is_found() {
    assert_found("rent-undeclared", Script::generate(149));
}

#[test]
fn unreported_healing_is_found() {
    let story = include_str!("stories/workload-exits-during-a-lost-stop.story");
    assert_found("healing-unreported", Script::read(story).unwrap());
}

#[test]
fn an_unreported_unready_workload_is_found() {
    let story = include_str!("stories/listing-shows-an-evicted-workload.story");
    assert_found("unready-unreported", Script::read(story).unwrap());
}
