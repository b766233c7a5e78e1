//! The [`ReadStore`] trait, through which clients read a journal.

use reconciler_model::{
    cost::Ledger,
    id::{OperationId, PlanHash},
    redact::Redacted,
    resource::ResourceRecord,
};

use super::open_error::OpenError;
use crate::model::{
    event::{EventDetails, EventRow, PassRow},
    operation::{OpenOperation, OperationRow},
    operation_lease::LeaseRow,
    owner::OwnerRecord,
    ownership::Owned,
    record::ShapeRow,
    recovered::Recovered,
    step::StepRow,
    unreadable::Unreadable,
};

/// Read-only access to a journal. It sees only whole commits.
pub trait ReadStore: Send + std::fmt::Debug {
    /// A consistent snapshot of the state that a driver would start from, with the records of
    /// volumes, networks and services.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn recovered_with_resources(&mut self) -> Result<(Recovered, Vec<ResourceRecord>), OpenError>;

    /// The same snapshot without the resources.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn recovered(&mut self) -> Result<Recovered, OpenError>;

    /// The spend of the run.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn ledger(&self) -> Result<Ledger, OpenError>;

    /// The current shape, if there ever was one.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn shape(&self) -> Result<Option<ShapeRow>, OpenError>;

    /// Up to `limit` events in sequence order: those after `after`, or else the newest.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn events(&self, after: Option<u64>, limit: u32) -> Result<Vec<EventRow>, OpenError>;

    /// The data of the events after `after`, and possibly of some before. Read it after the events,
    /// so that it covers them. The default is none.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn event_details(&self, after: u64) -> Result<EventDetails, OpenError> {
        let _ = after;
        Ok(EventDetails::default())
    }

    /// The latest passes, newest first.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn passes(&self, limit: u32) -> Result<Vec<PassRow>, OpenError>;

    /// The latest operations, open and closed, newest first.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn operations(&self, limit: u32) -> Result<Vec<OperationRow>, OpenError>;

    /// One operation with its readable steps. `None` if it is unknown, pruned or unreadable.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn operation(&self, id: OperationId) -> Result<Option<OpenOperation>, OpenError>;

    /// The unreadable rows of one operation and its steps.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn unreadable(&self, id: OperationId) -> Result<Vec<Unreadable>, OpenError>;

    /// The stored columns of one operation by name, redacted, to show an unreadable one. A store
    /// whose rows cannot become unreadable returns none.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn raw_operation(&self, id: OperationId) -> Result<Vec<(&'static str, Redacted)>, OpenError>;

    /// The latest steps of all operations, newest first.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn steps(&self, limit: u32) -> Result<Vec<StepRow>, OpenError>;

    /// The leases on open operations.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn leases(&self) -> Result<Vec<LeaseRow>, OpenError>;

    /// The ownership rows.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn ownership(&self) -> Result<Owned, OpenError>;

    /// True if a plan with this hash was confirmed.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn is_used(&self, hash: &PlanHash) -> Result<bool, OpenError>;

    /// The hashes of the confirmed plans that are still recorded, in any order.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn used_plans(&self) -> Result<Vec<PlanHash>, OpenError>;

    /// True if the history has an operation of `plan`, and all of them succeeded.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn has_succeeded(&self, plan: &PlanHash) -> Result<bool, OpenError>;

    /// The current or most recent leader.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be read.
    fn owner(&self) -> Result<Option<OwnerRecord>, OpenError>;
}
