//! The model's rule for a resource that reappears after its attempt was replaced.

use reconciler_core::{
    effect::OwnedLease,
    id::{AttemptId, AttemptOrdinal, Fence},
    observed::{NodeRecord, NodeStage, ProviderMetadata},
    reconcile::Rule,
};

use super::{
    group::{GroupView, second},
    node::{Answer, act, serves},
};

impl GroupView<'_> {
    /// Cleans up a reappeared resource if the slot has a single trusted attempt, which is ready or
    /// lacks the place that the exited resource has.
    pub(super) fn reappeared(&self, record: &NodeRecord) -> Option<Answer> {
        let open = record.pending.is_some() || record.ambiguity.is_some();
        let doubted = open || record.hold.is_some() || self.holds().is_some();
        let is_new = matches!(record.stage, NodeStage::New) && record.deletion.is_none();
        if doubted || !(is_new || serves(record)) || second(record).is_some() {
            return None;
        }
        let newest = record.stage.lease().map_or(Fence::new(u64::MAX), |lease| lease.fence);
        let fences = record.begun?..=newest;
        let is_in_the_way = |owned: &OwnedLease| {
            let site = owned.lease.handle.get(ProviderMetadata::SITE);
            let mut all = self.name_conflicts();
            owned.site.spent
                && site == record.spec.site()
                && all.any(|(at, other)| *at == record.spec.provider && other == owned)
        };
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
            .filter(|owned| !is_new || is_in_the_way(owned))
            .filter_map(|owned| earlier.iter().find(|attempt| attempt.uuid == owned.attempt));
        known.next().map(|attempt| act(Rule::CameBack(attempt.ordinal)))
    }
}
