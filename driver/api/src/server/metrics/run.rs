//! `GET /metrics`: run and driver metrics in the Prometheus text format.
//!
//! Cardinality is bounded: no label names a node, and groups beyond [`GROUPS_MAX`] share one
//! series. Rendering can take time proportional to the fleet, so call it on a blocking thread.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use driver_controller::snapshot::published::Snapshot;
use driver_operations::metrics::{PASS_BOUNDS, Totals};
use driver_protocol::{CostView, GroupUsage, RunState};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeGaugeValue, NoLabelSet, prometheus_text},
    metrics::MetricType,
    registry::Registry,
};
use reconciler_core::{
    id::ResourceKind,
    observed::StageName,
    problem::{self, ProblemKind},
    resource::ResourceStatus,
    time::Timestamp,
};

use crate::server::counters::ApiCounters;

pub(crate) const CONTENT_TYPE: &str = prometheus_text::CONTENT_TYPE;

/// Maximum number of groups that get their own series.
const GROUPS_MAX: usize = 100;
/// Label value for the sum of all other groups. It is not a valid group name.
const OTHERS: &str = "_others";

/// The longest interval between scrapes over which CPU use is averaged.
pub(crate) const RATE_INTERVAL_MAX: Duration = Duration::from_mins(5);
/// How long a scrape waits for usage. Prometheus gives up after ten seconds by default.
pub(crate) const USAGE_WAIT: Duration = Duration::from_secs(5);

/// Renders all metrics as of `now`.
pub(crate) fn render(
    snapshot: Arc<Snapshot>,
    usage: Vec<GroupUsage>,
    api: Arc<ApiCounters>,
    now: Timestamp,
) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Scrape { snapshot, usage, api, now }));
    let mut text = String::new();
    prometheus_text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    // Release 0.1 wrote bucket bounds with six decimals. The label text identifies a series, so
    // the shorter form that the library writes would break existing queries.
    PASS_BOUNDS.into_iter().map(seconds).fold(text, |text, bound| {
        text.replace(&format!("{{le=\"{bound}\"}}"), &format!("{{le=\"{bound:.6}\"}}"))
    })
}

fn seconds(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64()
}

/// The inputs of one scrape.
#[derive(Debug)]
struct Scrape {
    snapshot: Arc<Snapshot>,
    usage: Vec<GroupUsage>,
    api: Arc<ApiCounters>,
    now: Timestamp,
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let out = &mut Encoder(encoder);
        driver(out, &self.snapshot)?;
        run(out, &self.snapshot)?;
        groups(out, &self.snapshot)?;
        usage(out, &self.usage)?;
        resources(out, &self.snapshot)?;
        self.snapshot.cost(self.now).map_or(Ok(()), |view| cost(out, &view))?;
        limits(out, &self.snapshot, self.now)?;
        problems(out, &self.snapshot, self.now)?;
        providers(out, &self.snapshot, self.now)?;
        passes(out, &self.snapshot.totals)?;
        api(out, &self.api)
    }
}

fn driver(out: &mut Encoder<'_>, snapshot: &Snapshot) -> fmt::Result {
    let Some(driver) = &snapshot.driver else { return Ok(()) };
    let version = [(driver.version.as_str(), 1_u64)];
    out.gauges("levelhead_build_info", "Version of the driver.", "version", version)?;
    let since = Duration::from_millis(driver.since.as_millis()).as_secs_f64();
    out.gauge("levelhead_start_time_seconds", "Unix time at which the driver started.", &since)?;
    out.gauge("levelhead_fence", "Fencing token of the driver.", &driver.fence.get())?;
    let help = "1 once every provider has been listed.";
    out.gauge("levelhead_observed", help, &u64::from(snapshot.observed))
}

