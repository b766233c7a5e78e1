//! Combines the latest readings with the records of a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use driver_controller::{clock::millis, snapshot::published::Snapshot};
use driver_protocol::{GroupUsage, NodeUsage, UsageView, usage::total_percent};
use executor_plugin::UsageSample;
use reconciler_core::{
    id::{ProviderName, SessionId, Uuid},
    observed::{NodeRecord, NodeStage},
    time::Timestamp,
    tree::CollectTree as _,
};
use tokio::time::Instant;

/// One start of a workload: its attempt and its session.
pub(super) type Workload = (Uuid, SessionId);

pub(super) fn workload(record: &NodeRecord) -> Option<Workload> {
    Some((record.attempt.uuid, record.stage.session()?))
}

#[derive(Debug)]
pub(super) struct Reading {
    pub sample: UsageSample,
    pub at: Instant,
    pub cpu_percent: Option<f64>,
}

/// The result of asking every provider once.
#[derive(Debug, Default)]
pub(super) struct Round {
    /// `None` for a workload that its provider did not find running, or not in time.
    pub readings: BTreeMap<Workload, Option<Reading>>,
    pub unavailable: BTreeMap<ProviderName, String>,
}

impl Round {
    pub(super) fn view(&self, snapshot: &Snapshot, now: Timestamp) -> UsageView {
        let mut view =
            UsageView { at: now, unavailable: self.unavailable.clone(), ..UsageView::default() };
        let mut empty: BTreeSet<_> = snapshot.shape.groups().map(|spec| &spec.group).collect_tree();
        for (name, group) in snapshot.cluster.groups() {
            let nodes: Vec<_> =
                group.records().map(|record| self.node(record, snapshot, now)).collect();
            if empty.remove(name) || !nodes.is_empty() {
                view.groups.push(GroupUsage::of(name.clone(), &nodes));
            }
            view.nodes.extend(nodes);
        }
        view.groups.extend(empty.into_iter().map(|name| GroupUsage::of(name.clone(), &[])));
        view.groups.sort_by(|a, b| a.group.cmp(&b.group));
        view.nodes.sort_by(|a, b| a.slot.cmp(&b.slot));
        view
    }

    fn node(&self, record: &NodeRecord, snapshot: &Snapshot, now: Timestamp) -> NodeUsage {
        let found = |attempt| self.readings.get(&workload(attempt)?);
        let readings: Vec<_> = record.attempts().filter_map(|it| found(it)?.as_ref()).collect();
        let recorded = || Some(now.since(started_at(&record.stage)?).get());
        let uptime_ms = match found(record) {
            _ if record.outage().is_some() => None,
            // Without a driver, nothing has recorded the exit.
            Some(None) if snapshot.driver.is_none() => None,
            Some(Some(reading)) => {
                reading.sample.uptime.map(|uptime| millis(uptime).get()).or_else(recorded)
            }
            Some(None) | None => recorded(),
        };
        NodeUsage {
            slot: record.slot.clone(),
            cpu_percent: total_percent(readings.iter().filter_map(|it| it.cpu_percent)),
            memory_bytes: readings.iter().map(|it| it.sample.memory).reduce(u64::saturating_add),
            gpu_percent: total_percent(
                readings.iter().filter_map(|reading| reading.sample.gpu_percent).map(f64::from),
            ),
            gpu_memory_bytes: readings
                .iter()
                .filter_map(|reading| reading.sample.gpu_memory)
                .reduce(u64::saturating_add),
            restarts: record.restarts().into(),
            uptime_ms,
            pid: uptime_ms.and(record.pid()),
            unreachable: record.outage().is_some(),
            non_exhaustive: (),
        }
    }
}

/// The earliest time that the record has for its running workload.
const fn started_at(stage: &NodeStage) -> Option<Timestamp> {
    match stage {
        NodeStage::BootstrapRunning { session, .. } | NodeStage::SwactorJoined { session, .. } => {
            Some(session.started_at)
        }
        NodeStage::HandedOff { member, .. }
        | NodeStage::Dormant { member, completed: None, .. } => Some(member.joined_at),
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Dormant { completed: Some(_), .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => None,
    }
}
