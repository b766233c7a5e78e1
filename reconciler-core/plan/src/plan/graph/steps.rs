//! The dependency graph of a plan's steps: validation, stable topological order, and waves.

use alloc::{
    collections::{BTreeSet, BinaryHeap, binary_heap::PeekMut},
    string::String,
    vec,
    vec::Vec,
};
use core::{cmp::Reverse, fmt::Write};

use crate::plan::{
    key::{KeyRef, StepKey},
    step::PlanStep,
};

/// The steps of a plan do not form a directed acyclic graph.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GraphError {
    /// Two steps have the same key.
    #[error("duplicate step {0}")]
    Duplicate(StepKey),
    /// A step depends on a step that is not in the plan.
    #[error("step {step} depends on {needs}, which is not in the plan")]
    Missing {
        /// The step.
        step: StepKey,
        /// The missing predecessor.
        needs: StepKey,
    },
    /// These steps form a cycle.
    #[error("steps form a dependency cycle: {}", chain(.0))]
    Cycle(Vec<StepKey>),
}

fn chain(keys: &[StepKey]) -> String {
    let mut text = String::new();
    for (n, key) in keys.iter().chain(keys.first()).enumerate() {
        let arrow = if n > 0 { " -> " } else { "" };
        // Writing to a string cannot fail.
        let _written = write!(text, "{arrow}{key}");
    }
    text
}

/// Finds the rank of `needs`, a predecessor of the step at `rank`. Usually it is the previous rank.
fn rank_of(keys: &[(KeyRef<'_>, usize)], rank: usize, needs: &StepKey) -> Option<usize> {
    let needs = needs.parts();
    let neighbour = rank.checked_sub(1).filter(|at| keys.get(*at).is_some_and(|k| k.0 == needs));
    neighbour.or_else(|| keys.binary_search_by(|(known, _)| known.cmp(&needs)).ok())
}

/// The steps and their edges. A step's rank is its position in key order.
pub(crate) struct Graph {
    /// The index of each step in the input list, by rank.
    by_key: Vec<usize>,
    /// Sorted `(predecessor, successor)` pairs of ranks.
    edges: Vec<(usize, usize)>,
    /// The number of predecessors, by rank.
    waits_for: Vec<usize>,
}

impl Graph {
    /// Builds the graph of `steps`.
    pub(crate) fn new(steps: &[PlanStep]) -> Result<Self, GraphError> {
        let mut keys: Vec<(KeyRef<'_>, usize)> =
            steps.iter().enumerate().map(|(at, step)| (step.key_parts(), at)).collect();
        // A dry run yields long sorted runs, which a stable sort merges in linear time.
        keys.sort();
        let duplicate = keys.iter().zip(keys.iter().skip(1)).find(|(one, other)| one.0 == other.0);
        if let Some(step) = duplicate.and_then(|((_, at), _)| steps.get(*at)) {
            return Err(GraphError::Duplicate(step.key()));
        }
        let mut edges = Vec::with_capacity(keys.len());
        let mut waits_for = vec![0_usize; keys.len()];
        for (rank, (_, at)) in keys.iter().enumerate() {
            let Some(step) = steps.get(*at) else { continue };
            for needs in &step.after {
                let Some(before) = rank_of(&keys, rank, needs) else {
                    return Err(GraphError::Missing { step: step.key(), needs: needs.clone() });
                };
                edges.push((before, rank));
                if let Some(count) = waits_for.get_mut(rank) {
                    *count = count.saturating_add(1);
                }
            }
        }
        edges.sort_unstable();
        Ok(Self { by_key: keys.into_iter().map(|(_, at)| at).collect(), edges, waits_for })
    }

    fn followers(&self, rank: usize) -> impl Iterator<Item = usize> {
        let first = self.edges.partition_point(|(before, _)| *before < rank);
        let from_here = self.edges.get(first..).unwrap_or_default().iter();
        from_here.take_while(move |(before, _)| *before == rank).map(|(_, after)| *after)
    }

    /// Marks `rank` as done, and calls `free` for each step that has no predecessor left.
    fn release(&self, rank: usize, waits_for: &mut [usize], mut free: impl FnMut(usize)) {
        for after in self.followers(rank) {
            if let Some(count) = waits_for.get_mut(after) {
                *count = count.saturating_sub(1);
                if *count == 0 {
                    free(after);
                }
            }
        }
    }

    fn roots(&self) -> impl Iterator<Item = usize> {
        let counts = self.waits_for.iter().enumerate();
        counts.filter(|(_, count)| **count == 0).map(|(rank, _)| rank)
    }

    /// Returns indices into `steps` in topological order (Kahn's algorithm, smallest key first).
    pub(crate) fn order(&self, steps: &[PlanStep]) -> Result<Vec<usize>, GraphError> {
        let mut waits_for = self.waits_for.clone();
        let mut free: BinaryHeap<_> = self.roots().map(Reverse).collect();
        let mut order = Vec::with_capacity(steps.len());
        let mut freed = Vec::new();
        loop {
            let Some(mut first) = free.peek_mut() else { break };
            order.extend(self.by_key.get(first.0));
            self.release(first.0, &mut waits_for, |after| freed.push(Reverse(after)));
            // A freed step usually comes next, so replacing the top of the heap avoids a full sift.
            match freed.pop() {
                Some(after) => {
                    *first = after;
                    drop(first);
                }
                None => drop(PeekMut::pop(first)),
            }
            free.extend(freed.drain(..));
        }
        if order.len() < steps.len() {
            return Err(GraphError::Cycle(self.cycle(steps, &waits_for)));
        }
        Ok(order)
    }

    /// One cycle among the steps that were never freed, in dependency order from its smallest key.
    fn cycle(&self, steps: &[PlanStep], waits_for: &[usize]) -> Vec<StepKey> {
        let bound = |rank: &usize| waits_for.get(*rank).is_some_and(|count| *count > 0);
        let before = |rank: usize| {
            let into = self.edges.iter().filter(move |(_, after)| *after == rank);
            into.map(|(before, _)| *before).find(bound)
        };
        let mut path: Vec<usize> = Vec::new();
        let mut present = (0..waits_for.len()).find(bound);
        while let Some(rank) = present {
            if let Some(first) = path.iter().position(|seen| *seen == rank) {
                path.drain(..first);
                break;
            }
            path.push(rank);
            present = before(rank);
        }
        let least = path.iter().enumerate().min_by_key(|(_, rank)| **rank).map_or(0, |(at, _)| at);
        path.rotate_left(least);
        let key = |rank: &usize| Some(steps.get(*self.by_key.get(*rank)?)?.key());
        path.iter().filter_map(key).collect()
    }

    /// The wave of each step, in input order. A wave has at most `width` steps, and all
    /// predecessors of a step are in earlier waves.
    pub(crate) fn waves(&self, width: usize) -> Vec<u32> {
        let mut waits_for = self.waits_for.clone();
        let mut free: BTreeSet<usize> = self.roots().collect();
        let mut waves = vec![0; self.by_key.len()];
        let mut wave = 0_u32;
        while !free.is_empty() {
            let mut now = Vec::new();
            while now.len() < width.max(1) {
                let Some(rank) = free.pop_first() else { break };
                now.push(rank);
            }
            for rank in now {
                let entry = self.by_key.get(rank).and_then(|at| waves.get_mut(*at));
                if let Some(entry) = entry {
                    *entry = wave;
                }
                self.release(rank, &mut waits_for, |after| {
                    free.insert(after);
                });
            }
            wave = wave.saturating_add(1);
        }
        waves
    }
}