fn run(out: &mut Encoder<'_>, snapshot: &Snapshot) -> fmt::Result {
    let (status, current) = (snapshot.standing(), snapshot.state());
    let known = [
        ("converged", RunState::Converged),
        ("converging", RunState::Converging),
        ("held", RunState::Held),
    ];
    let flags = known.map(|(name, state)| (name, u64::from(state == current)));
    out.gauges("levelhead_run_state", "1 for the current state of the run.", "state", flags)?;
    let generation = snapshot.generation().get();
    out.gauge("levelhead_generation", "Generation of the desired state.", &generation)?;
    for (name, help, n) in [
        ("levelhead_nodes_wanted", "Nodes that should be running.", status.want),
        ("levelhead_nodes_ready", "Wanted nodes that are ready.", status.ready),
        ("levelhead_held", "Slots and groups on hold.", status.held),
        ("levelhead_nodes_failing", "Slots that are recovering from a failure.", status.failing),
        ("levelhead_groups_gated", "Groups that are waiting for a dependency.", status.gated),
    ] {
        out.gauge(name, help, &n)?;
    }
    let stages = StageName::ALL.map(|stage| {
        let groups = snapshot.cluster.groups();
        (stage.as_str(), groups.map(|(_, group)| u64::from(group.in_stage(stage))).sum::<u64>())
    });
    out.gauges("levelhead_nodes", "Slots by stage.", "stage", stages)
}

#[derive(Default)]
struct GroupCounts {
    wanted: u64,
    ready: u64,
    held: u64,
    deleting: u64,
    orphans: u64,
}

type GetCount = fn(&GroupCounts) -> u64;

fn groups(out: &mut Encoder<'_>, snapshot: &Snapshot) -> fmt::Result {
    let mut groups: BTreeMap<&str, GroupCounts> = BTreeMap::new();
    for spec in snapshot.shape.groups() {
        groups.entry(spec.group.as_str()).or_default().wanted = spec.count.into();
    }
    for (name, group) in snapshot.cluster.groups() {
        let counts = groups.entry(name.as_str()).or_default();
        counts.ready = group.ready().into();
        counts.held = u64::from(group.held()) + u64::from(group.hold().is_some());
        counts.deleting = group.deleting().into();
        counts.orphans = u64::try_from(group.orphans().count()).unwrap_or(u64::MAX);
    }
    let families: [(&str, &str, GetCount); 5] = [
        ("levelhead_group_nodes_wanted", "Desired nodes per group.", |n| n.wanted),
        ("levelhead_group_nodes_ready", "Ready nodes per group.", |n| n.ready),
        ("levelhead_group_held", "Holds per group.", |n| n.held),
        ("levelhead_group_nodes_deleting", "Nodes being deleted per group.", |n| n.deleting),
        ("levelhead_group_orphans", "Provider resources that have no record.", |n| n.orphans),
    ];
    for (name, help, count) in families {
        let samples = groups.iter().map(|(group, counts)| (*group, count(counts)));
        let others = samples.clone().skip(GROUPS_MAX).map(|(_, n)| n).reduce(u64::saturating_add);
        let samples = samples.take(GROUPS_MAX).chain(others.map(|sum| (OTHERS, sum)));
        out.gauges(name, help, "group", samples)?;
    }
    Ok(())
}

fn usage(out: &mut Encoder<'_>, groups: &[GroupUsage]) -> fmt::Result {
    let help = "CPU cores in use per group, averaged since the previous reading.";
    let cores = series(groups, |it| Some(it.cpu_percent? / 100.0), |a, b| a + b);
    out.gauges("levelhead_group_cpu_cores", help, "group", cores)?;
    let memory = series(groups, |it| it.memory_bytes, u64::saturating_add);
    out.gauges("levelhead_group_memory_bytes", "Memory in use per group.", "group", memory)?;
    let help = "Restarts of the group's current nodes after a failure.";
    let restarts = series(groups, |it| Some(it.restarts), u64::saturating_add);
    out.gauges("levelhead_group_restarts", help, "group", restarts)?;
    let help = "Shortest uptime of a running node per group.";
    let uptime = series(groups, |it| Some(it.uptime_ms? / 1_000), u64::min);
    out.gauges("levelhead_group_uptime_seconds", help, "group", uptime)
}

