//! Predicts what the loss of one server does to a run, with the placer that would then move its nodes.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::{String, ToString},
    vec::Vec,
};

use serde::Serialize;

use super::{
    has_data, has_slot_data,
    placer::{Placer, Request},
};
use crate::{
    desired::{ClusterShape, GroupKind, NewestBackup, NodeSpec, Scheduled},
    id::{GroupId, LogicalNodeId, ProviderName, ResourceName},
    observed::{ClusterState, NodeRecord},
    redact::Redacted,
    run_record::SupportKind,
    time::{Millis, Timestamp},
    util::tree::CollectTree as _,
};

/// The server that dies.
pub struct Server<'a> {
    /// Its name among the hosts of all providers.
    pub host: &'a str,
    pub has_driver: bool,
    /// The providers whose nodes are on the driver's machine.
    pub local: &'a [ProviderName],
}

#[derive(Debug, Serialize)]
pub struct Loss {
    pub host: String,
    pub loses_driver: bool,
    /// True if too few members of etcd are left for any driver to work.
    pub loses_quorum: bool,
    /// The services that some other host reaches only through this one.
    pub tunnels: BTreeSet<ResourceName>,
    pub nodes: Vec<LostNode>,
    /// The services whose ready nodes are all there.
    pub groups_down: BTreeSet<GroupId>,
    pub domains: Vec<LostDomain>,
    /// The volumes that are there, or whose newest backup is.
    pub volumes: Vec<LostVolume>,
    /// The slots that have data of their own there, of which there is no backup.
    pub slot_data: Vec<LogicalNodeId>,
}

#[derive(Debug, Serialize)]
pub struct LostNode {
    pub slot: LogicalNodeId,
    #[serde(flatten)]
    pub fate: Fate,
}

#[derive(Debug, Serialize)]
#[serde(tag = "fate", rename_all = "kebab-case")]
pub enum Fate {
    /// Without `after_ms`, only a drain moves it.
    Moves {
        to: String,
        after_ms: Option<Millis>,
    },
    NoRoom {
        needs: Redacted,
    },
    WaitsForData,
    /// Its provider has only the driver's machine.
    WaitsForDriver,
}

#[derive(Debug, Serialize)]
pub struct LostDomain {
    /// With the service's path, if that has one.
    pub domain: String,
    #[serde(flatten)]
    pub effect: Effect,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "effect", rename_all = "kebab-case")]
pub enum Effect {
    NoGateway,
    NoNodes {
        group: GroupId,
    },
    /// Its nodes use a group that is down.
    NoBackend {
        group: GroupId,
    },
    /// Its nodes get their requests through the driver's machine.
    NoTunnel,
    /// The other hosts of the ingress serve it.
    FewerGateways,
}

#[derive(Debug, Serialize)]
pub struct LostVolume {
    pub name: ResourceName,
    pub is_lost: bool,
    pub newest_backup: Option<NewestBackup>,
    pub is_backup_lost: bool,
    /// True if its schedule writes to this server.
    pub is_backed_up_here: bool,
}

