//! Links each step of a dry run to the previous step of its slot, and sorts the steps.

use alloc::vec::Vec;

use super::{
    predecessors::After,
    steps::{Graph, GraphError},
};
use crate::plan::step::{PlanStep, shares_dependencies};

/// Links the steps and sorts them topologically (Kahn's algorithm, smallest key first).
pub(crate) fn in_order(mut steps: Vec<PlanStep>) -> Result<Vec<PlanStep>, GraphError> {
    link(&mut steps);
    if !are_chains(&steps) {
        let order = Graph::new(&steps)?.order(&steps)?;
        rearrange(&mut steps, order);
    }
    Ok(steps)
}

/// True if keys ascend and each step waits at most for the one before it. Such a list is already in
/// order.
fn are_chains(steps: &[PlanStep]) -> bool {
    let follows = |before: &PlanStep, step: &PlanStep| {
        let before = before.key_parts();
        before < step.key_parts() && step.after.iter().all(|needs| needs.parts() == before)
    };
    steps.first().is_none_or(|first| first.after.is_empty()) && steps.is_sorted_by(follows)
}

/// Sorts steps from execution order into slot order, and links each to its slot's previous step.
fn link(steps: &mut [PlanStep]) {
    let mut indices: Vec<usize> = (0..steps.len()).collect();
    // A stable sort keeps the execution order within a slot.
    indices.sort_by_key(|at| steps.get(*at).map(|step| &step.slot));
    rearrange(steps, indices);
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
    if shares_dependencies(before.action, step.action) {
        step.after = After::default();
    }
    step.after.insert(before.key());
}

/// Moves the step at `sources[i]` to index `i`, in place because steps are large.
fn rearrange(steps: &mut [PlanStep], mut sources: Vec<usize>) {
    for first in 0..steps.len() {
        let mut index = first;
        while let Some(source) = sources.get_mut(index) {
            let source = core::mem::replace(source, index);
            if source == first {
                break;
            }
            // `slice::swap` must allow equal indices, which costs it three copies.
            if let Ok([here, there]) = steps.get_disjoint_mut([index, source]) {
                core::mem::swap(here, there);
            }
            index = source;
        }
    }
}