/// The known values of the first groups, and those of all others combined.
fn series<T>(
    groups: &[GroupUsage],
    value: fn(&GroupUsage) -> Option<T>,
    combine: fn(T, T) -> T,
) -> impl Iterator<Item = (&str, T)> {
    let others = groups.iter().skip(GROUPS_MAX).filter_map(value).reduce(combine);
    let first = groups.iter().take(GROUPS_MAX);
    let first = first.filter_map(move |it| Some((it.group.as_str(), value(it)?)));
    first.chain(others.map(|all| (OTHERS, all)))
}

fn resources(out: &mut Encoder<'_>, snapshot: &Snapshot) -> fmt::Result {
    let all = snapshot.resources();
    let help = "Volumes, networks and services by status.";
    let mut family =
        out.0.encode_descriptor("levelhead_resources", help, None, MetricType::Gauge)?;
    for kind in ResourceKind::ALL {
        for status in ResourceStatus::ALL {
            let count = all.iter().filter(|it| it.id.kind == *kind && it.status == *status).count();
            let labels = [("kind", kind.as_str()), ("status", status.as_str())];
            family.encode_family(&labels)?.encode_gauge(&u64::try_from(count).unwrap_or(0))?;
        }
    }
    Ok(())
}

fn problems(out: &mut Encoder<'_>, snapshot: &Snapshot, now: Timestamp) -> fmt::Result {
    let all = problem::present(&snapshot.cluster, &snapshot.shape, now);
    let count = |kind| all.iter().filter(|problem| problem.kind == kind).count() as u64;
    let counts = ProblemKind::ALL.map(|kind| (kind.as_str(), count(kind)));
    out.gauges("levelhead_problems", "Problems that `status` shows.", "kind", counts)
}

/// The restart budget, the supply checks and the maintenance windows, if the run has them.
fn limits(out: &mut Encoder<'_>, snapshot: &Snapshot, now: Timestamp) -> fmt::Result {
    if let Some(budget) = snapshot.limits(now).restart_budget {
        let help = "Restarts that the restart budget allows in a window.";
        out.gauge("levelhead_restart_budget_attempts", help, &u64::from(budget.attempts))?;
        let spent = u64::try_from(budget.spent).unwrap_or(u64::MAX);
        out.gauge("levelhead_restart_budget_spent", "Restarts in the last window.", &spent)?;
    }
    if snapshot.shape.supply().is_on() {
        let refused = snapshot.supply().iter().filter(|it| !it.is_allowed()).count();
        let help = "Images that failed the driver's last supply-chain check.";
        out.gauge("levelhead_images_refused", help, &u64::try_from(refused).unwrap_or(u64::MAX))?;
    }
    let Some(view) = snapshot.maintenance(now) else { return Ok(()) };
    let help = "1 if a change of the config file waits for a maintenance window.";
    let waits = view.deferred.is_some_and(|it| !it.cancelled);
    out.gauge("levelhead_change_deferred", help, &u64::from(waits))
}

fn providers(out: &mut Encoder<'_>, snapshot: &Snapshot, now: Timestamp) -> fmt::Result {
    let providers = snapshot.cluster.providers();
    let up = providers.iter().map(|(name, provider)| {
        (name.as_str(), u64::from(provider.trouble.is_none() && provider.listed_at.is_some()))
    });
    let help = "1 if the provider's last listing was complete.";
    out.gauges("levelhead_provider_up", help, "provider", up)?;
    let ages = providers.iter().filter_map(|(name, provider)| {
        let age = Duration::from_millis(now.since(provider.listed_at?).get());
        Some((name.as_str(), age.as_secs_f64()))
    });
    let help = "Time since the provider's last complete listing.";
    out.gauges("levelhead_provider_listing_age_seconds", help, "provider", ages)
}

