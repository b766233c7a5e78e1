//! Schedules probes. Each runs at its own interval, and never twice at once.
//!
//! The schedule is not stored. Verdicts are part of the node's record, and a new driver probes
//! every node.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use reconciler_core::{
    desired::{Probe, ProbeKind},
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::{NodeRecord, ProbeAnswer, ProbeVerdict, ProviderMetadata},
    time::{Millis, Timestamp},
};
use tokio::time::Instant;

use super::run::{follows_backend, is_pod};

/// One probe of one workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProbeTarget {
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) kind: ProbeKind,
}

/// The schedule of one probe.
struct Entry {
    session: SessionId,
    probe: Arc<Probe>,
    interval: Millis,
    at: Instant,
    running: bool,
    /// True if the driver was paused while the probe ran, so that a failure may be a false timeout.
    interrupted: bool,
    /// True if the reconciler waits for the next result.
    awaited: bool,
    /// The first of the failures since the last pass.
    failing_since: Option<Timestamp>,
}

type Entries = BTreeMap<(AttemptId, ProbeKind), Entry>;

#[derive(Default)]
pub(super) struct ProbeSchedule {
    /// Only slots that have probes are present.
    entries: BTreeMap<LogicalNodeId, Entries>,
    /// The probes that are not running, ordered by due time.
    due: BTreeSet<(Instant, ProbeTarget)>,
    /// The probes whose result is needed before the run counts as converged, and since when.
    unconfirmed: BTreeMap<ProbeTarget, Timestamp>,
}

impl ProbeSchedule {
    /// When the next probe is due.
    pub(super) fn next_at(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Updates the probes of `slot` to match `record`, which is `None` if the slot is gone.
    pub(super) fn note(
        &mut self,
        slot: &LogicalNodeId,
        record: Option<&NodeRecord>,
        now: Timestamp,
    ) {
        let attempts = || record.into_iter().flat_map(NodeRecord::attempts);
        // The common case: the slot has no probes and had none.
        let none = attempts().all(|one| one.policy.probes.is_empty());
        if none && !self.entries.contains_key(slot) {
            return;
        }
        let mut known = self.entries.remove(slot).unwrap_or_default();
        let mut entries = Entries::new();
        for one in attempts() {
            let Some(session) = one.stage.session() else { continue };
            for (kind, probe, first) in one.probes() {
                if kind == ProbeKind::Readiness && is_starting_bare_pod(one) {
                    continue;
                }

                let (attempt, slot) = (one.attempt, slot.clone());
                let same = known.remove(&(attempt, kind));
                let same = same.filter(|r| r.session == session && *r.probe == **probe);

                let target = ProbeTarget { slot: slot.clone(), attempt, kind };
                if one.verdict(kind) == ProbeVerdict::Failing {
                    self.unconfirmed.remove(&target);
                } else if same.is_none() && one.needs_confirmation(kind, first, now) {
                    self.unconfirmed.insert(target, now);
                }

                let entry = same.unwrap_or_else(|| {
                    let at = Instant::now() + length(first.since(now));
                    Entry {
                        session,
                        probe: Arc::clone(probe),
                        interval: interval(one, probe),
                        at,
                        running: false,
                        interrupted: false,
                        awaited: false,
                        failing_since: None,
                    }
                });
                // Inserting an entry that is already there changes nothing.
                if !entry.running {
                    self.due.insert((entry.at, ProbeTarget { slot, attempt, kind }));
                }
                entries.insert((attempt, kind), entry);
            }
        }
        for ((attempt, kind), entry) in known {
            let target = ProbeTarget { slot: slot.clone(), attempt, kind };
            self.unconfirmed.remove(&target);
            self.due.remove(&(entry.at, target));
        }
        if !entries.is_empty() {
            self.entries.insert(slot.clone(), entries);
        }
    }

    pub(super) fn unconfirmed(&self) -> impl Iterator<Item = &ProbeTarget> {
        self.unconfirmed.keys()
    }

    pub(super) fn unconfirmed_since(&self, target: &ProbeTarget) -> Option<Timestamp> {
        self.unconfirmed.get(target).copied()
    }

    /// Notes that `probe` has confirmed the stored verdict. An earlier probe's result does not count.
    pub(super) fn confirm(&mut self, target: &ProbeTarget, probe: &Probe) {
        if self.entry(target).is_some_and(|entry| *entry.probe == *probe) {
            self.unconfirmed.remove(target);
        }
    }

    fn entry(&mut self, target: &ProbeTarget) -> Option<&mut Entry> {
        self.entries.get_mut(&target.slot)?.get_mut(&(target.attempt, target.kind))
    }

    /// Takes the probes that are due and marks them as running. Each is due again one interval
    /// later.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<ProbeTarget> {
        let mut taken = Vec::new();
        while self.due.first().is_some_and(|(at, _)| *at <= now) {
            let Some((_, target)) = self.due.pop_first() else { break };
            let Some(entry) = self.entry(&target) else { continue };
            (entry.running, entry.at) = (true, now + length(entry.interval));
            taken.push(target);
        }
        taken
    }

