//! The rule for slots that wait for the supply check of their group. It comes before all others.

use super::{
    decision::{Decision, GroupContext, wait},
    rules,
};
use crate::{
    observed::{NodeRecord, image_checks::Withheld},
    reconcile::wait::Wait,
    supply::awaits_restart,
    time::Timestamp,
};

/// Decides both attempts of a slot in a group that is being checked. `None` if the check does not
/// concern the slot.
#[cold]
pub(crate) fn decide(
    withheld: Withheld,
    record: &NodeRecord,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let waits = || wait(Wait::SupplyCheck, None);
    if withheld == Withheld::Restarts {
        return awaits_restart(group.observed, group.shape, &record.slot).then(waits);
    }
    let index = record.slot.index;
    let is_current = group.wanted(index).is_some_and(|wanted| wanted.revision == record.revision);
    if !is_current || record.second.is_some() || group.returned.contains_key(&index) {
        return Some(waits());
    }
    // An updated node that would take no step anyway keeps its own reason.
    Some(match rules::decide(index, Some(record), group, now) {
        idle @ (Decision::Steady | Decision::Wait(..)) => idle,
        Decision::Command(_) | Decision::Hook(_) | Decision::Start(_) | Decision::Move(_) => {
            waits()
        }
    })
}
