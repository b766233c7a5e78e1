//! The history of a simulation, as far as the invariants need it.
//!
//! It is recorded from the world's side only, so that no invariant relies on the driver's own
//! beliefs.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use checkpoint::{
    model::{operation::OperationWrite, record::RecordWrite},
    store::Commit,
};
use reconciler_core::{
    desired::ClusterShape,
    effect::{CommandKind, Intent},
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, IdempotencyKey, LogicalNodeId, OperationId,
        PassNumber, StepId, Uuid,
    },
    observed::{Backoff, NodeRecord},
};

use super::quiescence::Compared;

/// The time between two listings that together prove an absence, in milliseconds.
const GRACE_MS: u64 = 60_000;

/// An effect as a provider received it.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    /// The index of the driver that sent it.
    pub(crate) process: usize,
    /// When it arrived, in simulated milliseconds.
    pub(crate) at: u64,
    /// When the driver times out.
    pub(crate) deadline: u64,
    pub(crate) kind: CommandKind,
    pub(crate) provider: String,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    /// The target lease, or `None` if the call creates one.
    pub(crate) lease: Option<String>,
    pub(crate) key: IdempotencyKey,
    pub(crate) fence: Fence,
    pub(crate) step: StepId,
    pub(crate) operation: OperationId,
    /// True once the response was sent.
    pub(crate) answered: bool,
}

#[derive(Default)]
pub(crate) struct History {
    /// Every call, in order.
    pub(crate) calls: Vec<Call>,
    /// Attempts for which the driver was given a reason to fail them.
    pub(crate) causes: BTreeSet<Uuid>,
    /// Attempts with an ambiguous outcome, and since when.
    pub(crate) ambiguous_since: BTreeMap<Uuid, u64>,
    /// Attempts that have ever had one.
    pub(crate) doubted: BTreeSet<Uuid>,
    /// The steps that had their operations in the `safe-hold` lane at the last takeover.
    pub(crate) held_steps: Vec<super::lanes::HeldStep>,
    /// How many inspections of each attempt gave no answer.
    pub(crate) unanswered: BTreeMap<Uuid, u32>,
    /// When each attempt was last observed.
    pub(crate) observed_at: BTreeMap<Uuid, u64>,
    /// When each attempt was first missing from a complete listing.
    pub(crate) lacking: BTreeMap<Uuid, u64>,
    /// Attempts that were missing from two complete listings at least `GRACE_MS` apart.
    pub(crate) lacked: BTreeSet<Uuid>,
    /// The unsettled steps of each attempt.
    pub(crate) open: BTreeMap<Uuid, BTreeSet<StepId>>,
    /// The size limit of the group when each step was journaled.
    pub(crate) bounds: BTreeMap<StepId, u32>,
    /// The steps whose group allowed a surge when they were journaled.
    pub(crate) surging: BTreeSet<StepId>,
    /// The last backoff of each slot, until its failures are forgiven.
    pub(crate) backoffs: BTreeMap<LogicalNodeId, Backoff>,
    /// Every intent, in order.
    pub(crate) intents: Vec<Intent>,
    /// The highest attempt number of each slot for which a lease was requested.
    pub(crate) ordinals: BTreeMap<LogicalNodeId, AttemptOrdinal>,
    /// Attempts whose lease was destroyed.
    pub(crate) destroyed: BTreeSet<Uuid>,
    /// Every attempt that a slot's current record has had.
    attempts: BTreeMap<LogicalNodeId, BTreeSet<Uuid>>,
    /// Attempts of records that were removed.
    pub(crate) retired: BTreeSet<Uuid>,
    /// The newest generation that was acknowledged to an operator.
    pub(crate) promised: Generation,
    /// The highest pass, operation and step numbers in the journal.
    pub(crate) newest: (PassNumber, OperationId, StepId),
    /// An instant, and the number of event loop steps taken in it.
    pub(crate) steps: (u64, u32),
    /// True once the wall clock has jumped, which makes ages unreliable.
    pub(crate) jumped: bool,
    /// How often the clock was read since the last step ended.
    pub(crate) clock_reads: u32,
    pub(crate) compared: RefCell<Compared>,
    pub(crate) answers: super::deploys::proof::Answers,
}

impl History {
    /// Records one step of the event loop.
    pub(crate) fn stepped(&mut self, now: u64) {
        let (at, n) = self.steps;
        self.clock_reads = 0;
        self.steps = if at == now { (at, n + 1) } else { (now, 1) };
    }

    /// Returns a driver's calls that are in flight.
    pub(crate) fn in_flight(&self, process: usize) -> impl Iterator<Item = &Call> {
        self.calls
            .iter()
            .rev()
            .take(256)
            .filter(move |call| call.process == process && !call.answered)
    }

