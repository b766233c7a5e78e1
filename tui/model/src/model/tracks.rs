//! The stages that nodes have just gone through.
//!
//! A snapshot has only the last 32 passes, and a few nodes that start together cause more than that
//! within a second. So the ribbons of successive snapshots are joined here.

use std::collections::BTreeMap;

use driver_protocol::{NodeView, RunView};
use reconciler_core::{id::LogicalNodeId, time::Millis};
use tui_kit::style::stage::condensed;

/// How long a track is kept after its last step.
const KEPT: Millis = Millis::from_secs(60);
/// More than the widest column shows.
const LETTERS_MAX: usize = 64;

#[derive(Clone, Debug, Default)]
pub struct Tracks(BTreeMap<LogicalNodeId, String>);

impl Tracks {
    /// The tracks in `view`, given that these are the tracks in `before`.
    pub fn next(&self, before: Option<&RunView>, view: &RunView) -> Self {
        // The ribbons of another driver do not continue these.
        let before = before.filter(|old| old.driver == view.driver && old.pass <= view.pass);
        let new_passes =
            before.map(|old| view.passes.iter().take_while(|pass| pass.pass > old.pass).count());
        let mut tracks = BTreeMap::new();
        for node in view.nodes.iter().filter(|node| view.at.since(node.since) < KEPT) {
            let known = self.0.get(&node.slot).zip(new_passes);
            let track = match known {
                Some((known, count)) => {
                    let new = node.ribbon.get(node.ribbon.len().saturating_sub(count)..);
                    let joined = format!("{known}{}", new.unwrap_or_default());
                    let is_current = joined.chars().last() == node.ribbon.chars().last();
                    if is_current { condensed(&joined, LETTERS_MAX) } else { node.ribbon.clone() }
                }
                None if has_step(&node.ribbon) => node.ribbon.clone(),
                None => continue,
            };
            tracks.insert(node.slot.clone(), track);
        }
        Self(tracks)
    }

    pub fn of<'a>(&'a self, node: &'a NodeView) -> &'a str {
        self.0.get(&node.slot).unwrap_or(&node.ribbon)
    }
}

fn has_step(ribbon: &str) -> bool {
    ribbon.as_bytes().windows(2).any(|pair| pair.first() != pair.last())
}
