//! Shares an in-memory store between its leaders and readers.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use reconciler_model::{
    cost::Ledger,
    durable::Durable,
    id::{OperationId, PlanHash},
    redact::Redacted,
    resource::ResourceRecord,
};

use super::store::MemoryStore;
use crate::{
    model::{
        event::{EventDetails, EventRow, PassRow},
        operation::{OpenOperation, OperationRow, OperationStatus, Outcome},
        operation_lease::LeaseRow,
        owner::{OwnerClaim, OwnerRecord},
        ownership::Owned,
        record::ShapeRow,
        recovered::Recovered,
        step::StepRow,
        unreadable::Unreadable,
    },
    store::{
        Backend, BackendError, BackendErrorKind, Commit, Committed, Leader, OpenError, ReadStore,
        ResourceStore, ResourceWrite, Store, Ticket,
    },
};

/// A [`Backend`] in memory, for tests. Clones share one journal.
#[derive(Clone, Debug, Default)]
pub struct MemoryBackend(Arc<Mutex<Run>>);

#[derive(Debug, Default)]
struct Run {
    store: MemoryStore,
    owner: Option<OwnerRecord>,
    has_leader: bool,
}

impl MemoryBackend {
    fn lock(&self) -> MutexGuard<'_, Run> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backend for MemoryBackend {
    fn lead(&self, claim: &OwnerClaim, wake: Box<dyn Fn() + Send>) -> Result<Leader, BackendError> {
        let mut shared = self.lock();
        if shared.has_leader {
            return Err(BackendError::new(BackendErrorKind::Held, "another driver leads the run"));
        }
        if let Some(owner) = &shared.owner {
            if owner.run != claim.run {
                let message = format!("the journal belongs to run {}", owner.run);
                return Err(BackendError::new(BackendErrorKind::OtherRun, message));
            }
            shared.store = shared.store.restart().0;
        }
        let OwnerClaim { run, name, pid, started, host, machine: _ } = claim.clone();
        let fence = shared.store.fence();
        let previous_owner =
            shared.owner.replace(OwnerRecord { run, name, pid, started, host, fence });
        shared.has_leader = true;
        let recovered = Recovered { previous_owner, ..shared.store.recovered() };
        let (store, backend) = (Writer { backend: self.clone(), wake }, self.clone());
        Ok(Leader::new(Box::new(store), recovered, Arc::new(move || backend.lock().store.fence())))
    }

    fn read(&self) -> Result<Box<dyn ReadStore>, BackendError> {
        if self.lock().owner.is_none() {
            return Err(BackendError::new(BackendErrorKind::Missing, "there is no journal yet"));
        }
        Ok(Box::new(Reader(self.clone())))
    }

    fn has_leader(&self) -> Result<bool, BackendError> {
        Ok(self.lock().has_leader)
    }
}

struct Writer {
    backend: MemoryBackend,
    wake: Box<dyn Fn() + Send>,
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.backend.lock().has_leader = false;
    }
}

impl Store for Writer {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.submit_with(commit, Vec::new())
    }

    fn poll(&mut self) -> Option<Committed> {
        self.backend.lock().store.poll()
    }

    fn is_used(&self, hash: &PlanHash) -> bool {
        self.backend.lock().store.is_used(hash)
    }

    fn resources(&mut self) -> Option<&mut dyn ResourceStore> {
        Some(self)
    }
}

impl ResourceStore for Writer {
    fn recovered_resources(&self) -> Vec<ResourceRecord> {
        self.backend.lock().store.recovered_resources()
    }

    fn recovered_ledger(&self) -> Ledger {
        self.backend.lock().store.recovered_ledger()
    }

    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket {
        let ticket = self.backend.lock().store.submit_with(commit, writes);
        (self.wake)();
        ticket
    }

    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        self.backend.lock().store.take_durable()
    }
}

#[derive(Debug)]
struct Reader(MemoryBackend);

