//! The `capacity` table of a provider, and the check that the groups fit into it.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::{
    desired::{Placement, RunNodeGroupSpec},
    id::ProviderName,
    ownership::{Capacity, Demand, Ledger},
    time::Timestamp,
};

use super::shape;

/// Reads `capacity`. Returns `None` if it is not declared, which means no limit.
pub(crate) fn read(provider: &Section<'_>, out: &mut Report) -> Option<Capacity> {
    provider.raw("capacity")?;
    let capacity = provider.sub("capacity", &keys::CAPACITY, out);
    let whole = |key, out: &mut Report| capacity.whole(key, 0..=u32::MAX, out);
    let nodes = whole("nodes", out).map(|at| at.value.into());
    let gpus = whole("gpus", out).map(|at| at.value.into());
    let cpu_millis = shape::cpus(&capacity, out).map(u64::from);
    let memory_mib = shape::size(&capacity, "memory", 1, out).map(u64::from);
    Some(Capacity { nodes, cpu_millis, memory_mib, gpus })
}

/// Reports groups that together need more than their provider's capacity.
pub fn check(
    root: &Section<'_>,
    declared: impl Iterator<Item = (ProviderName, Capacity)>,
    groups: &[RunNodeGroupSpec],
    placement: &Placement,
    out: &mut Report,
) {
    let mut ledger = Ledger::new(declared);
    // A group with several providers is checked when its nodes are placed.
    for spec in groups.iter().filter(|it| placement.providers_of(&it.group, &it.spec).len() == 1) {
        let (provider, count) = (&spec.spec.provider, u64::from(spec.count));
        let demand = Demand::of(&spec.spec.shape).times(count);
        let Err(short) = ledger.admit(provider, &spec.group, demand, Timestamp::ZERO) else {
            continue;
        };
        // These tables were read before, so their errors are already reported.
        let mut ignored = Report::default();
        let all = root.sub_free("group", "of groups", &mut ignored);
        let span = all.raw(spec.group.as_str()).map_or_else(
            || root.span.clone(),
            |at| {
                let group = Section::free(at, "for a group", &mut ignored);
                group.raw("count").map_or(group.span.clone(), toml::Spanned::span)
            },
        );
        let resource = short.resource.as_str();
        let hint = format!("request less, or raise `{resource}` in [provider.{provider}.capacity]");
        out.push(Diagnostic::new(span, format!("group `{}`: {short}", spec.group)).hint(hint));
    }
}
