//! The journal in a state directory, behind the store traits.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use checkpoint_journal::{
    model::{
        event::{EventDetails, EventRow, PassRow},
        operation::{OpenOperation, OperationRow},
        operation_lease::LeaseRow,
        owner::{OwnerClaim, OwnerRecord},
        ownership::Owned,
        record::ShapeRow,
        recovered::Recovered,
        step::StepRow,
        unreadable::Unreadable,
    },
    store::{Backend, BackendError, FencedStore, Leader, OpenError, ReadStore},
};
use reconciler_model::{
    cost::Ledger,
    id::{Fence, OperationId, PlanHash},
    redact::Redacted,
    resource::ResourceRecord,
};

use super::{
    journal::Journal,
    reader::{Reader, is_locked},
};

/// Opens the journal in the state directory `dir` for reading, without using the network.
///
/// For a run in etcd this is the local copy, which `Cluster::catch_up`
/// brings up to date.
///
/// # Errors
/// Fails like [`Reader::open`].
pub fn read_journal(dir: &Path) -> Result<Box<dyn ReadStore>, OpenError> {
    Ok(Box::new(Reader::open(dir)?))
}

/// A [`Backend`] in a state directory. The leader is the process that holds its file lock.
#[derive(Clone, Debug)]
pub struct SqliteBackend {
    dir: PathBuf,
}

impl SqliteBackend {
    /// Uses the state directory `dir`, which the first leader creates.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into() }
    }
}

impl Backend for SqliteBackend {
    fn lead(&self, claim: &OwnerClaim, wake: Box<dyn Fn() + Send>) -> Result<Leader, BackendError> {
        Ok(Journal::open(&self.dir, claim, wake)?.into())
    }

    fn read(&self) -> Result<Box<dyn ReadStore>, BackendError> {
        Ok(read_journal(&self.dir)?)
    }

    fn has_leader(&self) -> Result<bool, BackendError> {
        Ok(is_locked(&self.dir)?)
    }
}

impl FencedStore for Journal {
    fn fence_reader(&self) -> Arc<dyn Fn() -> Fence + Send + Sync> {
        Self::fence_reader(self)
    }
}

impl ReadStore for Reader {
    fn recovered_with_resources(&mut self) -> Result<(Recovered, Vec<ResourceRecord>), OpenError> {
        Self::recovered_with_resources(self)
    }

    fn recovered(&mut self) -> Result<Recovered, OpenError> {
        Self::recovered(self)
    }

    fn ledger(&self) -> Result<Ledger, OpenError> {
        Self::ledger(self)
    }

    fn shape(&self) -> Result<Option<ShapeRow>, OpenError> {
        Self::shape(self)
    }

    fn events(&self, after: Option<u64>, limit: u32) -> Result<Vec<EventRow>, OpenError> {
        Self::events(self, after, limit)
    }

    fn event_details(&self, after: u64) -> Result<EventDetails, OpenError> {
        Self::event_details(self, after)
    }

    fn passes(&self, limit: u32) -> Result<Vec<PassRow>, OpenError> {
        Self::passes(self, limit)
    }

    fn operations(&self, limit: u32) -> Result<Vec<OperationRow>, OpenError> {
        Self::operations(self, limit)
    }

    fn operation(&self, id: OperationId) -> Result<Option<OpenOperation>, OpenError> {
        Self::operation(self, id)
    }

    fn unreadable(&self, id: OperationId) -> Result<Vec<Unreadable>, OpenError> {
        Self::unreadable(self, id)
    }

    fn raw_operation(&self, id: OperationId) -> Result<Vec<(&'static str, Redacted)>, OpenError> {
        Self::raw_operation(self, id)
    }

    fn steps(&self, limit: u32) -> Result<Vec<StepRow>, OpenError> {
        Self::steps(self, limit)
    }

    fn leases(&self) -> Result<Vec<LeaseRow>, OpenError> {
        Self::leases(self)
    }

    fn ownership(&self) -> Result<Owned, OpenError> {
        Self::ownership(self)
    }

    fn is_used(&self, hash: &PlanHash) -> Result<bool, OpenError> {
        Self::is_used(self, hash)
    }

    fn used_plans(&self) -> Result<Vec<PlanHash>, OpenError> {
        Self::used_plans(self)
    }

    fn has_succeeded(&self, plan: &PlanHash) -> Result<bool, OpenError> {
        Self::has_succeeded(self, plan)
    }

    fn owner(&self) -> Result<Option<OwnerRecord>, OpenError> {
        Self::owner(self)
    }
}
