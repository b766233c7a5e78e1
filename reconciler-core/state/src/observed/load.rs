//! The recent load of the groups with `autoscale`.
//!
//! It is not journaled, so a new driver watches for a whole `down_after` before it removes a node.
#![allow(missing_docs, reason = "internal")]

use alloc::{sync::Arc, vec::Vec};

use super::ClusterState;
use crate::{
    desired::{Autoscale, ClusterShape},
    id::GroupId,
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A reading that is older than this counts as missing.
const READING_LIFE: Millis = Millis::from_secs(30);

/// The load of a whole group at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadReading {
    /// The sum of the sources that answered.
    pub load: u64,
    /// The reason that a source did not. The true load may then be any higher number.
    pub gap: Option<Redacted>,
}

impl LoadReading {
    pub const fn of(load: u64) -> Self {
        Self { load, gap: None }
    }

    pub fn missing(why: &str) -> Self {
        Self { load: 0, gap: Some(Redacted::new(why)) }
    }

    /// The reading of both sources together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self { load: self.load.saturating_add(other.load), gap: self.gap.or(other.gap) }
    }
}

/// The readings of one group since its count or its settings last changed.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Gauge {
    pub last: LoadReading,
    pub read_at: Timestamp,
    basis: (u32, Autoscale),
    began: Timestamp,
    /// The start of the unbroken series of readings that may justify fewer nodes.
    watched_since: Option<Timestamp>,
    /// For each number of nodes that was needed within `down_after` and not exceeded since, the last
    /// such time and its load. The highest comes first.
    peaks: Vec<(Timestamp, u64)>,
}

impl Gauge {
    /// True if it has a recent reading, which was taken under this count and these settings.
    pub fn is_current(&self, count: u32, settings: &Autoscale, now: Timestamp) -> bool {
        (self.basis.0, &self.basis.1) == (count, settings)
            && (self.read_at..=self.read_at.after(READING_LIFE)).contains(&now)
    }

    /// The load that needed the most nodes within `down_after`, if all of that time was watched.
    pub fn peak(&self) -> Option<u64> {
        self.watched_since.filter(|since| self.read_at.since(*since) >= self.basis.1.down_after)?;
        self.peaks.first().map(|(_, load)| *load)
    }
}

#[doc(hidden)]
impl ClusterState {
    /// Adds a reading of the group `name`, and returns the previous one if that still counted.
    pub fn fold_load(
        &mut self,
        desired: &ClusterShape,
        name: &GroupId,
        reading: LoadReading,
        now: Timestamp,
    ) -> Option<LoadReading> {
        let is_starting = self.awaits_first_node(name);
        let gauges = Arc::make_mut(&mut self.gauges);
        gauges.retain(|known, _| desired.autoscale_in_force(known).is_some());
        let (group, settings) = desired.group(name).zip(desired.autoscale_in_force(name))?;
        let old = gauges.remove(name).filter(|old| old.is_current(group.count, settings, now));
        let previous = old.as_ref().map(|old| old.last.clone());
        let (began, since, mut peaks) =
            old.map_or((now, None, Vec::new()), |old| (old.began, old.watched_since, old.peaks));
        let needed = settings.nodes_for(reading.load);
        peaks.retain(|(at, load)| {
            now.since(*at) <= settings.down_after && settings.nodes_for(*load) > needed
        });
        peaks.push((now, reading.load));
        // A machine that boots for longer than `down_after` would otherwise never get to serve.
        let is_booting = is_starting && now.since(began) < group.policy.update.progress_deadline;
        let watched_since = since.or(Some(now)).filter(|_| reading.gap.is_none() && !is_booting);
        let basis = (group.count, settings.clone());
        gauges.insert(
            name.clone(),
            Gauge { last: reading, read_at: now, basis, began, watched_since, peaks },
        );
        previous
    }

    /// True if no node of `group` is ready, and none has failed.
    #[doc(hidden)]
    pub fn awaits_first_node(&self, group: &GroupId) -> bool {
        self.group(group)
            .is_none_or(|seen| seen.ready() == 0 && seen.failing() == 0 && seen.held() == 0)
    }

    /// How long a request may wait for the first node, if `group` starts that on demand and has
    /// none yet.
    pub fn wake_time(&self, desired: &ClusterShape, group: &GroupId) -> Option<Millis> {
        desired.autoscale_in_force(group).filter(|settings| settings.min == 0)?;
        let wanted = desired.group(group)?;
        (wanted.count == 0 || self.awaits_first_node(group))
            .then_some(wanted.policy.update.progress_deadline)
    }
}
