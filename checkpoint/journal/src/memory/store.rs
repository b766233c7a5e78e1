//! The in-memory store. Each poll completes one commit.
//!
//! It follows the same rules as the journal. A commit is applied to a copy of the state, which
//! replaces the state unless the commit is rejected. Steps and events are shared between the
//! copies.

use std::{collections::VecDeque, sync::Arc};

use reconciler_model::{
    cost::Ledger,
    durable::Durable,
    effect::Intent,
    hold::Hold,
    id::{Fence, GroupId, LogicalNodeId, PlanHash, StepId},
    observed::{NodeRecord, Rollout, Shared},
    ownership::Ownership,
    resource::ResourceRecord,
};

use super::state::State;
use crate::{
    model::{
        event::PassRow, operation::OperationRow, record::ShapeRow, recovered::Recovered,
        step::StepRow,
    },
    store::{
        Commit, Committed, ResourceStore, ResourceWrite, Store, StoreError, Ticket,
        seal::{ResourceIntents, seal},
    },
};

/// A [`Store`] that keeps everything in memory, for tests and the simulator.
#[derive(Debug)]
pub struct MemoryStore {
    queue: VecDeque<(Ticket, Commit, Vec<ResourceWrite>)>,
    intents: ResourceIntents,
    last: Ticket,
    fence: Fence,
    present: Fence,
    failed: Option<StoreError>,
    pub(super) state: State,
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::with(Fence::new(1), State::default())
    }
}

impl MemoryStore {
    /// Creates an empty store with fence 1.
    pub fn new() -> Self {
        Self::default()
    }

    fn with(fence: Fence, state: State) -> Self {
        let (queue, intents, last) = (VecDeque::new(), ResourceIntents::default(), Ticket(0));
        Self { queue, intents, last, fence, present: fence, failed: None, state }
    }

    /// The fence under which this store writes.
    pub const fn fence(&self) -> Fence {
        self.fence
    }

    /// The passes that were written, in order.
    pub fn passes(&self) -> impl Iterator<Item = &PassRow> {
        self.state.passes.values()
    }

    /// Every operation that was written, open and closed.
    pub fn operations(&self) -> impl Iterator<Item = &OperationRow> {
        self.state.operations.values()
    }

    /// Every step that was written.
    pub fn steps(&self) -> impl Iterator<Item = &StepRow> {
        self.state.steps.values().map(AsRef::as_ref)
    }

    /// The stored records, ordered by slot.
    pub fn records(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.state.records.values()
    }

    /// The stored record of one slot.
    pub fn record(&self, slot: &LogicalNodeId) -> Option<&Shared<NodeRecord>> {
        self.state.records.get(slot)
    }

    /// The stored group holds.
    pub fn holds(&self) -> impl Iterator<Item = (&GroupId, &Hold)> {
        self.state.holds.iter()
    }

    /// The stored rollouts.
    pub fn rollouts(&self) -> impl Iterator<Item = (&GroupId, &Rollout)> {
        self.state.rollouts.iter()
    }

    /// The ownership rows, ordered by slot and attempt.
    pub fn ownership(&self) -> Vec<Ownership> {
        self.state.owned()
    }

    /// One stored step.
    pub fn step(&self, step: StepId) -> Option<&StepRow> {
        self.state.steps.get(&step).map(AsRef::as_ref)
    }

    /// The stored shape, if any.
    pub fn shape(&self) -> Option<&ShapeRow> {
        self.state.shape.as_ref()
    }

    /// Makes every later commit fail with `error`, as a full disk would.
    pub fn fail(&mut self, error: StoreError) {
        self.failed = Some(error);
    }

    /// Simulates a takeover by another driver. The next commit fails with [`StoreError::Fenced`].
    pub const fn fence_off(&mut self) {
        self.present = self.present.next();
    }

    /// Simulates a restart. Commits that were not yet polled are lost, and the fence increases by
    /// one.
    pub fn restart(&self) -> (Self, Recovered) {
        let store = Self::with(self.present.next(), self.state.clone());
        let recovered = store.recovered();
        (store, recovered)
    }

    /// The state that a driver would start from.
    pub fn recovered(&self) -> Recovered {
        self.state.recovered(self.fence)
    }

    fn complete(
        &mut self,
        commit: Commit,
        writes: &[ResourceWrite],
    ) -> Result<Vec<Intent>, StoreError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let (mine, present) = (self.fence, self.present);
        if mine != present {
            let error = StoreError::Fenced { mine, present };
            self.failed = Some(error.clone());
            return Err(error);
        }
        let mut next = self.state.clone();
        next.apply(&commit, writes, mine)?;
        for write in writes {
            match write {
                ResourceWrite::Put(record) | ResourceWrite::Begin(record) => {
                    next.resources.insert(record.id.clone(), Arc::clone(record));
                }
                ResourceWrite::Remove(id) => drop(next.resources.remove(id)),
                ResourceWrite::Ledger(ledger) => next.ledger = Arc::clone(ledger),
                ResourceWrite::EventData(_) | ResourceWrite::Documents(_) => {}
            }
        }
        self.state = next;
        Ok(commit.intents)
    }
}

impl Store for MemoryStore {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.submit_with(commit, Vec::new())
    }

    fn is_used(&self, hash: &PlanHash) -> bool {
        self.state.used.contains_key(hash)
    }

    fn poll(&mut self) -> Option<Committed> {
        let (ticket, commit, writes) = self.queue.pop_front()?;
        let committed = Committed { ticket, result: self.complete(commit, &writes).map(seal) };
        self.intents.settle(&committed);
        Some(committed)
    }

    fn resources(&mut self) -> Option<&mut dyn ResourceStore> {
        Some(self)
    }
}

impl ResourceStore for MemoryStore {
    fn recovered_resources(&self) -> Vec<ResourceRecord> {
        self.state.resources.values().map(|record| ResourceRecord::clone(record)).collect()
    }

    fn recovered_ledger(&self) -> Ledger {
        Ledger::clone(&self.state.ledger)
    }

    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket {
        self.last = Ticket(self.last.0.saturating_add(1));
        self.intents.submit(self.last, &writes);
        self.queue.push_back((self.last, commit, writes));
        self.last
    }

    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        self.intents.take()
    }
}
