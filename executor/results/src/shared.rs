//! Merges the states of all ranks into the one that a shared disk would have had.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use reconciler_model::tree::CollectTree as _;

use crate::{names::Numbered, wire::Item};

/// Each item of the merged state, with the rank that has it. `states` starts with that of rank 0.
pub(crate) fn merge(states: &[Vec<Item>]) -> Vec<(usize, &Item)> {
    let kept = kept_checkpoints(states);
    let mut merged: BTreeMap<&Path, (usize, &Item)> = BTreeMap::new();
    for (rank, state) in states.iter().enumerate() {
        for item in state {
            let modified = |item: &Item| item.version().map(|version| version.modified);
            let is_newest =
                merged.get(item.path()).is_none_or(|(_, known)| modified(item) > modified(known));
            if is_newest && item.checkpoint().is_none_or(|checkpoint| kept.contains(&checkpoint)) {
                merged.insert(item.path(), (rank, item));
            }
        }
    }
    merged.into_values().collect()
}

/// The checkpoints up to the newest to which every rank has added its part.
///
/// Only those of rank 0 count. It deletes the old ones, but only on its own machine.
fn kept_checkpoints(states: &[Vec<Item>]) -> BTreeSet<Numbered> {
    let of_ranks: Vec<BTreeSet<Numbered>> = states
        .iter()
        .map(|state| state.iter().filter_map(Item::checkpoint).collect_tree())
        .collect();
    let mut kept = BTreeSet::new();
    // If the state of rank 0 has none, the parts of the others are useless.
    let Some(first) = of_ranks.first() else { return kept };
    let all_series: BTreeSet<&Path> =
        first.iter().map(|checkpoint| &*checkpoint.series).collect_tree();
    for series in all_series {
        let is_in_series = |checkpoint: &&Numbered| checkpoint.series == series;
        let savers: Vec<_> =
            of_ranks.iter().filter(|own| own.iter().any(|one| is_in_series(&one))).collect();
        let own = || first.iter().filter(is_in_series);
        let newest = own().rfind(|checkpoint| savers.iter().all(|rank| rank.contains(checkpoint)));
        kept.extend(
            own().filter(|checkpoint| newest.is_none_or(|last| *checkpoint <= last)).cloned(),
        );
    }
    kept
}
