//! Decides which hosts are expelled, and when they have joined again.
//!
//! A host is expelled only for nodes that the run has given up there: by `host forget`, by replacing them
//! while it was unreachable, or because a replaced driver may have started them. An outage alone, a failover
//! and a move of the driver expel nobody.
#![allow(missing_docs, reason = "internal")]

use alloc::vec::Vec;

use crate::{
    desired::{ClusterShape, Location, SiteMark},
    has_data,
    id::{Fence, ProviderName},
    observed::{ClusterState, NodeRecord, gateways::Health},
    resource::ResourceRecord,
    run_record::{Expulsion, Expulsions, Presence, Recovery},
    time::{Millis, Timestamp},
};

/// How long the return of a host that does not join again is reported.
pub const REPORTED_FOR: Millis = Millis::from_secs(24 * 3_600);
/// A recovered driver has tried every host within this time.
const FIRST_CONTACT_MAX: Millis = Millis::from_secs(120);

fn records(observed: &ClusterState) -> impl Iterator<Item = &NodeRecord> {
    observed.groups().flat_map(|(_, group)| group.records()).map(AsRef::as_ref)
}

/// True if the driver with `fence` is the first after a recovery.
pub fn is_recovering(observed: &ClusterState, fence: Fence) -> bool {
    let last = observed.run_record().expelled.recovery.as_ref();
    Recovery::lies_between(last.map_or(Fence::new(0), |last| last.fence), fence)
}

/// The replaced driver may still control any host that the new one cannot reach.
fn add_unreached(all: &mut Expulsions, observed: &ClusterState, now: Timestamp) {
    let Some(recovery) = all.recovery.clone().filter(|last| now.since(last.at) < FIRST_CONTACT_MAX)
    else {
        return;
    };
    for (provider, host) in observed.outages().into_keys() {
        if all.of(host).is_some_and(|known| known.unknown_below == recovery.fence) {
            continue;
        }
        let attempts = records(observed).flat_map(NodeRecord::attempts);
        let kept = attempts.filter(|node| node.spec.site() == Some(host) && node.may_own());
        all.put(Expulsion {
            unknown_below: recovery.fence,
            kept: kept.map(|node| node.attempt.uuid).collect(),
            ..all.reopened(provider, host, now)
        });
    }
}

/// Call it before the attempts and the volumes of `host` are forgotten.
pub fn after_forget(
    observed: &ClusterState,
    provider: &ProviderName,
    host: &str,
    now: Timestamp,
) -> Expulsions {
    let mut all = observed.run_record().expelled.clone();
    let mut expulsion = Expulsion { is_forgotten: true, ..all.reopened(provider, host, now) };
    let attempts =
        records(observed).flat_map(|record| record.attempts().chain(record.left_behind()));
    let there = attempts.filter(|node| node.is_on(provider, host) && node.may_own());
    expulsion.given_up.extend(there.map(|node| node.attempt.uuid));
    for record in observed.resources() {
        if record.spec.as_volume().is_some_and(|volume| volume.site.as_deref() == Some(host)) {
            expulsion.volumes.insert(record.id.name.clone());
        }
    }
    all.put(expulsion);
    all
}

/// A node with data on the unreachable `host` that may still get traffic. A successor would be a second writer.
pub fn serving_writer<'a>(
    observed: &'a ClusterState,
    desired: &ClusterShape,
    host: &str,
) -> Option<&'a NodeRecord> {
    records(observed).find(|node| {
        node.spec.site() == Some(host)
            && node.may_run()
            && has_data(desired, node)
            && observed
                .gateways()
                .of_node(&node.spec)
                .is_some_and(|gateway| gateway.is_stranded || gateway.health == Health::Serving)
    })
}

/// The volumes that are to be deleted on hosts that have left the file. They are given up instead.
pub fn stranded_volumes<'a>(
    observed: &'a ClusterState,
    desired: &ClusterShape,
) -> Vec<(&'a ResourceRecord, &'a str)> {
    let due = observed.resources().filter(|record| record.deletion.is_some() && !record.is_gone());
    due.filter_map(|record| Some((record.as_ref(), removed_host(record, desired)?))).collect()
}

/// The host of a volume, if that has left the file.
pub fn removed_host<'a>(record: &'a ResourceRecord, desired: &ClusterShape) -> Option<&'a str> {
    let volume = record.spec.as_volume()?;
    let location = Location::new(volume.provider.clone(), volume.site.clone());
    if desired.placement().declares(&location) {
        return None;
    }
    volume.site.as_deref()
}

/// The list with the nodes that were replaced on unreachable hosts, and without the hosts that are done.
pub fn current(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Expulsions {
    let mut all = observed.run_record().expelled.clone();
    if desired.placement().pools.is_empty() {
        return all;
    }
    add_unreached(&mut all, observed, now);
    let left =
        || records(observed).flat_map(NodeRecord::left_behind).filter(|old| old.outage().is_some());
    for old in left() {
        let Some(host) = old.spec.site() else { continue };
        // A host that has only lost SSH has no other node for the visitors who come to it.
        let has_visitors = desired.is_behind_service(&old.slot.group)
            && observed
                .gateways()
                .of_node(&old.spec)
                .is_some_and(|own| own.is_ingress && own.is_stranded);
        if !has_visitors
            && all.of(host).is_none_or(|known| !known.given_up.contains(&old.attempt.uuid))
        {
            let mut expulsion = all.reopened(&old.spec.provider, host, now);
            expulsion.given_up.insert(old.attempt.uuid);
            all.put(expulsion);
        }
    }
    all.hosts.retain(|known| {
        let is_reported = known.is_forgotten
            && !is_in_use(desired, known)
            && now.since(known.since) < REPORTED_FOR;
        known.presence != Presence::Stopped
            || is_reported
            || left().any(|old| known.given_up.contains(&old.attempt.uuid))
    });
    all
}

/// True if the server at `address` was forgotten and has left the file. Its standby has outdated settings
/// and keys, and must not lead.
pub fn has_left(all: &Expulsions, desired: &ClusterShape, address: &str) -> bool {
    all.hosts.iter().any(|known| {
        let at = Location::new(known.provider.clone(), Some(known.host.clone()));
        known.is_forgotten
            && known.address.as_deref() == Some(address)
            && !desired.placement().declares(&at)
    })
}

/// True if the file has the host, and it was not given up as a whole.
pub fn is_in_use(desired: &ClusterShape, expulsion: &Expulsion) -> bool {
    let at = Location::new(expulsion.provider.clone(), Some(expulsion.host.clone()));
    desired.placement().declares(&at) && desired.placement().mark(&at) != Some(SiteMark::Abandoned)
}
