//! How a new driver continues the operations that it finds open. The lane of each checkpoint decides.
//!
//! | Lane | Before the next change |
//! |---|---|
//! | `resume`, `complete` | Nothing |
//! | `reobserve` | The slot waits until it has been inspected. |
//! | `safe-hold` | The whole group waits until the slot has been inspected. |
//!
//! Nothing here is journaled. A driver that dies before the inspection leaves the checkpoints as they
//! were, and the next one derives the same.

use alloc::{collections::BTreeMap, sync::Arc};

use crate::{
    checkpoint::RecoveryLane,
    effect::Inspection,
    id::{AttemptId, GroupId, LogicalNodeId, OperationId},
    limits::EFFECT_TRIES_MAX,
    observed::{ClusterState, NodeRecord, NodeStage},
};

/// The attempts to inspect, each with the number of inspections that gave no answer.
type Awaited = BTreeMap<(LogicalNodeId, AttemptId), u32>;

/// The inspections that one resumed operation waits for.
#[derive(Clone, Debug)]
pub(crate) struct Resumption {
    operation: OperationId,
    safe_hold: Awaited,
    reobserve: Awaited,
}

/// An inspection that keeps a resumed operation from going on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsettled {
    /// The operation.
    pub operation: OperationId,
    /// The slot to inspect.
    pub slot: LogicalNodeId,
    /// True once several inspections have given no answer. They continue, but a person is asked.
    pub needs_person: bool,
}

#[doc(hidden)]
impl ClusterState {
    /// Makes `operation` continue at `slot` as `lane` requires. Call it after `Fact::Resumed`.
    pub fn resume_in_lane(
        &mut self,
        operation: OperationId,
        slot: &LogicalNodeId,
        lane: RecoveryLane,
    ) {
        let Some(record) = self.record(slot).cloned() else { return };
        for attempt in record.attempts().filter(|attempt| can_be_inspected(attempt)) {
            let holds_group = match lane {
                RecoveryLane::Resume | RecoveryLane::Complete => return,
                // An effect of unknown outcome already keeps its slot waiting for an inspection.
                RecoveryLane::Reobserve if attempt.is_open() => continue,
                RecoveryLane::Reobserve => false,
                RecoveryLane::SafeHold => true,
            };

            let all = Arc::make_mut(&mut self.resumptions);
            let resumption = all.entry(slot.group.clone()).or_insert_with(|| Resumption {
                operation,
                safe_hold: Awaited::new(),
                reobserve: Awaited::new(),
            });
            let awaited =
                if holds_group { &mut resumption.safe_hold } else { &mut resumption.reobserve };
            awaited.insert((slot.clone(), attempt.attempt), 0);
        }
    }

    /// True while a resumed operation waits for an inspection.
    #[inline]
    pub fn is_resuming(&self) -> bool {
        !self.resumptions.is_empty()
    }

    /// The attempts that resumed operations wait for. Those with an open step have a timer of their own.
    pub fn awaited_at_resume(&self) -> impl Iterator<Item = &NodeRecord> {
        let all = self.resumptions.values();
        let keys = all.flat_map(|one| one.safe_hold.keys().chain(one.reobserve.keys()));
        keys.filter_map(|key| self.inspectable(key)).filter(|attempt| !attempt.is_open())
    }

    /// The inspection that must come before any change to the slot at `index` of `group`.
    pub fn unsettled(&self, group: &GroupId, index: u32) -> Option<Unsettled> {
        let resumption = self.resumptions.get(group)?;
        let slot = LogicalNodeId::new(group.clone(), index);
        let attempts = || self.record(&slot).into_iter().flat_map(|record| record.attempts());

        let own = attempts().filter(|attempt| can_be_inspected(attempt)).find_map(|attempt| {
            let key = (slot.clone(), attempt.attempt);
            let found = resumption.safe_hold.get_key_value(&key);
            found.or_else(|| resumption.reobserve.get_key_value(&key))
        });
        // A lease that is being destroyed may cost money, so its retries wait for no other slot.
        if own.is_none() && attempts().any(|one| one.deletion.is_some() && one.retry.is_some()) {
            return None;
        }

        let mut others = resumption.safe_hold.iter();
        let ((slot, _), failures) =
            own.or_else(|| others.find(|(key, _)| self.inspectable(key).is_some()))?;
        let needs_person = *failures >= EFFECT_TRIES_MAX;
        Some(Unsettled { operation: resumption.operation, slot: slot.clone(), needs_person })
    }

    /// Stops waiting for the operations that `waits` rejects, and for attempts that are gone or out of reach.
    pub fn retain_resumptions(&mut self, waits: impl Fn(&GroupId, OperationId) -> bool) {
        if !self.is_resuming() {
            return;
        }

        let mut all = Arc::unwrap_or_clone(core::mem::take(&mut self.resumptions));
        all.retain(|group, one| {
            one.safe_hold.retain(|key, _| self.inspectable(key).is_some());
            one.reobserve.retain(|key, _| self.inspectable(key).is_some());
            waits(group, one.operation) && !(one.safe_hold.is_empty() && one.reobserve.is_empty())
        });
        self.resumptions = Arc::new(all);
    }

    /// Counts an inspection that was just folded.
    pub(crate) fn settle_resumption(&mut self, key: &(LogicalNodeId, AttemptId), answer: Answer) {
        if !self.resumptions.contains_key(&key.0.group) {
            return;
        }
        let record = self.inspectable(key);
        let is_open = record.is_some_and(NodeRecord::is_open);
        let is_deleted = record.is_some_and(|record| record.deletion.is_some());

        let Some(one) = Arc::make_mut(&mut self.resumptions).get_mut(&key.0.group) else { return };
        for awaited in [&mut one.safe_hold, &mut one.reobserve] {
            let Some(failures) = awaited.get_mut(key) else { continue };
            let is_settled = match answer {
                Answer::Given => !is_open,
                Answer::NotYet => false,
                Answer::Missing => {
                    *failures = failures.saturating_add(1);
                    // Stopping and destroying are idempotent, and waiting would leak money.
                    is_deleted && *failures >= EFFECT_TRIES_MAX
                }
            };
            if is_settled {
                awaited.remove(key);
            }
        }
    }

    fn inspectable(&self, (slot, attempt): &(LogicalNodeId, AttemptId)) -> Option<&NodeRecord> {
        self.record(slot)?.of_attempt(*attempt).filter(|record| can_be_inspected(record))
    }
}

/// False for an attempt that is known to be gone. The rules for outages decide about one on an
/// unreachable host, which must not stop the nodes on other hosts.
fn can_be_inspected(attempt: &NodeRecord) -> bool {
    !matches!(attempt.stage, NodeStage::Destroyed { .. }) && attempt.outage().is_none()
}

/// Whether an inspection has shown the state of its attempt.
#[derive(Clone, Copy)]
pub(crate) enum Answer {
    Given,
    /// The provider answers once its visibility delay is over.
    NotYet,
    Missing,
}

impl Answer {
    pub(crate) fn of(inspection: &Inspection) -> Self {
        // tidy: reads a constant of the released provider interface
        match inspection {
            Inspection::Present { .. } | Inspection::Absent => Self::Given,
            Inspection::Unknown { why } if why.as_str() == Inspection::NOT_VISIBLE_YET => {
                Self::NotYet
            }
            Inspection::Unknown { .. } => Self::Missing,
        }
    }
}