    /// Records that an effect reached a provider.
    pub(crate) fn entered(&mut self, call: &Call) {
        if call.kind == CommandKind::CreateLease {
            let highest = self.ordinals.entry(call.slot.clone()).or_default();
            *highest = (*highest).max(call.attempt.ordinal);
        }
    }

    /// Records that an effect was applied.
    pub(crate) fn applied(&mut self, call: &Call) {
        if call.kind == CommandKind::DestroyLease {
            self.destroyed.insert(call.attempt.uuid);
        }
    }

    /// Records that an attempt's outcome is ambiguous from `since` on.
    pub(crate) fn doubt(&mut self, attempt: Uuid, since: u64) {
        self.ambiguous_since.insert(attempt, since);
        self.doubted.insert(attempt);
        self.causes.insert(attempt);
    }

    /// Records a takeover, which makes the outcome of every open step ambiguous.
    pub(crate) fn taken(&mut self, now: u64) {
        let open = self.open.iter().filter(|(_, steps)| !steps.is_empty());
        for attempt in open.map(|(attempt, _)| *attempt).collect::<Vec<_>>() {
            self.ambiguous_since.insert(attempt, now);
        }
    }

    /// Records a reliable observation of an attempt.
    pub(crate) fn observed(&mut self, attempt: Uuid, now: u64) {
        self.observed_at.insert(attempt, now);
        self.lacking.remove(&attempt);
        if self.ambiguous_since.get(&attempt).is_some_and(|since| *since <= now) {
            self.ambiguous_since.remove(&attempt);
        }
    }

    /// Records that a complete listing did not contain an attempt.
    pub(crate) fn unlisted(&mut self, attempt: Uuid, now: u64) {
        let since = *self.lacking.entry(attempt).or_insert(now);
        if now - since >= GRACE_MS {
            self.lacked.insert(attempt);
            self.causes.insert(attempt);
        }
    }

    /// Records a commit, and the group size limits that apply to its intents.
    pub(crate) fn wrote(&mut self, commit: &Commit, shape: Option<&ClusterShape>) {
        for write in &commit.records {
            match write {
                RecordWrite::Put(record) => {
                    self.note_backoff(record);
                    let had = self.attempts.entry(record.slot.clone()).or_default();
                    had.extend(record.attempts().map(|one| one.attempt.uuid));
                }
                RecordWrite::Remove(slot) => {
                    // The slot's next record numbers its attempts from the start, with new UUIDs.
                    self.ordinals.remove(slot);
                    self.backoffs.remove(slot);
                    self.retired.extend(self.attempts.remove(slot).into_iter().flatten());
                }
            }
        }
        for intent in &commit.intents {
            self.open.entry(intent.attempt.uuid).or_default().insert(intent.step);
            self.newest.2 = self.newest.2.max(intent.step);
            let group = shape.and_then(|shape| shape.group(&intent.slot.group));
            let most = group.map_or(0, |g| g.count + g.policy.update.surge(g.count));
            self.bounds.insert(intent.step, most);
            if group.is_some_and(|g| most > g.count) {
                self.surging.insert(intent.step);
            }
            self.intents.push(intent.clone());
        }
        for step in commit.steps.iter().filter(|step| step.finished_at.is_some()) {
            for open in self.open.values_mut() {
                open.remove(&step.step);
            }
        }
        if let Some(pass) = &commit.pass {
            self.newest.0 = self.newest.0.max(pass.pass);
        }
        for write in &commit.operations {
            if let OperationWrite::Open { id, .. } = write {
                self.newest.1 = self.newest.1.max(*id);
            }
        }
    }

    /// A new attempt no longer has the end of the backoff in its record, so that is kept here.
    fn note_backoff(&mut self, record: &NodeRecord) {
        let NodeRecord { slot, backoff, .. } = record;
        if backoff.not_before.is_some() && backoff.failures > 0 {
            self.backoffs.insert(slot.clone(), backoff.clone());
        } else if self.backoffs.get(slot).is_some_and(|last| last.failures != backoff.failures) {
            self.backoffs.remove(slot);
        }
    }

    /// Returns the two newest settled intents, stamped with `fence`.
    pub(crate) fn replayable(&self, fence: Fence) -> Vec<Intent> {
        let settled = |intent: &&Intent| {
            let open = self.open.get(&intent.attempt.uuid);
            open.is_none_or(|open| !open.contains(&intent.step))
        };
        let last = self.intents.iter().rev().filter(settled).take(2);
        last.map(|intent| Intent { fence, ..intent.clone() }).collect()
    }
}
