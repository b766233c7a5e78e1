//! Finds the nodes that were started with other options than their provider now gives new ones.

use alloc::{collections::BTreeSet, vec::Vec};

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::GroupId,
    observed::{ClusterState, NodeRecord},
};

/// The nodes of one group that keep outdated options until they are replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct OutdatedOptions<'a> {
    /// The group.
    pub group: &'a GroupId,
    /// The names of the options.
    pub names: BTreeSet<&'a str>,
    /// The number of nodes that have any of them.
    pub nodes: usize,
}

/// Lists the groups whose nodes have outdated options, in name order.
///
/// It leaves out completed jobs, and the nodes that `desired` replaces or removes anyway.
#[doc(hidden)]
pub fn outdated_options<'a>(
    observed: &'a ClusterState,
    desired: &ClusterShape,
) -> Vec<OutdatedOptions<'a>> {
    let mut found = Vec::new();
    for (group, state) in observed.groups() {
        let Some(wanted) = desired.group(group) else { continue };
        let mut outdated = OutdatedOptions { group, names: BTreeSet::new(), nodes: 0 };

        for record in state.records().filter(|record| staying(record, wanted)) {
            let mut names = observed.outdated_options(record).peekable();
            if names.peek().is_some() {
                outdated.nodes = outdated.nodes.saturating_add(1);
                outdated.names.extend(names);
            }
        }

        if outdated.nodes > 0 {
            found.push(outdated);
        }
    }
    found
}

/// True if the node has not completed, and `wanted` neither replaces nor removes it.
pub(super) fn staying(node: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    let is_wanted = node.slot.index < wanted.count && node.revision == wanted.revision;
    is_wanted && node.is_live() && !node.is_completed()
}
