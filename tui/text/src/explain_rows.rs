//! Formats a node's explanation as label and value pairs, for both `explain` and the console.

use driver_protocol::{ExplainView, FactValue, FactView};
use reconciler_core::time::Timestamp;

/// Pairs of a fact's stable name and its label in text, where the two differ.
const LABELS: [(&str, &str); 11] = [
    ("beside because", "surge reason"),
    ("agent not heard since", "agent lost since"),
    ("hook in doubt", "hook outcome unknown"),
    ("no way back past", "rollback blocked by"),
    ("beside", "surge stage"),
    ("owned with a record", "managed leases"),
    ("owned without one", "orphans"),
    ("given up at", "times out at"),
    ("next look", "next inspection"),
    ("answer due", "response due"),
    ("looks in vain", "inconclusive inspections"),
];

fn label(name: &str) -> &str {
    LABELS.iter().find(|(stable, _)| *stable == name).map_or(name, |(_, label)| *label)
}

/// The rule that matched and the facts it used. `time` formats timestamps.
pub fn facts(view: &ExplainView, time: impl Fn(Timestamp) -> String) -> Vec<(&str, String)> {
    let value = |fact: &FactView| match (&fact.value, fact.name.as_str(), &view.node.second) {
        // The facts name stages as JSON does.
        (_, "stage", _) => view.node.stage.word().to_owned(),
        (_, "beside", Some(second)) => second.stage.word().to_owned(),
        (FactValue::Text(text), ..) => text.clone(),
        (FactValue::Count(count), ..) => count.to_string(),
        (FactValue::At(at), ..) => time(*at),
    };
    let rule = std::iter::once(("rule", view.rung.clone()));
    rule.chain(view.facts.iter().map(|fact| (label(&fact.name), value(fact)))).collect()
}

/// The node's blockers, each with the command that resolves it, followed by any drift.
pub fn obstacles(view: &ExplainView) -> Vec<(&str, String)> {
    let blockers = view.blockers.iter().map(|blocker| match &blocker.way_out {
        Some(command) => ("blocked by", format!("{}; {command}", blocker.what)),
        None => ("blocked by", blocker.what.clone()),
    });
    blockers.chain(view.drift.iter().map(|drift| ("drift", drift.line()))).collect()
}
