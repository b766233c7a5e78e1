//! The model's rule for a resource that reappears after its attempt was replaced.

use reconciler_core::{
    id::{AttemptId, AttemptOrdinal},
    observed::NodeRecord,
    reconcile::Rule,
};

use super::{
    group::{GroupView, second},
    node::{Answer, act, serves},
};

impl GroupView<'_> {
    /// Cleans up a reappeared resource if the slot has a single, ready and trusted attempt.
    pub(super) fn reappeared(&self, record: &NodeRecord) -> Option<Answer> {
        let open = record.pending.is_some() || record.ambiguity.is_some();
        let doubted = open || record.hold.is_some() || self.holds().is_some();
        if doubted || !serves(record) || second(record).is_some() {
            return None;
        }
        let fences = record.begun?..=record.stage.lease()?.fence;
        let ordinals = 1..record.attempt.ordinal.get();
        let earlier: Vec<AttemptId> = ordinals
            .map(|n| {
                AttemptId::derive(
                    self.shape.uuid,
                    &record.slot,
                    record.born,
                    AttemptOrdinal::new(n),
                )
            })
            .collect();
        let owned = self.strays().filter(|owned| owned.slot == record.slot);
        let mut known = owned
            .filter(|owned| fences.contains(&owned.fence) && !owned.site.unproven)
            .filter_map(|owned| earlier.iter().find(|attempt| attempt.uuid == owned.attempt));
        known.next().map(|attempt| act(Rule::CameBack(attempt.ordinal)))
    }
}
