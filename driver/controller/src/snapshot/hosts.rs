//! Builds the view of each host, and the texts about unreachable ones.

use std::collections::BTreeMap;

use driver_protocol::{
    HostPlacement, HostView,
    hosts::{ON_OTHER_MACHINE, UNREACHABLE_SINCE},
};
use reconciler_core::{
    desired::{Location, SiteMark},
    id::{LogicalNodeId, ProviderName},
    observed::{NodeRecord, Outage},
    reconcile::Rule,
};

use super::published::Snapshot;
use crate::hosts::{attempts_on, declared};

impl Snapshot {
    /// The declared hosts. Takes time proportional to hosts times nodes.
    pub fn hosts(&self) -> Vec<HostView> {
        let (outages, placement) = (self.cluster.outages(), self.shape.placement());
        let records = self.cluster.groups().flat_map(|(_, group)| group.records());
        let old: Vec<&NodeRecord> = records.flat_map(|record| record.left_behind()).collect();
        let view = |(provider, host): (&ProviderName, &str)| {
            let nodes = slots(attempts_on(&self.cluster, (provider, host)));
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
                    Some(_) if nodes.is_empty() => HostPlacement::Drained,
                    Some(_) => HostPlacement::Draining,
                },
                labels: site.map(|site| site.labels.clone()).unwrap_or_default(),
                nodes,
                old_copies: slots(old.iter().copied().filter(|one| one.is_on(provider, host))),
                non_exhaustive: (),
            }
        };
        declared(&self.shape).map(view).collect()
    }

    /// One line for each unreachable host, by provider.
    pub(super) fn outage_lines(&self) -> BTreeMap<&ProviderName, Vec<String>> {
        let mut lines: BTreeMap<_, Vec<_>> = BTreeMap::new();
        if declared(&self.shape).next().is_none() {
            return lines;
        }
        for ((provider, host), outage) in self.cluster.outages() {
            let why = outage.why.as_str().replace('\n', " ");
            let line = format!("host {host}{UNREACHABLE_SINCE}{}: {why}", since(outage));
            lines.entry(provider).or_default().push(line);
        }
        lines
    }

    /// Adds the start of the outage to a `text` that names the unreachable host of `slot`. For a
    /// node on another driver's machine, it says that instead.
    pub(super) fn with_outage(&self, slot: &LogicalNodeId, text: String) -> String {
        let record = self.cluster.record(slot);
        let provider = record.and_then(|it| self.cluster.providers().get(&it.spec.provider));
        let trouble = provider.and_then(|it| it.trouble.as_ref());
        if let Some(why) = trouble.filter(|why| why.as_str().ends_with(ON_OTHER_MACHINE)) {
            return format!("unknown: {why}");
        }
        let record = record.into_iter();
        let mut attempts = record.flat_map(|it| it.attempts().chain(it.left_behind()));
        let dated = attempts.find_map(|one| {
            let outage = one.outage()?;
            let host = format!("{}{}", Rule::UNREACHABLE_HOST, one.spec.site()?);
            let (before, after) = text.split_once(&host)?;
            Some(format!("{before}{host} (since {}){after}", since(outage)))
        });
        dated.unwrap_or(text)
    }
}

fn slots<'a>(attempts: impl Iterator<Item = &'a NodeRecord>) -> Vec<LogicalNodeId> {
    let mut slots: Vec<_> = attempts.map(|one| one.slot.clone()).collect();
    slots.dedup();
    slots
}

fn since(outage: &Outage) -> String {
    let seconds = i64::try_from(outage.since.as_millis() / 1000).unwrap_or(i64::MAX);
    jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MAX).to_string()
}
