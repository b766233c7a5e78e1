//! Errors of a commit.

use std::{io, sync::Arc};

use reconciler_core::{
    desired::ShapeError,
    id::{Fence, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId},
    ownership::{OwnershipError, Resource},
};

/// A lease that would take more than its provider has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{slot} asks {provider} for {} {}, and {used} of {capacity} are taken", .asked, .resource.as_str())]
pub struct Shortfall {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The provider.
    pub provider: ProviderName,
    /// Of what.
    pub resource: Resource,
    /// How much is asked for.
    pub asked: u64,
    /// How much is taken.
    pub used: u64,
    /// How much there is.
    pub capacity: u64,
}

/// Why a commit was not kept.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// Another driver took the run; this one must stop (C16).
    #[error("another driver took the run: this one has fence {mine}, the journal has {present}")]
    Fenced {
        /// The fence of this store.
        mine: Fence,
        /// The fence in the journal.
        present: Fence,
    },
    /// The plan was confirmed before.
    #[error("plan {} was used before", .0.short())]
    PlanUsed(PlanHash),
    /// The shape may not follow the present one.
    #[error("the shape may not follow the present one")]
    Shape(#[source] ShapeError),
    /// An intent carries another fence than this store's.
    #[error("the intent of step {step} carries fence {found}, this store has {mine}")]
    IntentFence {
        /// The step.
        step: StepId,
        /// Its fence.
        found: Fence,
        /// The store's.
        mine: Fence,
    },
    /// The number of an operation is taken.
    #[error("operation {0} exists already")]
    OperationUsed(OperationId),
    /// The operation does not exist or is closed; closed ones never change.
    #[error("operation {0} is not open")]
    OperationNotOpen(OperationId),
    /// The number of a step is taken.
    #[error("step {0} exists already")]
    StepUsed(StepId),
    /// There is no such step.
    #[error("step {0} does not exist")]
    StepUnknown(StepId),
    /// What an intent or a record says of what its attempt owns may not be.
    #[error(transparent)]
    Ownership(Box<OwnershipError>),
    /// The evidence on which a lease was admitted is too old.
    #[error("the admission of {0} is over")]
    AdmissionOver(LogicalNodeId),
    /// What a lease takes is not free any more.
    #[error(transparent)]
    NoCapacity(Box<Shortfall>),
    /// Somebody else has the lock of the operation.
    #[error("operation {0} is locked by another process")]
    OperationLocked(OperationId),
    /// The lock of an operation cannot be used.
    #[error("the lock of an operation cannot be used")]
    Lock(#[source] Arc<io::Error>),
    /// A value could not be written as JSON.
    #[error("{what} cannot be written")]
    Encode {
        /// Which value.
        what: String,
        /// Why.
        #[source]
        source: Arc<serde_json::Error>,
    },
    /// The disk or the journal's own bound is full.
    #[error("there is no room to write")]
    Full(#[source] Arc<rusqlite::Error>),
    /// The database failed.
    #[error("the journal cannot be written")]
    Database(#[source] Arc<rusqlite::Error>),
    /// The writer ended without an answer.
    #[error("the journal's writer is gone")]
    WriterGone,
}

impl StoreError {
    /// True if only this commit was refused and the store goes on; after any other error it takes nothing more.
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
