//! Decides when the GPUs of a job have been idle for its `idle_limit`.
//!
//! Only the time between two idle readings counts. A driver that was away or got no readings does not know
//! what the GPUs did, so a new one starts from zero.

use alloc::collections::BTreeMap;

use super::JobChange;
use crate::{
    id::{SessionId, Uuid},
    observed::NodeRecord,
    time::{Millis, Timestamp},
};

/// A GPU that only drives a screen shows up to this use.
const IDLE_PERCENT_MAX: u32 = 1;
const READINGS_PER_LIMIT: u64 = 30;
const PERIOD_MIN: Millis = Millis::from_secs(1);
const PERIOD_MAX: Millis = Millis::from_secs(30);
/// The most that a slow reading adds to the period.
const READING_MAX: Millis = Millis::from_secs(10);

/// The time between two readings of `record`. `None` unless it runs with an `idle_limit`.
pub fn reading_period(record: &NodeRecord) -> Option<Millis> {
    let limit = record.job()?.terms.idle_limit?;
    let runs = record.is_live() && record.stage.has_workload() && !record.is_completed();
    let period = Millis::new(limit.get() / READINGS_PER_LIMIT).clamp(PERIOD_MIN, PERIOD_MAX);
    (runs && !record.is_machine_stopped()).then_some(period)
}

/// The workloads whose last reading was idle, by attempt.
#[derive(Debug, Default)]
pub struct IdleWatch(BTreeMap<Uuid, Idle>);

#[derive(Debug)]
struct Idle {
    next_session: SessionId,
    time: Millis,
    read_at: Timestamp,
}

impl IdleWatch {
    /// Takes the use of the GPUs of `record`, or `None` if that could not be read.
    pub fn read(
        &mut self,
        record: &NodeRecord,
        percent: Option<u32>,
        now: Timestamp,
    ) -> Option<JobChange> {
        let period = reading_period(record)?;
        let limit = record.job()?.terms.idle_limit?;
        let percent = percent?;
        let last = self.0.remove(&record.attempt.uuid);
        if percent > IDLE_PERCENT_MAX {
            return None;
        }
        let time = last.filter(|last| last.next_session == record.next_session).map_or(0, |last| {
            let gap =
                now.since(last.read_at).get().min(period.get().saturating_add(READING_MAX.get()));
            last.time.get().saturating_add(gap)
        });
        let idle =
            Idle { next_session: record.next_session, time: Millis::new(time), read_at: now };
        self.0.insert(record.attempt.uuid, idle);
        (time >= limit.get() && !record.is_open()).then_some(JobChange::Idle(limit))
    }

    /// Forgets the attempts that do not run any more.
    pub fn retain(&mut self, runs: impl Fn(Uuid) -> bool) {
        self.0.retain(|attempt, _| runs(*attempt));
    }
}
