//! The times from which the ages of nodes count.
//!
//! A snapshot has the start of a node's stage, and only an upper bound for that of its workload. Both
//! move as the node advances, so the earliest time is kept until the node stops or starts over.

use driver_protocol::{NodeView, RunView};
use reconciler_core::{id::LogicalNodeId, observed::StageName, time::Timestamp};

/// In the order of the slots, like the nodes of a snapshot.
#[derive(Clone, Debug, Default)]
pub struct Ages(Vec<(LogicalNodeId, Timestamp)>);

impl Ages {
    /// The ages in `view`, given that these are the ages in `before`.
    pub fn next(&self, before: Option<&RunView>, view: &RunView) -> Self {
        let mut known = before.iter().flat_map(|view| &view.nodes).zip(&self.0).peekable();
        let starts = view.nodes.iter().map(|node| {
            while known.next_if(|(old, _)| old.slot < node.slot).is_some() {}
            let start = match known.next_if(|(old, _)| old.slot == node.slot) {
                Some((old, (_, start))) if continues(old, node) => *start,
                // It was stopped until now, in the same stage.
                Some((old, _)) if old.off && old.since == node.since => view.at,
                Some(_) | None => reported_start(node),
            };
            (node.slot.clone(), start)
        });
        Self(starts.collect())
    }

    pub fn start_of(&self, node: &NodeView) -> Timestamp {
        let index = self.0.binary_search_by(|(slot, _)| slot.cmp(&node.slot)).ok();
        let known = index.and_then(|index| self.0.get(index));
        known.map_or_else(|| reported_start(node), |(_, start)| *start)
    }
}

fn reported_start(node: &NodeView) -> Timestamp {
    node.running_since.unwrap_or(node.since)
}

/// False if the node was replaced, stopped or started again between two snapshots.
fn continues(old: &NodeView, new: &NodeView) -> bool {
    // A slot has the attempt 0 until it gets a record.
    if old.attempt != new.attempt {
        return old.attempt == 0;
    }
    if new.deleting || new.stage == StageName::Destroyed {
        return true;
    }
    let was_restarted = match (old.running_since, new.running_since) {
        (Some(before), Some(now)) => old.stage >= StageName::HandedOff && before != now,
        _ => false,
    };
    // The creation of a lease is retried from the first stage.
    let went_back = new.stage < old.stage && old.stage > StageName::LeaseRequested;
    let was_started = old.stage < StageName::BootstrapRunning && old.off && !new.off;
    !(was_restarted || went_back || was_started)
}
