//! The metrics of the ingress. Each host counts by itself, so that a restart resets only its series.

use std::{fmt, time::Duration};

use checkpoint::local::paths::StatePaths;
use executor_proxy::gateway_status::{GatewayStatus, LATENCY_BOUNDS};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, NoLabelSet, prometheus_text},
    metrics::MetricType,
    registry::Registry,
};

use super::run::Encoder;

/// A run without domains has none.
pub(crate) fn render(paths: &StatePaths) -> String {
    let (status, mut text) = (GatewayStatus::read(&paths.services()), String::new());
    if !status.domains.is_empty() {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(Scrape(status)));
        prometheus_text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    }
    text
}

#[derive(Debug)]
struct Scrape(GatewayStatus);

impl Collector for Scrape {
    fn encode(&self, mut out: DescriptorEncoder<'_>) -> fmt::Result {
        let all = || {
            self.0.counts.iter().flat_map(|(service, hosts)| {
                hosts
                    .iter()
                    .map(move |(host, it)| ([("service", service.as_str()), ("host", host)], it))
            })
        };
        let help = "HTTP requests by service, host and status class.";
        let mut family =
            out.encode_descriptor("levelhead_http_requests", help, None, MetricType::Counter)?;
        for ([service, host], counts) in all() {
            for (code, count) in ["1xx", "2xx", "3xx", "4xx", "5xx"].into_iter().zip(counts.classes)
            {
                let labels = [service, host, ("code", code)];
                family
                    .encode_family(&labels)?
                    .encode_counter::<NoLabelSet, _, u64>(&count, None)?;
            }
        }
        let (name, help) =
            ("levelhead_http_request_duration_seconds", "Time until an HTTP response began.");
        let mut family = out.encode_descriptor(name, help, None, MetricType::Histogram)?;
        for (labels, counts) in all() {
            let total: u64 = counts.classes.iter().sum();
            let slower = (f64::MAX, total.saturating_sub(counts.latencies.iter().sum()));
            let bounds =
                LATENCY_BOUNDS.into_iter().map(|ms| Duration::from_millis(ms).as_secs_f64());
            let buckets: Vec<_> = bounds.zip(counts.latencies).chain([slower]).collect();
            let sum = Duration::from_micros(counts.micros).as_secs_f64();
            family
                .encode_family(&labels)?
                .encode_histogram::<NoLabelSet>(sum, total, &buckets, None)?;
        }
        let domains = self.0.domains.iter();
        let ends = domains
            .filter_map(|(name, it)| Some((name.as_str(), it.valid_until?.as_millis() / 1_000)));
        let help = "Unix time at which the certificate of a domain ends.";
        Encoder(out).gauges("levelhead_certificate_expiry_time_seconds", help, "domain", ends)
    }
}
