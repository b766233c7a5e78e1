//! The header line in which a released [`PlanView`](crate::released::PlanView) keeps the fields that
//! it cannot gain.
//!
//! The line is the first of `BoundView::observed`. It exists only in values that are given to or
//! taken from a program that uses the released types, and never in JSON.

/// Every other line of the observed state starts with `{`.
const HEADER: &str = "# extras: ";

/// The JSON of the header, if there is one, and the observed state after it.
pub(crate) fn split(observed: &str) -> (Option<&str>, &str) {
    let Some(rest) = observed.strip_prefix(HEADER) else { return (None, observed) };
    let (json, state) = rest.split_once('\n').unwrap_or((rest, ""));
    (Some(json), state)
}

pub(crate) fn join(json: &serde_json::Value, state: &str) -> String {
    format!("{HEADER}{json}\n{state}")
}
