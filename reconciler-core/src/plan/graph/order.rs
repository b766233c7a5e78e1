//! The steps of a projection in order, each behind the one before it of its slot.

use alloc::vec::Vec;

use super::{
    predecessors::After,
    steps::{Graph, GraphError},
};
use crate::plan::step::{PlanStep, leads_to};

/// The steps of a projection as a plan has them: linked, and in Kahn's order.
pub(crate) fn in_order(mut steps: Vec<PlanStep>) -> Result<Vec<PlanStep>, GraphError> {
    link(&mut steps);
    if !are_chains(&steps) {
        let order = Graph::new(&steps)?.order(&steps)?;
        rearrange(&mut steps, order);
    }
    Ok(steps)
}

/// True if keys ascend and each step waits for its neighbour at most: then the next one is always the smallest free one.
fn are_chains(steps: &[PlanStep]) -> bool {
    let follows = |before: &PlanStep, step: &PlanStep| {
        let before = before.key_parts();
        before < step.key_parts() && step.after.iter().all(|needs| needs.parts() == before)
    };
    steps.first().is_none_or(|first| first.after.is_empty()) && steps.is_sorted_by(follows)
}

/// Brings steps, which come in the order in which they were taken, into the order of their slots, and lets each
/// follow the one before it of its slot.
fn link(steps: &mut [PlanStep]) {
    let mut places: Vec<usize> = (0..steps.len()).collect();
    // Stable: within a slot the order stays that of the projection.
    places.sort_by_key(|at| steps.get(*at).map(|step| &step.slot));
    rearrange(steps, places);
    for of_slot in steps.chunk_by_mut(|one, other| one.slot == other.slot) {
        for at in 1..of_slot.len() {
            if let (earlier, [step, ..]) = of_slot.split_at_mut(at) {
                follow(step, earlier);
            }
        }
    }
}

fn follow(step: &mut PlanStep, earlier: &[PlanStep]) {
    let same = earlier.iter().rfind(|it| (it.action, it.attempt) == (step.action, step.attempt));
    step.repeat = same.map_or(0, |same| same.repeat.saturating_add(1));
    let Some(before) = earlier.last() else { return };
    if leads_to(before.action, step.action) {
        step.after = After::default();
    }
    step.after.insert(before.key());
}

/// Brings to each place the step from the one that `sources` names for it. A step is large, so no second list is made.
fn rearrange(steps: &mut [PlanStep], mut sources: Vec<usize>) {
    for first in 0..steps.len() {
        let mut place = first;
        while let Some(source) = sources.get_mut(place) {
            let source = core::mem::replace(source, place);
            if source == first {
                break;
            }
            // `swap` of a slice allows for one place twice, and copies three times for that.
            if let Ok([here, there]) = steps.get_disjoint_mut([place, source]) {
                core::mem::swap(here, there);
            }
            place = source;
        }
    }
}