impl Server<'_> {
    pub fn loss(&self, observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> Loss {
        let after = self.cut_off(observed, desired, now);
        let placer = Placer::new(&after, desired);
        let records = after.groups().flat_map(|(_, group)| group.records());
        let there: Vec<_> = records.filter(|node| self.has_node(&node.spec)).collect();
        let groups_down = self.groups_down(observed, desired);
        Loss {
            host: self.host.into(),
            loses_driver: self.has_driver,
            loses_quorum: self.loses_quorum(observed),
            tunnels: self.tunnels(observed).map(|(_, service)| service.clone()).collect_tree(),
            nodes: there
                .iter()
                .filter_map(|node| {
                    Some(LostNode { slot: node.slot.clone(), fate: fate(node, desired, &placer)? })
                })
                .collect(),
            domains: self.domains(observed, desired, &groups_down),
            groups_down,
            volumes: self.volumes(observed, desired),
            slot_data: there
                .iter()
                .filter(|node| has_slot_data(desired, node))
                .map(|node| node.slot.clone())
                .collect(),
        }
    }

    fn loses_quorum(&self, observed: &ClusterState) -> bool {
        let supports = observed.run_record().supports.iter();
        let (left, lost): (Vec<_>, Vec<_>) = supports
            .filter(|support| matches!(support.kind, SupportKind::EtcdMember { .. }))
            .partition(|member| {
                member.trouble.is_none() && member.host.as_deref() != Some(self.host)
            });
        !lost.is_empty() && left.len() <= lost.len()
    }

    /// The other hosts with the services that they reach through this one.
    fn tunnels<'a>(
        &'a self,
        observed: &'a ClusterState,
    ) -> impl Iterator<Item = (&'a str, &'a ResourceName)> {
        observed.run_record().supports.iter().filter_map(|support| {
            let SupportKind::Tunnel { service } = &support.kind else { return None };
            let host = support.host.as_deref()?;
            (self.has_driver && host != self.host).then_some((host, service))
        })
    }

    fn has(&self, provider: &ProviderName, site: Option<&str>) -> bool {
        site == Some(self.host) || (self.has_driver && self.local.contains(provider))
    }

    fn has_node(&self, spec: &NodeSpec) -> bool {
        self.has(&spec.provider, spec.site())
    }

    /// The state in which this host is unreachable, besides those that are already.
    fn cut_off(
        &self,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> ClusterState {
        let mut after = observed.snapshot();
        for provider in desired.placement().pools.keys() {
            let known = observed
                .outages()
                .into_keys()
                .filter(|(of, _)| *of == provider)
                .map(|(_, host)| host);
            let sites: BTreeMap<_, _> = known
                .chain([self.host])
                .map(|host| (host.into(), Redacted::default()))
                .collect_tree();
            after.fold_sites(provider, sites, now);
        }
        after
    }

    fn groups_down(&self, observed: &ClusterState, desired: &ClusterShape) -> BTreeSet<GroupId> {
        let services = desired.groups().filter(|group| group.policy.kind == GroupKind::Service);
        let is_down = |name: &GroupId| {
            let nodes = || observed.group(name).into_iter().flat_map(|seen| seen.records());
            nodes().any(|node| self.has_node(&node.spec))
                && !nodes().any(|node| node.is_ready() && !self.has_node(&node.spec))
        };
        services.map(|group| group.group.clone()).filter(is_down).collect_tree()
    }

    fn domains(
        &self,
        observed: &ClusterState,
        desired: &ClusterShape,
        down: &BTreeSet<GroupId>,
    ) -> Vec<LostDomain> {
        let ingress =
            desired.run_settings().ingress.as_ref().map_or(&[][..], |ingress| &ingress.hosts);
        let lost = ingress.iter().filter(|at| self.has(&at.provider, at.site.as_deref())).count();
        let has_gateway = if ingress.is_empty() { !self.has_driver } else { lost < ingress.len() };
        let mut domains = Vec::new();
        let mut unreachable = down.clone();
        for (name, service) in desired.services() {
            if self.tunnels(observed).any(|(_, tunnelled)| tunnelled == name) {
                unreachable.insert(service.group.clone());
            }
        }
        for (name, service) in desired.services() {
            let Some(http) = &service.http else { continue };
            let mut nodes =
                observed.group(&service.group).into_iter().flat_map(|seen| seen.records());
            let is_tunnelled = self.tunnels(observed).any(|(host, tunnelled)| {
                tunnelled == name && ingress.iter().any(|at| at.site.as_deref() == Some(host))
            });
            let effect = if !has_gateway {
                Effect::NoGateway
            } else if down.contains(&service.group) {
                Effect::NoNodes { group: service.group.clone() }
            } else if is_tunnelled
                || (self.has_driver && nodes.any(|node| node.spec.site().is_none()))
            {
                Effect::NoTunnel
            } else if let Some(group) =
                used_by(desired, &service.group).intersection(&unreachable).next()
            {
                Effect::NoBackend { group: group.clone() }
            } else if lost > 0 {
                Effect::FewerGateways
            } else {
                continue;
            };
            domains.extend(http.domains.iter().map(|name| LostDomain {
                domain: alloc::format!("{name}{}", http.path),
                effect: effect.clone(),
            }));
        }
        domains
    }

    fn volumes(&self, observed: &ClusterState, desired: &ClusterShape) -> Vec<LostVolume> {
        let mut volumes = Vec::new();
        for record in observed.resources().filter(|record| !record.is_gone()) {
            let Some(spec) = record.spec.as_volume().filter(|spec| spec.copy_of.is_none()) else {
                continue;
            };
            let name = record.id.name.clone();
            let newest_backup = observed
                .firings(desired, &Scheduled::Backup(name.clone()))
                .and_then(|firings| firings.newest.clone());
            let is_lost = self.has(&spec.provider, spec.site.as_deref());
            let is_backup_lost = newest_backup.as_ref().is_some_and(|newest| {
                newest.host.as_ref().map_or(self.has_driver, |host| host == self.host)
                    || (is_lost && newest.is_beside_volume)
            });
            let is_backed_up_here =
                desired.run_settings().backups.get(&name).is_some_and(|backup| {
                    backup.host.as_ref().map_or(self.has_driver, |host| host == self.host)
                });
            if is_lost || is_backup_lost || is_backed_up_here {
                volumes.push(LostVolume {
                    name,
                    is_lost,
                    newest_backup,
                    is_backup_lost,
                    is_backed_up_here,
                });
            }
        }
        volumes
    }
}

/// `None` for a node that needs its machine no more.
fn fate(node: &NodeRecord, desired: &ClusterShape, placer: &Placer<'_>) -> Option<Fate> {
    let wanted = desired.wanted(&node.slot)?;
    if has_data(desired, node) && !node.is_completed() {
        return Some(Fate::WaitsForData);
    }
    if node.is_completed() || node.is_destroyed() {
        return None;
    }
    if node.spec.site().is_none() {
        return Some(Fate::WaitsForDriver);
    }
    let request =
        Request { slot: &node.slot, spec: &wanted.spec, revision: wanted.revision, follows: None };
    Some(match placer.place(request) {
        Ok(spec) => Fate::Moves {
            to: spec.site().map_or_else(|| spec.provider.to_string(), String::from),
            after_ms: desired.run_settings().replace_after.get(&node.spec.provider).copied(),
        },
        Err(refusal) => Fate::NoRoom { needs: refusal.what },
    })
}

/// The groups that `group` waits for or has the address of, directly or through others.
fn used_by(desired: &ClusterShape, group: &GroupId) -> BTreeSet<GroupId> {
    let mut found = BTreeSet::new();
    let mut open = Vec::from_iter(desired.group(group));
    while let Some(user) = open.pop() {
        let names = user.spec.services_used();
        let services = desired
            .services()
            .filter(|(name, _)| names.contains(name))
            .map(|(_, service)| &service.group);
        for used in services.chain(user.policy.after.keys()) {
            if found.insert(used.clone()) {
                open.extend(desired.group(used));
            }
        }
    }
    found
}
