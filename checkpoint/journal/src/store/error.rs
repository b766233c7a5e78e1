//! Errors of a commit.

use std::{io, sync::Arc};

use reconciler_model::{
    desired::ShapeError,
    id::{Fence, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId},
    ownership::{OwnershipError, Resource},
};

/// A lease that would exceed its provider's capacity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{slot} needs {} {} from {provider}, but {used} of {capacity} are in use",
    .asked, .resource.as_str()
)]
pub struct Shortfall {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The provider.
    pub provider: ProviderName,
    /// The resource that is short.
    pub resource: Resource,
    /// The amount requested.
    pub asked: u64,
    /// The amount in use.
    pub used: u64,
    /// The provider's capacity.
    pub capacity: u64,
}

/// Why a commit was not written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// Another driver took over the run, so this one must stop.
    #[error("another driver took over the run (this is driver {mine}, the journal has {present})")]
    Fenced {
        /// The fence of this store.
        mine: Fence,
        /// The fence in the journal.
        present: Fence,
    },
    /// The plan has already been confirmed.
    #[error("plan {} has already been applied", .0.short())]
    PlanUsed(PlanHash),
    /// The new shape is not a valid successor of the current one.
    #[error("the new shape cannot replace the current one")]
    Shape(#[source] ShapeError),
    /// An intent's fence differs from the store's.
    #[error("the intent of step {step} has fence {found}, but the store has fence {mine}")]
    IntentFence {
        /// The step.
        step: StepId,
        /// The intent's fence.
        found: Fence,
        /// The store's fence.
        mine: Fence,
    },
    /// The operation id is already in use.
    #[error("operation {0} already exists")]
    OperationUsed(OperationId),
    /// The operation does not exist or is closed.
    #[error("operation {0} is not open")]
    OperationNotOpen(OperationId),
    /// The step id is already in use.
    #[error("step {0} already exists")]
    StepUsed(StepId),
    /// There is no such step.
    #[error("step {0} does not exist")]
    StepUnknown(StepId),
    /// An intent or a record implies an invalid change of ownership.
    #[error(transparent)]
    Ownership(Box<OwnershipError>),
    /// The lease's capacity admission has expired.
    #[error("the capacity admission of {0} has expired")]
    AdmissionOver(LogicalNodeId),
    /// The capacity that the lease needs is no longer free.
    #[error(transparent)]
    NoCapacity(Box<Shortfall>),
    /// Another process holds the operation's lock.
    #[error("operation {0} is locked by another process")]
    OperationLocked(OperationId),
    /// An operation's lock file could not be used.
    #[error("cannot use an operation's lock file")]
    Lock(#[source] Arc<io::Error>),
    /// A value could not be serialised to JSON.
    #[error("cannot serialise {what}")]
    Encode {
        /// A description of the value.
        what: String,
        /// The cause.
        #[source]
        source: Arc<serde_json::Error>,
    },
    /// The disk is full, or the journal has reached its size limit.
    #[error("no space left for the journal")]
    Full(#[source] Arc<rusqlite::Error>),
    /// The database failed.
    #[error("cannot write the journal")]
    Database(#[source] Arc<rusqlite::Error>),
    /// The writer thread exited without returning a result.
    #[error("the journal's writer thread has stopped")]
    WriterGone,
}

impl StoreError {
    /// True if only this commit was rejected. After any other error the store accepts no more
    /// commits.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::PlanUsed(_)
            | Self::Shape(_)
            | Self::IntentFence { .. }
            | Self::OperationUsed(_)
            | Self::OperationNotOpen(_)
            | Self::StepUsed(_)
            | Self::StepUnknown(_)
            | Self::Ownership(_)
            | Self::AdmissionOver(_)
            | Self::NoCapacity(_)
            | Self::Encode { .. } => true,
            Self::Fenced { .. }
            | Self::OperationLocked(_)
            | Self::Lock(_)
            | Self::Full(_)
            | Self::Database(_)
            | Self::WriterGone => false,
        }
    }
}