fn newest<'a, T: Clone + 'a>(rows: impl DoubleEndedIterator<Item = &'a T>, limit: u32) -> Vec<T> {
    rows.rev().take(limit as usize).cloned().collect()
}

impl ReadStore for Reader {
    fn recovered_with_resources(&mut self) -> Result<(Recovered, Vec<ResourceRecord>), OpenError> {
        let run = self.0.lock();
        let recovered = Recovered { previous_owner: run.owner.clone(), ..run.store.recovered() };
        Ok((recovered, run.store.recovered_resources()))
    }

    fn recovered(&mut self) -> Result<Recovered, OpenError> {
        Ok(self.recovered_with_resources()?.0)
    }

    fn ledger(&self) -> Result<Ledger, OpenError> {
        Ok(self.0.lock().store.recovered_ledger())
    }

    fn shape(&self) -> Result<Option<ShapeRow>, OpenError> {
        Ok(self.0.lock().store.shape().cloned())
    }

    fn events(&self, after: Option<u64>, limit: u32) -> Result<Vec<EventRow>, OpenError> {
        let (events, limit) = (&self.0.lock().store.state.events, limit as usize);
        let first = after.map_or(events.len().saturating_sub(limit), |after| {
            events.partition_point(|row| row.seq <= after)
        });
        Ok(events.iter().skip(first).take(limit).map(|row| EventRow::clone(row)).collect())
    }

    fn event_details(&self, _after: u64) -> Result<EventDetails, OpenError> {
        Ok(EventDetails::clone(&self.0.lock().store.state.event_details))
    }

    fn passes(&self, limit: u32) -> Result<Vec<PassRow>, OpenError> {
        Ok(newest(self.0.lock().store.state.passes.values(), limit))
    }

    fn operations(&self, limit: u32) -> Result<Vec<OperationRow>, OpenError> {
        Ok(newest(self.0.lock().store.state.operations.values(), limit))
    }

    fn operation(&self, id: OperationId) -> Result<Option<OpenOperation>, OpenError> {
        let store = &self.0.lock().store;
        let steps = store.steps().filter(|step| step.operation == id).cloned().collect();
        Ok(store.state.operations.get(&id).map(|row| OpenOperation { row: row.clone(), steps }))
    }

    fn unreadable(&self, _id: OperationId) -> Result<Vec<Unreadable>, OpenError> {
        Ok(Vec::new())
    }

    fn raw_operation(&self, _id: OperationId) -> Result<Vec<(&'static str, Redacted)>, OpenError> {
        Ok(Vec::new())
    }

    fn steps(&self, limit: u32) -> Result<Vec<StepRow>, OpenError> {
        Ok(newest(self.0.lock().store.state.steps.values().map(AsRef::as_ref), limit))
    }

    fn leases(&self) -> Result<Vec<LeaseRow>, OpenError> {
        Ok(self.0.lock().store.recovered().leases)
    }

    fn ownership(&self) -> Result<Owned, OpenError> {
        Ok(Owned { rows: self.0.lock().store.ownership(), unreadable: Vec::new() })
    }

    fn is_used(&self, hash: &PlanHash) -> Result<bool, OpenError> {
        Ok(self.0.lock().store.is_used(hash))
    }

    fn used_plans(&self) -> Result<Vec<PlanHash>, OpenError> {
        Ok(self.0.lock().store.state.used.keys().copied().collect())
    }

    fn has_succeeded(&self, plan: &PlanHash) -> Result<bool, OpenError> {
        let store = &self.0.lock().store;
        let mut all = store.operations().filter(|row| row.plan == *plan).peekable();
        Ok(all.peek().is_some()
            && all.all(|row| row.status == OperationStatus::Closed(Outcome::Succeeded)))
    }

    fn owner(&self) -> Result<Option<OwnerRecord>, OpenError> {
        Ok(self.0.lock().owner.clone())
    }
}
