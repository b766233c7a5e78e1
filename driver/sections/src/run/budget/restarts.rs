//! The `[restart_budget]` table, and the `priority` of each group.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::desired::RestartBudget;

const KEY: &str = "restart_budget";

/// The time of each attempt is journaled again with every restart.
const ATTEMPTS_MAX: u32 = 1_000;
const PRIORITY_MAX: u32 = 1_000;

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Option<RestartBudget> {
    // These tables were read before, so their errors are already reported.
    let (mut ignored, mut priorities) = (Report::default(), BTreeMap::new());
    for (name, group) in root.sub_free("group", "of groups", &mut ignored).entries() {
        let group = Section::free(group, "for a group", &mut ignored);
        let Some(priority) = group.whole("priority", 0..=PRIORITY_MAX, out) else { continue };
        if root.raw(KEY).is_none() {
            let hint = "add [restart_budget] with `attempts` and `window`, or remove `priority`";
            let message = "`priority` has no effect without a restart budget";
            out.push(Diagnostic::new(priority.span, message).hint(hint));
        }
        priorities.extend(name.value.parse().ok().zip(Some(priority.value).filter(|it| *it > 0)));
    }
    let table = root.sub(KEY, &keys::RESTART_BUDGET, out);
    table.require("attempts", "add the most restarts in a window, such as `attempts = 10`", out);
    table.require("window", "add how long a restart counts, such as `window = \"10m\"`", out);
    let attempts = table.whole("attempts", 1..=ATTEMPTS_MAX, out);
    let window = table.period("window", out);
    let mut budget = RestartBudget::new(attempts?.value, window?);
    budget.priorities = priorities;
    Some(budget)
}
