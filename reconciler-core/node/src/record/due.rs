//! Computes when a record must next be decided even if no event arrives.

use crate::{
    record::{node::NodeRecord, stage::NodeStage},
    time::{Millis, Timestamp},
};

/// The record's earliest timer after `now`.
///
/// Every time that a rule compares with `now` must be listed here. An extra one only costs a pass.
pub fn next_due(record: &NodeRecord, now: Timestamp) -> Option<Timestamp> {
    let mut due = Earliest { now, first: None };
    own_times(record, &mut due);
    if let Some(second) = &record.second {
        own_times(&second.record, &mut due);
        due.or(second.look_at);
    }
    due.first
}

/// Accumulates the earliest time after `now`.
struct Earliest {
    now: Timestamp,
    first: Option<Timestamp>,
}

impl Earliest {
    fn or(&mut self, at: impl Into<Option<Timestamp>>) {
        if let Some(at) = at.into()
            && at > self.now
        {
            self.first = Some(self.first.map_or(at, |first| first.min(at)));
        }
    }
}

#[inline]
fn own_times(record: &NodeRecord, due: &mut Earliest) {
    let observation = record.policy.update.observation;
    // Waiting cannot help an unready node; only a probe result can.
    let serves = || !record.is_unready();
    if observation > Millis::ZERO && serves() {
        due.or(record.ready_since().map(|since| since.after(observation)));
    }
    match &record.stage {
        // A deletion does not use the timers of its stage.
        _ if record.deletion.is_some() => {}
        NodeStage::LeaseCreated { probe_at, endpoint: None, .. } => {
            due.or(*probe_at);
            due.or(record.since.after(record.policy.timeouts.endpoint));
        }
        NodeStage::BootstrapRunning { settle_at, .. } => {
            due.or(*settle_at);
            due.or(record.since.after(record.policy.timeouts.bootstrap));
        }
        NodeStage::HandedOff { stable_at, .. } if serves() => due.or(*stable_at),
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { endpoint: Some(_), .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => {}
    }
    due.or(record.pending.as_ref().map(|pending| pending.deadline));
    due.or(record.ambiguity.as_ref().map(|open| open.look_at));
    due.or(record.retry.as_ref().map(|retry| retry.at));
    due.or(record.backoff.not_before);
    due.or(record.inspect_at());
    due.or(record.job().and_then(|job| job.kept_until));
    if record.retries.is_some() {
        due.or(record.retry_at());
    }
}

impl NodeRecord {
    /// Recomputes the derived fields.
    #[doc(hidden)]
    pub fn derive(&mut self, now: Timestamp) {
        self.due = next_due(self, now);
        self.settled = self.is_settled();
    }
}
