//! Words the cost of a plan, and its refusal by `max_per_hour`.

use std::collections::BTreeMap;

use driver_protocol::{
    Edit, PlanCostView, Refusal, RefusalCode, RefusalKind, refusal::refuse, requester::Frontend,
};
use reconciler_core::{
    cost::{Forecast, Money, OverBudget},
    desired::ClusterShape,
    id::GroupId,
};

/// True if `max_per_hour` may refuse `edit`. A rollback is never refused; its creates still wait for
/// room in the budget.
pub(crate) const fn is_budgeted(edit: &Edit, face: Frontend) -> bool {
    !matches!(face, Frontend::Driver)
        && !matches!(edit, Edit::Rollback { .. } | Edit::Restore { .. } | Edit::Recover { .. })
}

pub(crate) fn refusal(over: &OverBudget) -> Refusal {
    let hint = match over {
        OverBudget::Unbounded(_, provider) => {
            format!("set `max_price` in [provider.{provider}], to 0 if its machines are free")
        }
        OverBudget::Meanwhile(..) => "lower `max_surge` (with `max_unavailable` above 0), remove \
             nodes in a change of its own first, or raise `max_per_hour`"
            .to_owned(),
        OverBudget::Afterwards(..) | _ => "ask for fewer nodes, lower `max_price` or raise \
             `max_per_hour`; `levelhead budget status` shows what is counted"
            .to_owned(),
    };
    Refusal {
        hint: Some(hint),
        ..refuse(RefusalKind::Forbidden, over.to_string()).with_code(RefusalCode::OverBudget)
    }
}

/// The cost to show with a plan. `None` for a run without prices or a limit on them.
pub(crate) fn view(cost: &Forecast, spent: Money, target: &ClusterShape) -> Option<PlanCostView> {
    let budget = target.budget();
    let has_prices = cost.before.plus(cost.peak).plus(spent) > Money::ZERO;
    (has_prices || budget.limits_money()).then(|| PlanCostView {
        per_hour: cost.before.into(),
        per_hour_after: cost.after.into(),
        per_hour_peak: cost.peak.into(),
        spent: spent.into(),
        max_per_hour: budget.max_per_hour.map(Into::into),
        max_total: budget.max_total.map(Into::into),
        unpriced: cost.unpriced,
        non_exhaustive: (),
    })
}

/// Adds a sentence to each group that has a `ttl` and gets its first nodes.
pub(crate) fn note_ttls(
    notes: &mut BTreeMap<GroupId, Vec<String>>,
    [base, target]: [&ClusterShape; 2],
) {
    let count = |shape: &ClusterShape, name| shape.group(name).map_or(0, |group| group.count);
    for (name, ttl) in &target.budget().ttl {
        if count(base, name) == 0 && count(target, name) > 0 {
            let note = format!("A running driver destroys these nodes after their ttl of {ttl}.");
            notes.entry(name.clone()).or_default().push(note);
        }
    }
}
