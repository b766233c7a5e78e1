//! An operation that is resumed in the `safe-hold` lane.

#![cfg(test)]

use serde_json::json;

use crate::scripts::{assert_found, crash, script};

/// The response to the create of `web-1` is lost. The next driver must not replace `web-0` before
/// it knows what has become of that.
#[test]
fn ignored_lane_is_found() {
    let mut steps = vec![
        json!([20, {"fault": ["CreateLease", "lost-undone"]}]),
        json!([20, {"scale": ["web", 2]}]),
        json!([21, crash()]),
        json!([21, {"exit": ["web-0", 1]}]),
        json!([60, {"scale": ["web", 2]}]),
    ];
    steps.splice(0..0, std::iter::repeat_n(json!([19, "blind-look"]), 8));
    assert_found("lanes-ignored", script(&json!({}), &json!({}), &json!(steps)));
}
