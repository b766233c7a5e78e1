//! The rule for the slots of a resumed operation whose lane requires an inspection. It comes after
//! all others, and turns any change into a wait.

use super::decision::{Decision, GroupContext, wait};
use crate::{observed::NodeRecord, reconcile::wait::Wait};

/// `decision` for `attempt` of the slot at `index`, unless it must wait for an inspection.
#[cold]
pub(crate) fn guard(
    decision: Decision,
    index: u32,
    attempt: Option<&NodeRecord>,
    group: &GroupContext<'_>,
) -> Decision {
    if matches!(decision, Decision::Steady | Decision::Wait(..)) {
        return decision;
    }
    // An attempt with an open step gets no command anyway, and its own rules inspect it.
    if attempt.is_some_and(NodeRecord::is_open) {
        return decision;
    }
    // Removing a whole group is how an operator gets out of any hold.
    if group.desired.is_none_or(|desired| desired.count == 0) {
        return decision;
    }

    match group.observed.unsettled(&group.name, index) {
        Some(unsettled) => wait(Wait::Inspection(unsettled), None),
        None => decision,
    }
}
