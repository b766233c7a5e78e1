//! Formats the cost of a run and the state of its limits.

use driver_protocol::{CostView, GroupCostView};
use reconciler_core::{desired::ExpiryCause, time::Timestamp};

use super::style;

/// The lines that `status` and `budget status` print below their tables.
pub fn remarks(cost: &CostView) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(cost.has_prices().then(|| format!("cost: {}", cost.summary())));
    if let Some(at) = cost.exhausted_at {
        let at = style::time(at);
        lines.push(format!("budget: max_total was reached at {at}; nothing is rented"));
    }
    lines.extend(cost.exhausts_at.map(|at| format!("budget: max_total {}", due(cost, at))));
    lines.extend(cost.groups.iter().filter_map(|group| lifetime(cost, group)));
    lines.extend(cost.next.iter().map(|next| format!("next: {next}")));
    lines
}

fn lifetime(cost: &CostView, group: &GroupCostView) -> Option<String> {
    let name = &group.group;
    let Some(expired) = group.expired else {
        return group.expires_at.map(|at| format!("{name}: ttl {}", due(cost, at)));
    };
    let why = if expired.cause == ExpiryCause::Ttl { "its ttl" } else { "max_total" };
    let (at, count) = (style::time(expired.at), expired.count);
    Some(format!("{name}: expired by {why} at {at}; count {count} once it is cleared"))
}

/// Says when a limit is reached, and whether anything happens then.
fn due(cost: &CostView, at: Timestamp) -> String {
    let when = if at > cost.at {
        format!("is reached in {}", style::length(at.since(cost.at).get()))
    } else {
        format!("was reached {} ago", style::length(cost.at.since(at).get()))
    };
    if cost.enforced { when } else { format!("{when}, but no driver is running") }
}

/// The warning for a run whose limits need a driver and have none. `command` starts one.
pub fn unenforced(cost: &CostView, command: &str) -> Option<String> {
    let has_limit = cost.max_per_hour.or(cost.max_total).is_some();
    let has_leases = !cost.per_hour.is_zero() || cost.unpriced > 0;
    let has_ttl = cost.groups.iter().any(|it| it.expires_at.is_some());
    let is_leaving = cost.next.is_some() && has_leases;
    let what = match (has_limit && has_leases, has_ttl) {
        (true, true) => "the budget and ttl are",
        (true, false) => "the budget is",
        (false, true) => "the ttl is",
        (false, false) if is_leaving => "the expiry is",
        (false, false) => return None,
    };
    let price = (!cost.per_hour.is_zero()).then(|| format!(" and cost {}/h", cost.per_hour));
    let price = price.unwrap_or_default();
    Some(format!(
        "warning: {what} not enforced without a driver, and the nodes keep running{price}, unless \
         they are on Vast.ai or have a `shutdown_command`; start one with `{command}`"
    ))
}
