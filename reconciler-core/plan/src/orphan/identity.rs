//! Recovers the attempt number of an orphan, which a listing need not show.

use crate::{
    desired::ClusterShape,
    effect::OwnedLease,
    id::{AttemptId, AttemptOrdinal, Generation},
    observed::ProviderMetadata,
};

/// How many generations a lost journal may have been ahead of the present one.
const LOST_GENERATIONS: u64 = 1024;
/// The highest attempt number that is tried if the provider reports none.
const ORDINAL_MAX: u64 = 64;

/// The attempt of `owned`, if its UUID derives from this run and its slot.
pub(crate) fn derived(shape: &ClusterShape, owned: &OwnedLease) -> Option<AttemptId> {
    let ordinals = reported(owned).map_or(1..=ORDINAL_MAX, |ordinal| ordinal..=ordinal);
    let last = shape.generation.get().saturating_add(LOST_GENERATIONS);
    let mut ids = ordinals.flat_map(|ordinal| {
        (0..=last).map(move |born| {
            let (born, ordinal) = (Generation::new(born), AttemptOrdinal::new(ordinal));
            AttemptId::derive(shape.uuid, &owned.slot, born, ordinal)
        })
    });
    ids.find(|id| id.uuid == owned.attempt)
}

/// The id under which the provider is asked about `owned`.
///
/// If the number is wrong, a provider that depends on it finds nothing, and the lease is listed as
/// an orphan again.
pub(super) fn attempt(shape: &ClusterShape, owned: &OwnedLease) -> AttemptId {
    let ordinal = reported(owned).map(AttemptOrdinal::new);
    let ordinal = ordinal.or_else(|| Some(derived(shape, owned)?.ordinal));
    AttemptId { ordinal: ordinal.unwrap_or(AttemptOrdinal::new(1)), uuid: owned.attempt }
}

fn reported(owned: &OwnedLease) -> Option<u64> {
    owned.lease.handle.get(ProviderMetadata::ORDINAL)?.parse().ok()
}
