//! Short scripts for the invariants of a site's errors and certificates.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_all_found, assert_found, crash, script};

fn site(count: u32, surge: u32, visitors: &Value, steps: &Value) -> Script {
    let group = json!({"provider": "own", "count": count, "surge": surge});
    script(&group, &json!({"host-nodes": 3, "site": "web", "visitors": visitors}), steps)
}

fn revise(at: u64) -> Value {
    json!([at, {"revise": ["web", 1]}])
}

#[test]
fn served_node_gets_no_traffic_before_its_port_is_probed() {
    assert_found("port-unprobed", site(1, 1, &Value::Null, &json!([revise(20)])));
}

#[test]
fn broken_release_is_rolled_back_with_or_without_surge_and_across_drivers() {
    let visitors = json!({"per-second": 20, "broken": 1});
    let defects = ["errors-uncounted", "traffic-unjudged"];
    assert_all_found(&defects, site(3, 1, &visitors, &json!([revise(20)])));
    for (count, surge, crash_at) in [(1, 1, 90), (3, 0, 90), (1, 1, 21)] {
        let outcome =
            play(&site(count, surge, &visitors, &json!([revise(20), [crash_at, crash()]])));
        assert_eq!(outcome.broken, None, "{}", outcome.trace);
        assert!(outcome.trace.contains("max_errors is 5%;"), "{count}, {surge}: {}", outcome.trace);
        assert!(outcome.trace.contains("automatic rollback"), "{}", outcome.trace);
    }
}

#[test]
fn broken_release_that_never_meets_an_old_node_is_reported_and_stays() {
    let visitors = json!({"per-second": 20, "broken": 1});
    let outcome = play(&site(1, 0, &visitors, &json!([revise(20), [90, crash()]])));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    let problem = "web has been failing since its update: in release 2, new nodes failed";
    assert_eq!(outcome.trace.matches(problem).count(), 1, "{}", outcome.trace);
    assert!(!outcome.trace.contains("automatic rollback"), "{}", outcome.trace);
}

#[test]
fn broken_release_with_few_visitors_is_watched_until_it_is_certain() {
    let outcome = play(&site(1, 1, &json!({"per-second": 1, "broken": 1}), &json!([revise(20)])));
    assert!(outcome.trace.contains("automatic rollback"), "{}", outcome.trace);
}

#[test]
fn outage_is_not_blamed_on_the_new_release() {
    for begins in [15, 23, 29] {
        let mut steps = [revise(20), json!([begins, {"outage": 60_000}])];
        steps.sort_by_key(|step| step[0].as_u64());
        let script = site(3, 1, &json!({"per-second": 50, "seed": begins}), &json!(steps));
        assert_found("outage-miscounted", script);
    }
}

#[test]
fn no_good_deploy_is_rolled_back_by_background_errors() {
    let mut deploys = 0;
    for (seed, (count, surge, per_second)) in
        [(1, 1, 5), (1, 1, 20), (1, 1, 200), (1, 0, 20), (2, 1, 50)].into_iter().enumerate()
    {
        let steps =
            (1..=44).map(|nth| json!([nth * u64::from(count) * 12, {"revise": ["web", nth]}]));
        let visitors = json!({"per-second": per_second, "seed": seed});
        let outcome = play(&site(count, surge, &visitors, &steps.collect()));
        assert_eq!(outcome.broken, None, "{}", outcome.trace);
        assert!(!outcome.trace.contains("the update has failed"), "{}", outcome.trace);
        // A deploy that is watched for longer is replaced by the next.
        deploys += outcome.trace.matches("by the config file: deployed").count() - 1;
    }
    assert!(deploys >= 200, "{deploys}");
}

#[test]
fn finished_release_is_judged_unless_its_database_is_down() {
    let defects = ["judge-for-ignored", "dependency-ignored", "stranger-believed"];
    assert_all_found(&defects, Script::generate(41));
}

#[test]
fn groups_of_one_domain_switch_together() {
    assert_found("neighbour-ignored", Script::generate(137));
}

#[test]
fn authority_is_obeyed() {
    let deferred =
        json!([[0, {"authority-defers": 200_000}], [30, crash()], [40, {"command": "up"}]]);
    assert_found("deferral-dropped", site(1, 0, &Value::Null, &deferred));
    let revoked = json!([[20, "authority-revokes"], [30, crash()], [60, {"scale": ["web", 2]}]]);
    assert_found("advice-dropped", site(1, 0, &Value::Null, &revoked));
}
