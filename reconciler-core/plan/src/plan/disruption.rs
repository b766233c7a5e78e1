//! Finds the kinds of disruption in a change, for maintenance windows.
//!
//! Only the difference between the two shapes counts. Repairs, and the rest of an update that was
//! admitted earlier, are in every plan, and must not make a harmless change wait.

use crate::{
    desired::{ClusterShape, Disruption, Disruptions, ResourceSpec},
    observed::{ClusterState, NodeRecord},
    placement::is_misplaced,
};

/// The ways in which going from `base` to `target` disrupts the nodes and services that exist.
pub fn disruptions(
    observed: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Disruptions {
    let mut kinds = Disruptions::new();
    for record in observed.groups().flat_map(|(_, group)| group.records()) {
        add_node(&mut kinds, record, base, target);
    }
    for (id, old) in base.resources().iter().filter(|_| !base.origin().down) {
        // A volume or a network in use changes only together with its nodes.
        let serves = matches!(old.as_ref(), ResourceSpec::Service(_) | ResourceSpec::Dns(_));
        let new = target.resources().get(id).filter(|_| !target.origin().down);
        if serves && new != Some(old) && observed.resource(id).is_some() {
            kinds.insert(if new.is_some() { Disruption::Update } else { Disruption::Remove });
        }
    }
    kinds
}

fn add_node(
    kinds: &mut Disruptions,
    record: &NodeRecord,
    base: &ClusterShape,
    target: &ClusterShape,
) {
    let index = record.slot.index;
    let Some(old) = base.wanted(&record.slot) else { return };
    let Some(new) = target.wanted(&record.slot) else {
        kinds.extend(record.attempts().any(NodeRecord::may_own).then_some(Disruption::Remove));
        return;
    };
    if old.power.is_off(index) || record.is_completed() {
        return;
    }
    if base.schedule(&old.group).and(target.schedule(&new.group)).is_some() {
        // A new revision waits for the next run.
        let stops = new.power.is_off(index) && record.may_run();
        kinds.extend(stops.then_some(Disruption::Stop));
        return;
    }
    let is_revised = new.revision != old.revision && new.revision != record.revision;
    let moves = is_misplaced(target, new, record) && !is_misplaced(base, old, record);
    if is_revised || moves || new.policy.kind != old.policy.kind {
        kinds.insert(Disruption::Update);
    }
    if new.power.is_off(index) {
        kinds.insert(Disruption::Stop);
    } else if new.power.round(index) > old.power.round(index) {
        // Restarting a node that is down disrupts nothing.
        kinds.extend(record.attempts().any(NodeRecord::may_own).then_some(Disruption::Restart));
    }
}
