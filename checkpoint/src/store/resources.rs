//! The part of a store that keeps the records of volumes, networks and services.

use std::sync::Arc;

use reconciler_core::{durable::Durable, id::ResourceId, resource::ResourceRecord};

use super::{backend::Ticket, commit::Commit};

/// A change to the record of one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResourceWrite {
    /// Stores the record.
    Put(Arc<ResourceRecord>),
    /// Stores a record with a new pending intent, whose effect is to be dispatched next.
    Begin(Arc<ResourceRecord>),
    /// Drops the record.
    Remove(ResourceId),
}

impl ResourceWrite {
    /// The resource.
    pub fn id(&self) -> &ResourceId {
        match self {
            Self::Put(record) | Self::Begin(record) => &record.id,
            Self::Remove(id) => id,
        }
    }

    /// The record to store, or `None` if it is dropped.
    pub const fn record(&self) -> Option<&Arc<ResourceRecord>> {
        match self {
            Self::Put(record) | Self::Begin(record) => Some(record),
            Self::Remove(_) => None,
        }
    }
}

/// Stores resource records together with commits; see [`Store::resources`](super::Store::resources).
pub trait ResourceStore {
    /// The records that a driver starts from. Call it before the first commit.
    fn recovered_resources(&self) -> Vec<ResourceRecord>;

    /// Like [`Store::submit`](super::Store::submit), and applies `writes` atomically with `commit`.
    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket;

    /// Takes the records of the [`ResourceWrite::Begin`] writes whose commit was polled and
    /// succeeded. They belong to no operation, so their operation and step are zero.
    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>>;
}
