//! The `[budget]` table, and the `ttl` of each group.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{quantity, reader::Section},
};
use reconciler_core::{desired::Budget, time::Millis};

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Budget {
    let table = root.sub("budget", &keys::BUDGET, out);
    let mut amount = |key| table.quantity(key, "an amount in dollars", quantity::money, out);
    let mut budget = Budget::default();
    budget.max_per_hour = amount("max_per_hour").map(|limit| limit.value);
    budget.max_total = amount("max_total").map(|limit| limit.value);
    // These tables were read before, so their errors are already reported.
    let mut ignored = Report::default();
    for (name, group) in root.sub_free("group", "of groups", &mut ignored).entries() {
        let ttl = ttl(&Section::free(group, "for a group", &mut ignored), out);
        budget.ttl.extend(name.value.parse().ok().zip(ttl));
    }
    budget
}

fn ttl(group: &Section<'_>, out: &mut Report) -> Option<Millis> {
    let ttl = group.lifetime("ttl", out)?;
    if ttl.value == Millis::ZERO {
        let hint = "give a duration such as \"8h\", or remove `ttl` to keep the nodes";
        out.push(Diagnostic::new(ttl.span, "`ttl` must be more than zero").hint(hint));
    }
    Some(ttl.value)
}