fn passes(out: &mut Encoder<'_>, totals: &Totals) -> fmt::Result {
    let name = "levelhead_pass_duration_seconds";
    let help = "Duration of reconcile passes that did any work.";
    let buckets: Vec<_> = PASS_BOUNDS.into_iter().map(seconds).zip(totals.took).collect();
    let mut histogram = out.0.encode_descriptor(name, help, None, MetricType::Histogram)?;
    let sum = seconds(totals.micros);
    histogram.encode_histogram::<NoLabelSet>(sum, totals.passes, &buckets, None)?;
    for (name, help, n) in [
        ("levelhead_facts", "Observations applied.", totals.facts),
        ("levelhead_transitions", "State transitions decided.", totals.transitions),
        ("levelhead_failures", "Failures observed.", totals.failures),
        ("levelhead_journal_commits", "Journal commits written.", totals.store.commits),
        ("levelhead_journal_rows", "Journal rows changed.", totals.store.rows),
        ("levelhead_journal_syncs", "Journal syncs to disk.", totals.store.syncs),
    ] {
        out.counter(name, help, n)?;
    }
    let effects = totals.effects.iter().map(|(action, n)| (*action, *n));
    out.counters("levelhead_effects", "Effects sent to providers.", "action", effects)
}

fn cost(out: &mut Encoder<'_>, cost: &CostView) -> fmt::Result {
    if cost.has_prices() {
        let help = "Hourly price of all leases that are not confirmed gone.";
        out.gauge("levelhead_cost_dollars_per_hour", help, &f64::from(cost.per_hour))?;
        let help = "Spend since the run began or was last reset.";
        out.gauge("levelhead_cost_spent_dollars", help, &f64::from(cost.spent))?;
        let help = "Rented leases whose price is not known.";
        out.gauge("levelhead_cost_unpriced_leases", help, &cost.unpriced)?;
    }
    let limits = [("max_per_hour", cost.max_per_hour), ("max_total", cost.max_total)];
    let limits = limits.into_iter().filter_map(|(key, limit)| Some((key, f64::from(limit?))));
    out.gauges("levelhead_budget_dollars", "Limits of the budget.", "limit", limits)?;
    let expired = cost.groups.iter().filter(|group| group.expired.is_some()).count();
    let help = "Groups that reached their ttl or max_total, and were not cleared.";
    out.gauge("levelhead_groups_expired", help, &(expired as u64))?;
    let Some(at) = cost.next_expiry() else { return Ok(()) };
    let help = "Unix time at which the next ttl or max_total destroys nodes.";
    let at = Duration::from_millis(at.as_millis()).as_secs_f64();
    out.gauge("levelhead_next_expiry_time_seconds", help, &at)
}

fn api(out: &mut Encoder<'_>, api: &ApiCounters) -> fmt::Result {
    let codes = [("2xx", &api.success), ("4xx", &api.client_error), ("5xx", &api.server_error)];
    let codes = codes.map(|(code, n)| (code, n.get()));
    out.counters("levelhead_api_requests", "API responses by status class.", "code", codes)?;
    out.gauge("levelhead_api_connections", "Open API connections.", &api.connections.get())?;
    let help = "Connections rejected at the connection limit.";
    out.counter("levelhead_api_turned_away", help, api.rejected.get())?;
    out.gauge("levelhead_api_watchers", "Open watch streams.", &api.watchers.get())?;
    out.counter("levelhead_api_gaps", "Gaps reported to watch clients.", api.gaps.get())
}

/// Encodes one metric family per call. The library appends `_total` to counter names.
pub(super) struct Encoder<'a>(pub(super) DescriptorEncoder<'a>);

impl Encoder<'_> {
    pub(super) fn gauge(
        &mut self,
        name: &str,
        help: &str,
        value: &impl EncodeGaugeValue,
    ) -> fmt::Result {
        self.0.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(value)
    }

    pub(super) fn gauges<'v>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        samples: impl IntoIterator<Item = (&'v str, impl EncodeGaugeValue)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (value, n) in samples {
            family.encode_family(&[(label, value)])?.encode_gauge(&n)?;
        }
        Ok(())
    }

    pub(super) fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        metric.encode_counter::<NoLabelSet, _, u64>(&value, None)
    }

    fn counters<'v>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        samples: impl IntoIterator<Item = (&'v str, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (value, n) in samples {
            let labels = [(label, value)];
            family.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&n, None)?;
        }
        Ok(())
    }
}
