//! The target shapes of `host cordon`, `uncordon`, `drain` and `forget`.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{Change, Edit, HostAction, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{ClusterShape, SiteMark},
    expulsion,
    id::{GroupId, LogicalNodeId, ProviderName, ResourceName},
    job::JobChange,
    observed::{ClusterState, NodeRecord},
    placement::has_slot_data,
    run_record::RunFact,
    time::Timestamp,
    tree::CollectTree as _,
    volume_move::MoveRequest,
};

use super::state::StateRef;

/// The most nodes that a message names.
const NAMED_MAX: usize = 5;

/// Every declared host with its provider.
pub fn declared(shape: &ClusterShape) -> impl Iterator<Item = (&ProviderName, &str)> {
    let pools = shape.placement().pools.iter();
    pools.flat_map(|(provider, pool)| pool.sites.keys().map(move |host| (provider, host.as_str())))
}

/// The attempts on a host that are not destroyed.
pub fn attempts_on<'a>(
    cluster: &'a ClusterState,
    provider: &'a ProviderName,
    host: &'a str,
) -> impl Iterator<Item = &'a NodeRecord> {
    let records = cluster.groups().flat_map(|(_, group)| group.records());
    let attempts = records.flat_map(|record| record.attempts());
    attempts
        .filter(move |one| one.is_on(provider, host) && !one.is_destroyed() && !one.is_released())
}

/// Keeps the results of the jobs on the hosts that `change` forgets. Returns their slots.
pub fn keep_results(
    cluster: &mut ClusterState,
    shape: &ClusterShape,
    change: &Change,
    now: Timestamp,
) -> Vec<LogicalNodeId> {
    let Edit::Hosts { action: HostAction::Forget, hosts, .. } = &change.edit else {
        return Vec::new();
    };
    let slots = reconciler_core::release::jobs_done_on(cluster, shape, hosts);
    for slot in &slots {
        cluster.keep_result(slot, now);
    }
    slots
}

/// Drops the attempts and kept volumes on the hosts that `change` forgets. Returns the slots.
pub fn forget(
    cluster: &mut ClusterState,
    shape: &ClusterShape,
    change: &Change,
    now: Timestamp,
) -> Vec<LogicalNodeId> {
    let Edit::Hosts { action: HostAction::Forget, hosts, .. } = &change.edit else {
        return Vec::new();
    };
    let named = declared(shape).filter(|(_, host)| hosts.iter().any(|name| name == host));
    let forget = |(provider, host)| {
        cluster.fold_run_record(RunFact::Expelled(expulsion::after_forget(
            cluster, provider, host, now,
        )));
        cluster.forget_volumes(shape, provider, host, now);
        cluster.forget_site(provider, host, now)
    };
    named.flat_map(forget).collect()
}

/// Gives up the stopped machines that `change` names by their slots, and returns those.
pub fn give_up(cluster: &mut ClusterState, change: &Change, now: Timestamp) -> Vec<LogicalNodeId> {
    let Edit::Hosts { action: HostAction::Forget, hosts, .. } = &change.edit else {
        return Vec::new();
    };
    let mut slots = Vec::new();
    for name in hosts {
        let Some(record) = on_stopped_machine(cluster, name) else { continue };
        let slot = record.slot.clone();
        let _applied = cluster.fold_job(&slot, record.attempt, &JobChange::GiveUp, now);
        slots.push(slot);
    }
    slots
}

fn on_stopped_machine<'a>(cluster: &'a ClusterState, slot: &str) -> Option<&'a NodeRecord> {
    let record = cluster.record(&slot.parse().ok()?)?;
    record.is_machine_stopped().then_some(record)
}

pub(crate) fn note_given_up(notes: &mut BTreeMap<GroupId, Vec<String>>, slots: &[LogicalNodeId]) {
    for slot in slots {
        let note = format!(
            "This destroys the stopped machine of {slot}, with all that was not fetched from it."
        );
        notes.entry(slot.group.clone()).or_default().push(note);
    }
}

/// Warns in a plan about the nodes that [`forget`] drops.
pub(crate) fn note_forgotten(notes: &mut BTreeMap<GroupId, Vec<String>>, slots: &[LogicalNodeId]) {
    for group in slots.iter().map(|slot| &slot.group).collect_tree::<BTreeSet<_>>() {
        let slots = named(slots.iter().filter(|slot| slot.group == *group));
        let note = format!(
            "Forgotten without being stopped, and may run until that host reaches the others: {slots}"
        );
        notes.entry(group.clone()).or_default().push(note);
    }
}

