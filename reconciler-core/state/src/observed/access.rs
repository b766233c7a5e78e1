//! Access to the state for the crates above this one. Its fields stay private, so that rules
//! cannot write them.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{ClusterState, gpus::GpuProvider, image_checks::ImageChecks, load::Gauge};
use crate::{
    id::{GroupId, ProviderName},
    money::Money,
    time::Timestamp,
};

#[doc(hidden)]
impl ClusterState {
    /// True for the predicted state of a plan. It records no events, and rules skip the waits that
    /// a plan cannot predict.
    #[inline]
    pub fn is_dry_run(&self) -> bool {
        self.quiet
    }

    /// The latest time seen.
    #[inline]
    pub fn latest(&self) -> Timestamp {
        self.latest
    }

    /// When the driver took over the run.
    #[inline]
    pub fn resumed_at(&self) -> Timestamp {
        self.resumed_at
    }

    /// The mounts that each provider gives to new nodes.
    #[inline]
    pub fn mounts(&self) -> &BTreeMap<ProviderName, Vec<String>> {
        &self.mounts
    }

    /// The load of each group with `autoscale`.
    #[inline]
    pub fn gauges(&self) -> &BTreeMap<GroupId, Gauge> {
        &self.gauges
    }

    /// The GPUs of each provider.
    #[inline]
    pub fn gpus(&self) -> &BTreeMap<ProviderName, GpuProvider> {
        &self.gpus
    }

    /// The supply checks in progress.
    #[inline]
    pub fn image_checks(&self) -> &ImageChecks {
        &self.image_checks
    }

    /// Takes the hourly prices and the times for which the ledger has counted a machine that was off.
    pub fn take_refunds(&mut self) -> Vec<(GroupId, Money, core::ops::Range<Timestamp>)> {
        core::mem::take(&mut self.refunds)
    }
}
