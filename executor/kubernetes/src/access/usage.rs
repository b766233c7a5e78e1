//! Reads the CPU and memory of Pods from the metrics API.

use std::{
    collections::HashMap,
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_plugin::{AccessError, NodeRef, UsageSample};
use executor_util::mutex::locked;
use serde::Deserialize;

use crate::{api::objects::Named, context::Cluster, lease::identity::locate, names};

/// The API reports a rate, and callers expect CPU time. This adds the rate up, by the Pod's UID.
#[derive(Default)]
pub(crate) struct Meters(Mutex<HashMap<String, Meter>>);

#[derive(Clone, Copy)]
struct Meter {
    read_at: Instant,
    uptime: Duration,
    cpu_time: Duration,
}

#[derive(Deserialize)]
struct Metrics {
    items: Vec<PodMetrics>,
}

#[derive(Deserialize)]
struct PodMetrics {
    metadata: Named,
    containers: Vec<ContainerMetrics>,
}

#[derive(Deserialize)]
struct ContainerMetrics {
    usage: HashMap<String, String>,
}

impl PodMetrics {
    fn sum(&self, resource: &str) -> f64 {
        self.containers.iter().filter_map(|it| quantity(it.usage.get(resource)?)).sum()
    }
}

pub(crate) async fn read(
    cluster: &Cluster,
    nodes: &[NodeRef],
) -> Result<Vec<Option<UsageSample>>, AccessError> {
    let Some(run) = nodes.first().map(|node| node.request.run) else { return Ok(Vec::new()) };
    let (namespace, selector) = (&cluster.api.target.namespace, cluster.selector(run));
    let path = format!(
        "/apis/metrics.k8s.io/v1beta1/namespaces/{namespace}/pods?labelSelector={selector}"
    );
    let metrics: Metrics = cluster.api.read(&path).await.map_err(|error| {
        if error.has_code(404) {
            return AccessError::failed("the cluster has no metrics API; install metrics-server");
        }
        AccessError::failed(format!("cannot read the metrics API: {error}"))
    })?;
    let by_name: HashMap<_, _> = metrics.items.iter().map(|it| (&it.metadata.name, it)).collect();
    let cache = cluster.pods(run);
    cache.listed().await.map_err(AccessError::failed)?;
    let mut meters = locked(&cluster.meters.0);
    let before = std::mem::take(&mut *meters);
    let sample = |node: &NodeRef| {
        let (_, pod) = locate(&node.lease, node.workload.as_ref())?;
        let (metrics, read_at) = (by_name.get(&pod.name)?, Instant::now());
        let first = || {
            let pod = cache.slot(&pod.labels.slot).borrow().named(&pod.name)?;
            let started =
                pod.container(names::NODE)?.state.running.as_ref()?.started_at.as_ref()?;
            let uptime = jiff::Timestamp::now().duration_since(started.parse().ok()?);
            Some((uptime.try_into().unwrap_or_default(), Duration::ZERO, Duration::ZERO))
        };
        let earlier = before.get(&pod.uid).map(|it| (read_at - it.read_at, it.uptime, it.cpu_time));
        let (elapsed, uptime, cpu_time) = earlier.or_else(first)?;
        let used = Duration::try_from_secs_f64(elapsed.as_secs_f64() * metrics.sum("cpu")).ok()?;
        let meter = Meter { read_at, uptime: uptime + elapsed, cpu_time: cpu_time + used };
        meters.insert(pod.uid, meter);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
        let memory = metrics.sum("memory") as u64;
        Some(UsageSample::new(meter.cpu_time, memory).with_uptime(meter.uptime))
    };
    Ok(nodes.iter().map(sample).collect())
}

/// Reads a Kubernetes quantity, such as `250m` or `20Gi`.
pub(crate) fn quantity(text: &str) -> Option<f64> {
    let number = text.trim_end_matches(char::is_alphabetic);
    let position = |units: &[&str]| {
        (1..).zip(units).find(|(_, it)| Some(**it) == text.get(number.len()..)).map(|it| it.0)
    };
    let decimal =
        || Some(1_000_f64.powi(position(&["n", "u", "m", "", "k", "M", "G", "T", "P"])? - 4));
    let unit = position(&["Ki", "Mi", "Gi", "Ti", "Pi"]).map(|power| 1_024_f64.powi(power));
    Some(number.parse::<f64>().ok()? * unit.or_else(decimal)?)
}
