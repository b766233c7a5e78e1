//! How many nodes of a group are to serve, and how many of them may begin anew; `power` decides who does.

use crate::{
    desired::RunNodeGroupSpec,
    observed::{Freeze, GroupState, NodeRecord, Shared},
};

/// How many nodes of a group that serve may begin anew now.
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

/// How many nodes of a group may be waited for: those that are on, but for what an update that stalled keeps away.
pub(crate) fn to_serve(seen: &GroupState, spec: &RunNodeGroupSpec, freeze: Option<Freeze>) -> u32 {
    if !freeze.is_some_and(Freeze::is_stalled) {
        return spec.count_on();
    }
    let kept_away = |record: &&Shared<NodeRecord>| {
        let on = record.slot.index < spec.count && !spec.power.is_off(record.slot.index);
        on && record.revision == spec.revision && !record.is_ready()
    };
    let kept_away = u32::try_from(seen.records().filter(kept_away).count()).unwrap_or(u32::MAX);
    spec.count_on().saturating_sub(kept_away)
}
