//! Formats a node's explanation as label and value pairs, for both `explain` and the console.

use driver::view::{ExplainView, FactValue};
use reconciler_core::time::Timestamp;

/// The rule that matched and the facts it used. `time` formats timestamps.
pub(crate) fn facts(view: &ExplainView, time: impl Fn(Timestamp) -> String) -> Vec<(&str, String)> {
    let value = |value: &FactValue| match value {
        FactValue::Text(text) => text.clone(),
        FactValue::Count(count) => count.to_string(),
        FactValue::At(at) => time(*at),
    };
    let rule = std::iter::once(("rule", view.rung.clone()));
    rule.chain(view.facts.iter().map(|fact| (fact.name.as_str(), value(&fact.value)))).collect()
}

/// The node's blockers, each with the command that resolves it, followed by any drift.
pub(crate) fn obstacles(view: &ExplainView) -> Vec<(&str, String)> {
    let blockers = view.blockers.iter().map(|blocker| match &blocker.way_out {
        Some(command) => ("blocked by", format!("{}; {command}", blocker.what)),
        None => ("blocked by", blocker.what.clone()),
    });
    blockers.chain(view.drift.iter().map(|drift| ("drift", drift.line()))).collect()
}