fn named<'a>(mut slots: impl Iterator<Item = &'a LogicalNodeId>) -> String {
    let first: Vec<_> = slots.by_ref().take(NAMED_MAX).map(ToString::to_string).collect();
    match slots.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

impl StateRef<'_> {
    /// The next generation with `action` applied to the hosts `names`. A name covers the hosts of
    /// that name in all providers, unless it is `PROVIDER/HOST`.
    pub(crate) fn with_hosts(
        &self,
        action: HostAction,
        names: &[String],
        abandon_data: bool,
    ) -> Result<ClusterShape, Refusal> {
        let is_named = |(provider, host): (&ProviderName, &str), name: &str| {
            name == host || name.split_once('/') == Some((provider.as_str(), host))
        };
        let is_unknown = |name: &&String| {
            let is_machine =
                action == HostAction::Forget && on_stopped_machine(self.cluster, name).is_some();
            !is_machine && !declared(self.shape).any(|host| is_named(host, name))
        };
        if let Some(name) = names.iter().find(is_unknown) {
            return Err(self.unknown_host(name));
        }
        let mut target = ClusterShape::clone(self.shape);
        for host in declared(self.shape).filter(|host| names.iter().any(|it| is_named(*host, it))) {
            if action == HostAction::Forget {
                self.refuse_reachable(host)?;
            }
            if action == HostAction::Forget
                && !abandon_data
                && let Some(writer) = expulsion::serving_writer(self.cluster, self.shape, host.1)
            {
                if self.cluster.gateways().of_node(&writer.spec).is_some_and(|own| !own.is_stranded)
                {
                    let message = format!("still checking whether host {} serves", host.1);
                    return Err(refuse(RefusalKind::Busy, message));
                }
                let message = format!(
                    "host {} still accepts connections, so {} may still take writes",
                    host.1, writer.slot
                );
                let hint = "repair its SSH login or power it off; if another machine has its address now, pass --abandon-data";
                return Err(refuse(RefusalKind::Forbidden, message).with_hint(hint));
            }
            if action == HostAction::Drain {
                self.refuse_volumes(host)?;
            }
            if matches!(action, HostAction::Drain | HostAction::Forget) && !abandon_data {
                self.refuse_data(host)?;
            }
            let mark = match action {
                HostAction::Uncordon => None,
                HostAction::Cordon => Some(SiteMark::Cordoned),
                HostAction::Drain if !abandon_data => Some(SiteMark::Draining),
                HostAction::Drain | HostAction::Forget => Some(SiteMark::Abandoned),
            };
            target = target.with_site_mark(host.0, host.1, mark);
        }
        Ok(target.at_generation(self.shape.generation.next()))
    }

    fn unknown_host(&self, name: &str) -> Refusal {
        if name.parse().is_ok_and(|slot| self.cluster.record(&slot).is_some()) {
            let message = format!(
                "{name} is a node, and only one whose rented machine is stopped can be forgotten"
            );
            return refuse(RefusalKind::Invalid, message).with_hint("levelhead status".to_owned());
        }
        let known: BTreeSet<&str> = declared(self.shape).map(|(_, host)| host).collect_tree();
        let hint = if known.is_empty() {
            "declare it in a provider of kind `ssh`, and run `levelhead up`".to_owned()
        } else {
            format!("the hosts are: {}", Vec::from_iter(known).join(", "))
        };
        let message = format!("the run has no host `{name}`");
        Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) }
    }

    fn refuse_reachable(&self, host: (&ProviderName, &str)) -> Result<(), Refusal> {
        if self.cluster.outages().contains_key(&host) {
            return Ok(());
        }
        let message = format!("host {} is reachable, so its nodes can be stopped", host.1);
        let hint = Some(format!("levelhead host drain {}", host.1));
        Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) })
    }

    /// Refuses while the file ties a group to the host, since a volume names its host.
    fn refuse_volumes(&self, (provider, host): (&ProviderName, &str)) -> Result<(), Refusal> {
        for group in self.shape.groups().filter(|group| group.count > 0) {
            for name in group.spec.volume_mounts().into_iter().map(|mount| mount.name) {
                let volume = self.shape.volume(&name).filter(|it| it.provider == *provider);
                if volume.is_some_and(|volume| volume.site.as_deref() == Some(host)) {
                    let group = &group.group;
                    let message =
                        format!("group `{group}` mounts volume `{name}`, which is on host {host}");
                    let hint = if self.cluster.outages().contains_key(&(provider, host)) {
                        format!(
                            "wait for the host; if it is gone for good, run `levelhead host forget {host}` and restore a backup"
                        )
                    } else {
                        let to = self.host_for(&name, provider).unwrap_or("HOST");
                        format!("levelhead volume move {name} {to}")
                    };
                    let refusal = refuse(RefusalKind::Forbidden, message);
                    return Err(Refusal { hint: Some(hint), ..refusal });
                }
            }
        }
        Ok(())
    }

    /// Another host that `volume` could move to, or else any other host.
    fn host_for(&self, volume: &ResourceName, provider: &ProviderName) -> Option<&str> {
        let present = self.shape.volume(volume)?.site.as_deref()?;
        let others = declared(self.shape).filter(|(of, host)| *of == provider && *host != present);
        others.map(|(_, host)| host).min_by_key(|host| {
            let request = MoveRequest {
                volume: volume.clone(),
                to: (*host).to_owned(),
                is_restored: false,
                abandon_data: true,
            };
            self.with_volume_moved(&request).is_err()
        })
    }

    fn refuse_data(&self, host: (&ProviderName, &str)) -> Result<(), Refusal> {
        let records = self.cluster.groups().flat_map(|(_, group)| group.records());
        let wanted = records.filter(|record| self.shape.wanted(&record.slot).is_some());
        // The file has already moved the volumes that a node still mounts there.
        let there = wanted.filter(|it| it.is_on(host.0, host.1) && has_slot_data(self.shape, it));
        let named = named(there.map(|record| &record.slot));
        if named.is_empty() {
            return Ok(());
        }
        let message =
            format!("host {} has the data of {named}, and data does not move with a node", host.1);
        let hint =
            "pass --abandon-data to start them empty on other hosts; the data stays where it is";
        Err(Refusal { hint: Some(hint.to_owned()), ..refuse(RefusalKind::Forbidden, message) })
    }
}
