//! Decides which holds end when a person applies the file again.

use alloc::vec::Vec;

use crate::{desired::ClusterShape, fold::Fact, hold::HoldCode, observed::ClusterState};

/// The facts that end the holds of failures which `target` would otherwise leave as they are.
///
/// A hold that stands for a doubt, such as a job whose exit is unknown, stays for an operator.
pub fn retries(observed: &ClusterState, target: &ClusterShape) -> Vec<Fact> {
    let mut facts = Vec::new();
    for group in target.groups().filter(|group| target.schedule(&group.group).is_none()) {
        let name = &group.group;
        let Some(seen) = observed.group(name) else { continue };
        if let Some(hold) = seen.hold() {
            let is_same =
                observed.rollout(name).is_some_and(|update| update.target == group.revision);
            if hold.code != HoldCode::UpdateStalled || !is_same {
                continue;
            }
            facts.push(Fact::ReleasedGroup(name.clone()));
        }
        if seen.stuck(group.revision) == 0 {
            continue;
        }
        for record in seen.records() {
            let index = record.slot.index;
            let mut held = record.attempts().filter(|attempt| attempt.hold.is_some()).peekable();
            let has_failed = held.peek().is_some()
                && held.all(|attempt| attempt.is_stuck() && attempt.revision == group.revision);
            if has_failed && index < group.count && !group.power.is_off(index) {
                facts.push(Fact::ReleasedSlot(record.slot.clone()));
            }
        }
    }
    facts
}
