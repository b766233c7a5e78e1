//! When a record next needs a look by itself, without any event.

use super::{record::NodeRecord, stage::NodeStage};
use crate::time::{Millis, Timestamp};

/// The earliest time after `now` at which something about this record falls due.
///
/// Every time that a decision compares with stands here; one too many only costs a look.
pub fn next_due(record: &NodeRecord, now: Timestamp) -> Option<Timestamp> {
    let own = own_due(record, now);
    let Some(second) = &record.second else { return own };
    earliest([own, own_due(&second.record, now), second.look_at], now)
}

fn earliest<const N: usize>(times: [Option<Timestamp>; N], now: Timestamp) -> Option<Timestamp> {
    let mut first = None;
    for at in times {
        if let Some(at) = at.filter(|at| *at > now && first.is_none_or(|first| *at < first)) {
            first = Some(at);
        }
    }
    first
}

fn own_due(record: &NodeRecord, now: Timestamp) -> Option<Timestamp> {
    let observation = record.policy.update.observation;
    // What does not serve proves nothing by waiting: an answer of its probe is what changes that.
    let serves = || !record.is_unready();
    let observed = if observation > Millis::ZERO && serves() { record.ready_since() } else { None };
    let [next, timeout] = match &record.stage {
        // A cleanup compares with none of its stage's times.
        _ if record.deletion.is_some() => [None, None],
        NodeStage::LeaseCreated { probe_at, endpoint: None, .. } => {
            [*probe_at, Some(record.since.after(record.policy.timeouts.endpoint))]
        }
        NodeStage::BootstrapRunning { settle_at, .. } => {
            [Some(*settle_at), Some(record.since.after(record.policy.timeouts.bootstrap))]
        }
        NodeStage::HandedOff { stable_at, .. } if serves() => [Some(*stable_at), None],
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { endpoint: Some(_), .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => [None, None],
    };
    let times = [
        next,
        timeout,
        record.pending.as_ref().map(|p| p.deadline),
        record.ambiguity.as_ref().map(|a| a.look_at),
        record.retry.as_ref().map(|r| r.at),
        record.backoff.not_before,
        observed.map(|since| since.after(observation)),
    ];
    earliest(times, now)
}

impl NodeRecord {
    /// Brings up to date what follows from the rest of the record.
    pub(crate) fn derive(&mut self, now: Timestamp) {
        self.due = next_due(self, now);
        self.settled = self.is_settled();
    }
}