    /// Gives back a probe of [`Self::take_due`] that has not run. It is due again after `delay`.
    pub(super) fn put_off(&mut self, target: &ProbeTarget, delay: Millis) {
        let at = Instant::now() + length(delay);
        let Some(entry) = self.entry(target) else { return };
        (entry.running, entry.at) = (false, at);
        self.due.insert((at, target.clone()));
    }

    /// Records a result, and schedules the next run. Returns false if a failure must be ignored.
    pub(super) fn handle_answer(
        &mut self,
        target: &ProbeTarget,
        session: SessionId,
        probe: &Probe,
    ) -> bool {
        let Some(entry) = self.entry(target) else { return true };
        let trusted = !std::mem::take(&mut entry.interrupted);
        if entry.session == session && *entry.probe == *probe && entry.running {
            entry.running = false;
            let at = entry.at;
            self.due.insert((at, target.clone()));
        }
        trusted
    }

    /// Notes a result. For a failure, returns the time since the probe began to fail.
    pub(super) fn failing_for(
        &mut self,
        target: &ProbeTarget,
        answer: &ProbeAnswer,
        now: Timestamp,
    ) -> Option<Millis> {
        let entry = self.entry(target)?;
        match answer {
            ProbeAnswer::Failed(_) => {
                return Some(now.since(*entry.failing_since.get_or_insert(now)));
            }
            ProbeAnswer::Passed => entry.failing_since = None,
            ProbeAnswer::Unknown(_) => {}
        }
        None
    }

    /// Runs a probe again after `delay`, unless it is running or due sooner.
    pub(super) fn hasten(&mut self, target: &ProbeTarget, delay: Millis) {
        let at = Instant::now() + length(delay);
        let Some(entry) = self.entry(target).filter(|it| !it.running && at < it.at) else { return };
        let before = std::mem::replace(&mut entry.at, at);
        self.due.remove(&(before, target.clone()));
        self.due.insert((at, target.clone()));
    }

    /// Notes that the next result of a probe is awaited, and makes it due unless it is running.
    pub(super) fn await_result(&mut self, target: &ProbeTarget) {
        if let Some(entry) = self.entry(target) {
            entry.awaited = true;
        }
        self.hasten(target, Millis::ZERO);
    }

    /// True once after [`Self::await_result`].
    pub(super) fn take_awaited(&mut self, target: &ProbeTarget) -> bool {
        self.entry(target).is_some_and(|entry| std::mem::take(&mut entry.awaited))
    }

    /// Marks the probes in progress as interrupted by a pause of the driver.
    pub(super) fn mark_interrupted(&mut self) {
        for entry in self.entries.values_mut().flat_map(BTreeMap::values_mut) {
            entry.interrupted = entry.running;
        }
    }
}

/// The readiness probe of such a Pod opens it to traffic, so it must wait for `post_start`.
fn is_starting_bare_pod(record: &NodeRecord) -> bool {
    let workload = record.stage.workload();
    let heals = workload.and_then(|workload| workload.get(ProviderMetadata::SELF_HEALING));
    !record.stage.is_ready() && is_pod(record) && heals.is_none()
}

fn interval(record: &NodeRecord, probe: &Probe) -> Millis {
    if follows_backend(record, probe) { Probe::engine_health().interval } else { probe.interval }
}

fn length(length: Millis) -> Duration {
    Duration::from_millis(length.get())
}
