//! The loss of the driver's server, with an old copy of the journal or none.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

use crate::scripts::{assert_found, crash, script};

fn site(steps: Vec<Value>) -> Script {
    script(&json!({"provider": "own", "count": 2}), &json!({"host-nodes": 3}), &steps.into())
}

#[test]
fn nodes_of_later_deploys_survive_a_recovery() {
    let deploys = [json!([40, {"revise": ["web", 1]}]), json!([140, {"revise": ["web", 2]}])];
    let steps = [&[json!([30, "copy-journal"])], &deploys[..], &[json!([260, "lose-server"])]];
    assert_found("survivors-not-adopted", site(steps.concat()));
}

#[test]
fn a_recovery_keeps_the_nodes_whenever_the_copy_was_made_and_wherever_it_is_interrupted() {
    let changes = [
        json!([20, {"revise": ["web", 1]}]),
        json!([80, {"file": ["web", 3]}]),
        json!([100, {"exit": ["web-0", 1]}]),
        json!([130, {"restart": "web-1"}]),
        json!([160, {"revise": ["web", 2]}]),
    ];
    let interruptions =
        [crash(), json!({"crash": ["before-commit", 1]}), json!({"crash": ["after-commit", 1]})];
    // A copy at 300 is none, because it comes after the loss.
    for (nth, copied_at) in [1, 15, 21, 25, 81, 101, 131, 161, 165, 250, 300].iter().enumerate() {
        let mut steps = changes.to_vec();
        steps.push(json!([copied_at, "copy-journal"]));
        steps.push(json!([280, "lose-server"]));
        steps.push(json!([281, interruptions[nth % interruptions.len()]]));
        let outcome = play(&site(steps));
        assert_eq!(outcome.broken, None, "copied at {copied_at}:\n{}", outcome.trace);
        assert!(outcome.trace.contains("confirmed: Up"), "{}", outcome.trace);
    }
}

#[test]
fn a_drain_waits_for_missing_code() {
    let steps = vec![
        json!([20, {"code-missing": true}]),
        json!([25, {"command": {"drain": "a"}}]),
        json!([90, {"code-missing": false}]),
    ];
    assert_found("missing-code-ignored", site(steps));
}

#[test]
fn a_forgotten_host_stops_its_nodes_when_it_returns() {
    let steps = [
        json!([20, {"host-down": "a"}]),
        json!([50, {"command": {"forget": "a"}}]),
        json!([80, {"host-up": "a"}]),
    ];
    assert_found("expulsion-unheard", site(steps.into()));
}

#[test]
fn servers_are_lost_and_return_at_random_steps() {
    for seed in (0..24).map(|turn| 37 + turn * 64) {
        let outcome = play(&Script::generate(seed));
        assert_eq!(outcome.broken, None, "seed {seed}:\n{}", outcome.trace);
        assert!(outcome.trace.contains("Forget"), "{}", outcome.trace);
    }
}
