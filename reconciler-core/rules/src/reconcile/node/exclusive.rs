//! Gives a fixed port or a single-writer volume to a new node only after the previous holder is
//! confirmed gone.
//!
//! The reservation is the node's record: it names the claim, and is journaled with the request for
//! the lease. It ends when the lease is proven absent.
//!
//! The node of a one-off command may borrow the volume of a stopped or completed node, which then
//! cannot start until the borrower is gone.

use alloc::{sync::Arc, vec::Vec};

use super::{decision::GroupContext, run_state::is_behind};
use crate::{
    desired::{Claim, ServiceSpec},
    id::ResourceId,
    observed::{NodeRecord, NodeStage},
    ownership::holds,
    reconcile::wait::Wait,
    resource::ResourceState,
};

/// Blocks the lease of `record` while another attempt has one of its claims.
#[inline]
pub(super) fn taken(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Wait> {
    if record.spec.shape.labels.is_empty() { None } else { find_holder(record, group) }
}

#[cold]
fn find_holder(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Wait> {
    let ours = claims_of(record, group);
    if let Some(id) = leaving_service(&ours, group) {
        return Some(Wait::Resource { id, is_known: true });
    }
    // A large group may have per-slot volumes, and only the slot's other attempt can hold those.
    let is_run_wide = ours.iter().any(|claim| !matches!(claim, Claim::SlotVolume(_)));
    let everyone = is_run_wide.then(|| group.observed.groups().flat_map(|(_, it)| it.records()));
    let slots =
        group.observed.record(&record.slot).into_iter().chain(everyone.into_iter().flatten());
    let mut unrelated = None;
    slots.flat_map(|slot| slot.attempts()).find_map(|other| {
        let is_known = unrelated.is_some_and(|spec| Arc::ptr_eq(spec, &other.spec));
        if is_known || other.attempt == record.attempt || !is_ahead(other, record) {
            return None;
        }
        if record.spec.is_one_off() && lends(other, group) {
            return None;
        }
        let theirs = claims_of(other, group);
        unrelated = theirs.is_empty().then_some(&other.spec);
        let clashes = |claim: &&Claim| {
            let is_port = matches!(claim, Claim::Port(_));
            theirs.iter().any(|it| claim.clashes_with(it, other.slot == record.slot))
                && (!is_port || may_share_host(other, record, group))
        };
        let claim = ours.iter().find(clashes)?;
        Some(Wait::for_claim(claim.clone(), other.slot.clone()))
    })
}

/// Blocks the start of `record` while a one-off node has one of its volumes.
#[inline]
pub(super) fn lent(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Wait> {
    if record.spec.shape.labels.is_empty() { None } else { find_borrower(record, group) }
}

#[cold]
fn find_borrower(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Wait> {
    let mut ours = claims_of(record, group);
    ours.retain(|claim| matches!(claim, Claim::Volume(_)));
    if ours.is_empty() || record.spec.is_one_off() {
        return None;
    }
    let everyone = group.observed.groups().flat_map(|(_, it)| it.records());
    let mut borrowers = everyone.filter(|other| other.spec.is_one_off() && holds(other));
    borrowers.find_map(|other| {
        let claim = claims_of(other, group).into_iter().find(|it| ours.contains(it))?;
        Some(Wait::for_claim(claim, other.slot.clone()))
    })
}

fn claims_of(record: &NodeRecord, group: &GroupContext<'_>) -> Vec<Claim> {
    group.observed.claims_of(group.shape, &record.spec)
}

/// True if nothing of `holder` runs, and nothing is about to.
fn lends(holder: &NodeRecord, group: &GroupContext<'_>) -> bool {
    let Some(wanted) = group.shape.wanted(&holder.slot) else { return false };
    let is_stopped = wanted.power.is_off(holder.slot.index) && !holder.may_run();
    let is_done = holder.is_completed() && !is_behind(holder, wanted);
    (is_stopped || is_done) && !holder.is_open() && !holder.spec.is_one_off()
}

/// A service that still listens on one of the ports in `claims`, and is about to give it up.
fn leaving_service(claims: &[Claim], group: &GroupContext<'_>) -> Option<ResourceId> {
    // A dry run assumes that resources take their steps.
    let records = group.observed.resources().filter(|_| !group.observed.is_dry_run());
    let mut leaving =
        records.filter(|record| record.state != ResourceState::Absent).filter(|record| {
            let Some(port) = record.spec.as_service().map(ServiceSpec::port_spec) else {
                return false;
            };
            let declared =
                group.shape.resources().get(&record.id).and_then(|spec| spec.as_service());
            let is_moving = declared.is_none_or(|spec| spec.port_spec() != port);
            is_moving && claims.iter().any(|claim| claim.clashes_with(&Claim::Port(port), false))
        });
    leaving.next().map(|record| record.id.clone())
}

/// True if `other` may have a lease, or goes first when both ask for one in the same pass.
fn is_ahead(other: &NodeRecord, record: &NodeRecord) -> bool {
    let asks = matches!(other.stage, NodeStage::New) && other.deletion.is_none();
    holds(other) || (asks && other.slot < record.slot && !other.spec.awaits_place())
}

/// A site is identified by its name. Two providers without sites may be one host. If both nodes
/// are desired they are not, because the shape would have been refused. The same holds for the two
/// sides of a migration.
fn may_share_host(other: &NodeRecord, record: &NodeRecord, group: &GroupContext<'_>) -> bool {
    if let Some((theirs, ours)) = other.spec.site().zip(record.spec.site()) {
        return theirs == ours;
    }
    // An update that keeps the provider and the ports would otherwise wait for its own old nodes.
    let stays = group.shape.wanted(&other.slot).is_some_and(|wanted| {
        let providers = group.shape.placement().providers_of(&wanted.group, &wanted.spec);
        let is_alike = || {
            other.slot != record.slot
                && providers.contains(&other.spec.provider)
                && wanted.spec.fixed_ports() == other.spec.fixed_ports()
        };
        wanted.revision == other.revision || is_alike()
    });
    let migrates = other.slot == record.slot
        && other.spec.provider_generation() != record.spec.provider_generation();
    other.spec.provider == record.spec.provider || !(stays || migrates)
}
