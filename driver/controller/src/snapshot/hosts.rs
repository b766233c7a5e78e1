//! Builds the view of each host, and the texts about unreachable ones.

use std::collections::{BTreeMap, BTreeSet};

use driver_planner::hosts::{attempts_on, declared};
use driver_protocol::{HostPlacement, HostView, UnreachableHost, utc_second};
use reconciler_core::{
    desired::{Location, SiteMark},
    id::{LogicalNodeId, ProviderName},
    observed::NodeRecord,
    reconcile::{HostWait, Wait},
    tree::CollectTree as _,
};

use super::published::Snapshot;

impl Snapshot {
    /// The declared hosts. Takes time proportional to hosts times nodes.
    pub fn hosts(&self) -> Vec<HostView> {
        let (outages, placement) = (self.cluster.outages(), self.shape.placement());
        let records = self.cluster.groups().flat_map(|(_, group)| group.records());
        let old: Vec<&NodeRecord> = records.flat_map(|record| record.left_behind()).collect();
        let view = |(provider, host): (&ProviderName, &str)| {
            let attempts = || attempts_on(&self.cluster, provider, host);
            let site = placement.pools.get(provider).and_then(|pool| pool.sites.get(host));
            HostView {
                name: host.to_owned(),
                provider: provider.clone(),
                unreachable: outages.get(&(provider, host)).copied().cloned(),
                placement: match placement
                    .mark(&Location::new(provider.clone(), Some(host.to_owned())))
                {
                    None => HostPlacement::Open,
                    Some(SiteMark::Cordoned) => HostPlacement::Cordoned,
                    Some(_) if attempts().all(|node| node.stage.is_completed()) => {
                        HostPlacement::Drained
                    }
                    Some(_) => HostPlacement::Draining,
                },
                labels: site.map(|site| site.labels.clone()).unwrap_or_default(),
                nodes: slots(attempts()),
                old_copies: slots(old.iter().copied().filter(|one| one.is_on(provider, host))),
                non_exhaustive: (),
            }
        };
        declared(&self.shape).map(view).collect()
    }

    /// The unreachable hosts of each provider.
    pub(super) fn unreachable_hosts(&self) -> BTreeMap<&ProviderName, Vec<UnreachableHost>> {
        let mut hosts: BTreeMap<_, Vec<_>> = BTreeMap::new();
        if declared(&self.shape).next().is_none() {
            return hosts;
        }
        let known: BTreeSet<_> = declared(&self.shape).collect_tree();
        let outages = self.cluster.outages().into_iter().filter(|(host, _)| known.contains(host));
        for ((provider, host), outage) in outages {
            let why = outage.why.as_str().replace('\n', " ");
            let host = UnreachableHost { host: host.to_owned(), since: outage.since, why };
            hosts.entry(provider).or_default().push(host);
        }
        hosts
    }

    /// The reason for a node on another driver's machine, about which no rule can say anything.
    pub(super) fn on_other_machine(&self, slot: &LogicalNodeId) -> Option<String> {
        let provider = &self.cluster.record(slot)?.spec.provider;
        let state = self.cluster.providers().get(self.elsewhere.get(provider)?)?;
        Some(format!("unknown: {}", state.trouble.as_ref()?))
    }
}

/// The reason for a node that waits for a host. Unlike the core's text, it has the date.
pub(super) fn host_wait(wait: Option<&Wait>) -> Option<String> {
    let Some(Wait::Host(HostWait { host, since, because, .. })) = wait else { return None };
    Some(format!("waiting for unreachable host {host} (since {}){because}", utc_second(*since)))
}

fn slots<'a>(attempts: impl Iterator<Item = &'a NodeRecord>) -> Vec<LogicalNodeId> {
    let mut slots: Vec<_> = attempts.map(|one| one.slot.clone()).collect();
    slots.dedup();
    slots
}
