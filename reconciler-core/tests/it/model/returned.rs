//! What the model says of a resource whose attempt has been followed by another one that serves (C9).

use reconciler_core::{
    id::{AttemptId, AttemptOrdinal},
    observed::NodeRecord,
    reconcile::Rule,
};

use super::{
    group::{Sight, second},
    node::{Answer, act, serves},
};

impl Sight<'_> {
    /// What came back of the slot of `record`, if another attempt serves there by itself and nothing is doubted of it.
    pub(super) fn came_back(&self, record: &NodeRecord) -> Option<Answer> {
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
