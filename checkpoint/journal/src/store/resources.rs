//! The part of a store that keeps the records of volumes, networks and services, and the spend.

use std::sync::Arc;

use reconciler_model::{cost::Ledger, durable::Durable, id::ResourceId, resource::ResourceRecord};

use super::{commit::Commit, write::Ticket};
use crate::model::event::EventData;

/// A change to the record of one resource or to the spend, or the data or documents of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResourceWrite {
    /// Stores the record.
    Put(Arc<ResourceRecord>),
    /// Stores a record with a new pending intent, whose effect is to be dispatched next.
    Begin(Arc<ResourceRecord>),
    /// Drops the record.
    Remove(ResourceId),
    /// Replaces the ledger.
    Ledger(Arc<Ledger>),
    /// Stores data with the commit's events, each given by its index in [`Commit::events`]. An event
    /// that is counted as a repeat keeps the data that it has.
    EventData(Vec<(usize, EventData)>),
    /// Changes documents in the commit's transaction. A store without documents ignores it.
    #[doc(hidden)]
    Documents(Vec<crate::model::document::DocumentWrite>),
}

/// The event data among `writes`.
pub fn event_data(writes: &[ResourceWrite]) -> impl Iterator<Item = &(usize, EventData)> {
    writes.iter().flat_map(|write| {
        if let ResourceWrite::EventData(data) = write { data.as_slice() } else { &[] }
    })
}

/// Stores resource records together with commits; see [`Store::resources`](super::Store::resources).
pub trait ResourceStore {
    /// The records that a driver starts from. Call it before the first commit.
    fn recovered_resources(&self) -> Vec<ResourceRecord>;

    /// The spend that a driver starts from. Call it before the first commit.
    fn recovered_ledger(&self) -> Ledger;

    /// Like [`Store::submit`](super::Store::submit), and applies `writes` atomically with `commit`.
    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket;

    /// Takes the records of the [`ResourceWrite::Begin`] writes whose commit was polled and
    /// succeeded. They belong to no operation, so their operation and step are zero.
    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>>;
}
