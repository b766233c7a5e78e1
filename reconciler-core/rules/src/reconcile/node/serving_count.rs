//! Counts the nodes of a group that should be ready, and how many may restart now.

use crate::{
    desired::RunNodeGroupSpec,
    observed::{Freeze, GroupState, NodeRecord, Shared},
};

/// The number of ready nodes that may restart now: 0 or 1.
pub(crate) fn turns(
    seen: Option<&GroupState>,
    spec: Option<&RunNodeGroupSpec>,
    freeze: Option<Freeze>,
) -> u32 {
    let Some((seen, spec)) = seen.zip(spec).filter(|(_, spec)| !spec.power.is_plain()) else {
        return 0;
    };
    u32::from(seen.busy() == 0 && seen.ready() == to_serve(seen, spec, freeze))
}

/// The number of nodes that can be expected to be ready: those not stopped, minus those that are
/// unreachable or that a stalled update blocks.
pub(crate) fn to_serve(seen: &GroupState, spec: &RunNodeGroupSpec, freeze: Option<Freeze>) -> u32 {
    if !freeze.is_some_and(Freeze::is_stalled) {
        return spec.count_on().saturating_sub(seen.cut_off_on(spec));
    }
    let blocked = |record: &&Shared<NodeRecord>| {
        let on = record.slot.index < spec.count && !spec.power.is_off(record.slot.index);
        let is_cut_off = record.is_cut_off() && record.is_started();
        on && (is_cut_off || (record.revision == spec.revision && !record.is_ready()))
    };
    let blocked = u32::try_from(seen.records().filter(blocked).count()).unwrap_or(u32::MAX);
    spec.count_on().saturating_sub(blocked)
}
