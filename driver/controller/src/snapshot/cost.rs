//! Builds the view of a run's cost from its ledger.

use std::collections::{BTreeMap, BTreeSet};

use driver_planner::plan::budget::expiry::clear_command;
use driver_protocol::{CostView, GroupCostView, OutstandingKind, OutstandingView};
use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, ExpiryCause},
    id::GroupId,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::published::Snapshot;

impl Snapshot {
    /// The hourly price, the spend up to `now` and the limits. `None` for a run that has none.
    pub fn cost(&self, now: Timestamp) -> Option<CostView> {
        cost_view(&self.ledger, &self.shape, self.driving, now)
    }

    /// One item for each group that would have nodes if it were not expired.
    pub(super) fn expired(&self) -> impl Iterator<Item = OutstandingView> {
        self.shape.budget().expiry.withheld().map(|(name, expired)| {
            let why = if expired.cause == ExpiryCause::Ttl {
                "its ttl ran out"
            } else {
                "the run reached budget.max_total"
            };
            let why = format!("expired: {why}, so it gets no nodes until that is cleared");
            OutstandingView {
                way_out: Some(clear_command(self.ledger.is_spent(&self.shape, self.at)).to_owned()),
                ..OutstandingView::for_operator(name.to_string(), OutstandingKind::Expired, why)
            }
        })
    }
}

pub fn cost_view(
    ledger: &Ledger,
    shape: &ClusterShape,
    enforced: bool,
    now: Timestamp,
) -> Option<CostView> {
    let (budget, expiry) = (shape.budget(), &shape.budget().expiry);
    let is_expired = expiry.exhausted_at.is_some() || !expiry.groups.is_empty();
    if !(ledger.has_prices() || budget.limits_money() || budget.has_deadline() || is_expired) {
        return None;
    }
    let meters: BTreeMap<_, _> = ledger.groups(now).collect_tree();
    let names = meters.keys().copied().chain(budget.ttl.keys()).chain(expiry.groups.keys());
    let group = |name: &GroupId| {
        let meter = meters.get(name).copied().unwrap_or_default();
        GroupCostView {
            group: name.clone(),
            per_hour: meter.per_hour.into(),
            spent: meter.spent.into(),
            ttl_ms: budget.ttl.get(name).map(|ttl| ttl.get()),
            expires_at: ledger.ttl_ends(shape, name),
            expired: expiry.groups.get(name).copied(),
            non_exhaustive: (),
        }
    };
    let (total, orphans) = (ledger.total(now), ledger.orphans(now));
    Some(CostView {
        at: now,
        per_hour: total.per_hour.into(),
        spent: total.spent.into(),
        orphans_per_hour: orphans.per_hour.into(),
        orphans_spent: orphans.spent.into(),
        unpriced: ledger.unpriced(),
        max_per_hour: budget.max_per_hour.map(Into::into),
        max_total: budget.max_total.map(Into::into),
        exhausts_at: ledger.total_ends(shape),
        exhausted_at: expiry.exhausted_at,
        enforced,
        groups: names.collect_tree::<BTreeSet<_>>().into_iter().map(group).collect(),
        next: is_expired.then(|| clear_command(ledger.is_spent(shape, now)).to_owned()),
        non_exhaustive: (),
    })
}
