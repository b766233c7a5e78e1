//! The metrics that every driver of a run in etcd has, leader or standby.

use std::fmt;

use checkpoint::etcd::{Cluster, Drivers, Space};
use driver_mailbox::drivers::read_etcd;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, prometheus_text},
    registry::Registry,
};

use super::run::Encoder;

/// The metrics of a driver's role and of etcd. A run elsewhere has none.
pub(crate) async fn render(cluster: Option<&Cluster>, leads: bool) -> String {
    let mut text = String::new();
    let Some(cluster) = cluster else { return text };
    let (run, space) = tokio::join!(
        read_etcd(cluster, |it| Ok((it.drivers()?, it.failovers()?))),
        read_etcd(cluster, Cluster::space)
    );
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Scrape { leads, run: run.ok(), space: space.ok() }));
    prometheus_text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    text
}

#[derive(Debug)]
struct Scrape {
    leads: bool,
    /// The drivers, and the number of failovers.
    run: Option<(Drivers, u64)>,
    space: Option<Space>,
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let out = &mut Encoder(encoder);
        let roles = [("leader", u64::from(self.leads)), ("standby", u64::from(!self.leads))];
        out.gauges("levelhead_role", "1 for the role of this driver.", "role", roles)?;
        out.gauge("levelhead_etcd_up", "1 if etcd responds.", &u64::from(self.run.is_some()))?;
        if let Some((drivers, failovers)) = &self.run {
            let standbys = u64::try_from(drivers.standbys.len()).unwrap_or(u64::MAX);
            let counts = [("leader", u64::from(drivers.leader.is_some())), ("standby", standbys)];
            out.gauges("levelhead_drivers", "Drivers of the run by role.", "role", counts)?;
            out.counter("levelhead_failovers", "Times that a standby took over.", *failovers)?;
        }
        let Some(space) = &self.space else { return Ok(()) };
        out.gauge("levelhead_etcd_size_bytes", "Size of etcd's database.", &space.used)?;
        let help = "Size at which etcd stops accepting writes.";
        out.gauge("levelhead_etcd_quota_bytes", help, &space.quota)
    }
}
