//! Refuses plans whose nodes fit nowhere, and describes where the nodes of other plans go.

use std::collections::BTreeMap;

use driver_protocol::{Edit, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{ClusterShape, Location, VolumeAccess},
    id::{GroupId, LogicalNodeId},
    placement::{Forecast, Unplaced, remember_data},
};

use super::{hosts::declared, state::StateRef};

/// The number of locations that one note of a plan names.
const NAMED: usize = 8;

impl StateRef<'_> {
    /// Returns `target` with the locations of the data that it leaves behind.
    ///
    /// Refuses a file that drops a host, or a provider of placed nodes, while nodes are on it.
    pub(super) fn with_placement_checked(
        &self,
        target: ClusterShape,
        edit: &Edit,
    ) -> Result<ClusterShape, Refusal> {
        let (old, new) = (self.shape.placement(), target.placement());
        let groups = self.cluster.groups().filter(|_| old.pools != new.pools);
        let attempts = groups
            .flat_map(|(_, it)| it.records())
            .flat_map(|it| it.attempts().chain(it.left_behind()));
        for one in attempts.filter(|one| one.spec.is_placed() && one.may_own()) {
            let (slot, provider) = (&one.slot, &one.spec.provider);
            let (message, hint) = if !self.providers.capabilities().contains_key(provider) {
                let hint =
                    format!("keep [provider.{provider}] in the file until its nodes are gone");
                (format!("{slot} runs on provider `{provider}`, which is not declared"), hint)
            } else if let Some(host) = one.spec.site()
                && one.spec.location().is_some_and(|at| !new.declares(&at))
            {
                let mut hint = format!(
                    "keep the host in the file until `levelhead host drain {host}` has moved its nodes; if it is gone for good, run `levelhead host forget {host}`"
                );
                let is_new = |name: &str| declared(self.shape).all(|(_, known)| known != name);
                if declared(&target).any(|(_, name)| is_new(name)) {
                    hint = format!(
                        "if only the server's address has changed, keep `name = \"{host}\"` and change its `address`; otherwise {hint}"
                    );
                }
                (
                    format!(
                        "{slot} runs on host `{host}`, which provider `{provider}` no longer lists"
                    ),
                    hint,
                )
            } else {
                continue;
            };
            return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Forbidden, message) });
        }
        // An edit that changes nothing must not become a change.
        let is_same = self.shape.same_content(&target) || matches!(edit, Edit::Recover { .. });
        Ok(if is_same { target } else { remember_data(target, self.shape, self.cluster) })
    }
}

/// Refuses a plan that adds or moves nodes which can never fit.
pub(super) fn check(forecast: &Forecast) -> Result<(), Refusal> {
    let Some(first) = forecast.unplaced.iter().find(|it| it.is_hopeless) else { return Ok(()) };
    let message = format!(
        "group {}: {} would wait for ever for {}",
        first.slot.group,
        subject(first),
        first.what
    );
    let more_room = if first.lacks_gpus {
        "or list the devices of the provider or host, as in `gpus = [0, 1]`; two nodes may share \
         a device that is listed twice, and CUDA_VISIBLE_DEVICES limits those of this machine"
    } else {
        "add a host or another entry of `providers`, raise a `capacity`, or relax \
                     `placement.require`; then plan again"
    };
    let hint = if first.is_surge {
        format!("set `max_surge = 0` and `max_unavailable = 1`, {more_room}")
    } else if first.has_volume {
        "a node runs on the host of its volumes; make room there and keep it open, or take them \
         to another host with `levelhead volume move NAME HOST`"
            .to_owned()
    } else {
        format!("request fewer or smaller nodes, {more_room}")
    };
    Err(Refusal {
        hint: Some(hint),
        ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::NoCapacity)
    })
}

fn subject(Unplaced { slot, count, is_surge, .. }: &Unplaced) -> String {
    let first = if *is_surge { format!("the surge node of {slot}") } else { slot.to_string() };
    if *count > 1 { format!("{first} and {} more", count - 1) } else { first }
}

/// Adds to the notes of each group where its new or moving nodes go, and which ones wait or lose their data.
pub(super) fn with_notes(
    mut notes: BTreeMap<GroupId, Vec<String>>,
    forecast: Option<&Forecast>,
    target: &ClusterShape,
) -> BTreeMap<GroupId, Vec<String>> {
    let Some(forecast) = forecast else { return notes };
    let mut add = |group: &GroupId, note| notes.entry(group.clone()).or_default().push(note);
    for (group, places) in by_group(&forecast.arriving) {
        add(
            group,
            format!("Placement: {places}{}", volume_reason(target, group).unwrap_or_default()),
        );
    }
    for (group, places) in by_group(&forecast.left_behind) {
        add(
            group,
            format!("These nodes move, and the data that they have now stays behind: {places}"),
        );
    }
    for one in &forecast.unplaced {
        add(&one.slot.group, format!("{} will wait for {}", subject(one), one.what));
    }
    notes
}

/// Names the volumes that keep the nodes of `name` from being spread over the hosts.
fn volume_reason(target: &ClusterShape, name: &GroupId) -> Option<String> {
    let group = target.group(name)?;
    let hosts = target.placement().pools.get(&group.spec.provider)?.sites.len();
    let mut volumes = Vec::new();
    for mount in group.spec.volume_mounts() {
        if target.volume(&mount.name)?.access != VolumeAccess::PerSlot {
            volumes.push(format!("`{}`", mount.name));
        }
    }
    if group.count < 2 || hosts < 2 || volumes.is_empty() {
        return None;
    }
    Some(format!(" (all nodes run on the host of their volumes: {})", volumes.join(", ")))
}

/// Lists the locations of each group, as in `web-0, web-2 on own/a; 40 nodes on vast`.
fn by_group(all: &[(LogicalNodeId, Location)]) -> impl Iterator<Item = (&GroupId, String)> {
    all.chunk_by(|(a, _), (b, _)| a.group == b.group).filter_map(|chunk| {
        let mut at: BTreeMap<&Location, Vec<&LogicalNodeId>> = BTreeMap::new();
        for (slot, location) in chunk {
            at.entry(location).or_default().push(slot);
        }
        // Every provider is named before any has a second host named, so that none is hidden.
        let (mut hosts, mut ranked) = (BTreeMap::new(), Vec::new());
        for (location, slots) in at {
            let rank = hosts.entry(&location.provider).and_modify(|n| *n += 1).or_insert(0_usize);
            ranked.push((*rank, location, slots));
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        let rest = ranked.split_off(NAMED.min(ranked.len()));
        ranked.sort_by_key(|(_, _, slots)| slots.first().copied());
        let part = |(_, location, slots): &(_, &Location, Vec<&LogicalNodeId>)| {
            if let n @ 4.. = slots.len() {
                return format!("{n} nodes on {location}");
            }
            let names: Vec<_> = slots.iter().map(ToString::to_string).collect();
            format!("{} on {location}", names.join(", "))
        };
        let others: usize = rest.iter().map(|(.., slots)| slots.len()).sum();
        let others = (others > 0).then(|| format!("{others} on {} more hosts", rest.len()));
        let parts: Vec<_> = ranked.iter().map(part).chain(others).collect();
        Some((&chunk.first()?.0.group, parts.join("; ")))
    })
}
