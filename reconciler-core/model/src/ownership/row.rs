//! The journal's ownership row of an attempt: its controller, its fence, and the progress of its
//! deletion.

use alloc::{boxed::Box, format};

use serde::{Deserialize, Serialize};

use super::{
    Admission, Demand,
    controller::ControllerId,
    finalizer::{Finalizer, FinalizerState, Finalizers, ResourceStatus, standing},
};
use crate::{
    effect::{Action, CommandKind, Intent, NodeManagerCommand},
    id::{AttemptId, Fence, IdempotencyKey, LogicalNodeId, OperationId, ProviderName},
    observed::NodeRecord,
    time::Timestamp,
};

/// Identifies a resource at a provider as ours; a name or address alone never does.
///
/// The attempt's UUID is derived from the run, so the identity includes the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The provider of the lease.
    pub provider: ProviderName,
}

impl Identity {
    /// The proof of ownership: a digest of the identity and the fence under which ownership began.
    pub fn proof(&self, begun: Fence) -> IdempotencyKey {
        let Self { slot, attempt, provider } = self;
        let (uuid, ordinal) = (attempt.uuid, attempt.ordinal);
        let text = format!("levelhead/ownership/1\n{slot}\n{uuid}\n{ordinal}\n{provider}\n{begun}");
        IdempotencyKey::of(text.as_bytes())
    }
}

/// The controller of an attempt, and the progress of its deletion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnershipState {
    /// The operation that the attempt is attached to.
    pub operation: OperationId,
    /// The controller that is responsible for it.
    pub controller: ControllerId,
    /// That controller's fence.
    pub fence: Fence,
    /// The fence under which ownership began.
    pub begun: Fence,
    /// How often it has been handed over.
    pub handoffs: u32,
    /// When its deletion began, if it has.
    pub deleting_at: Option<Timestamp>,
    /// The progress of the deletion.
    pub finalizers: Finalizers,
    /// The evidence that the lease fits, if the provider declares a capacity.
    pub admission: Option<Box<Admission>>,
}

impl OwnershipState {
    fn begun(operation: OperationId, controller: &ControllerId, fence: Fence) -> Self {
        Self {
            operation,
            controller: controller.clone(),
            fence,
            begun: fence,
            handoffs: 0,
            deleting_at: None,
            finalizers: Finalizers::default(),
            admission: None,
        }
    }
}

/// The ownership of one attempt's resources, from before its first effect until they are confirmed
/// gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// The attempt that is owned.
    pub identity: Identity,
    /// The capacity that it uses.
    pub demand: Demand,
    /// Its controller and deletion progress.
    pub tenure: OwnershipState,
}

/// Why a change to an ownership row is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OwnershipError {
    /// The intent is for another identity than the row.
    #[error("the step does not match the ownership record of {slot}: its {part} differs")]
    Identity {
        /// The slot.
        slot: LogicalNodeId,
        /// The field that differs.
        part: &'static str,
    },
    /// The controller's fence is older than the owner's.
    #[error("cannot change {slot} in term {found}: it is owned in the later term {present}")]
    Fence {
        /// The slot.
        slot: LogicalNodeId,
        /// The controller's fence.
        found: Fence,
        /// The owner's fence.
        present: Fence,
    },
    /// The lease may not be destroyed yet.
    #[error("cannot destroy the lease of {slot} yet: finalizer `{}` is {}", .finalizer.as_str(), .state.as_str())]
    NotFinal {
        /// The slot.
        slot: LogicalNodeId,
        /// The finalizer that must be released first.
        finalizer: Finalizer,
        /// Its current state.
        state: FinalizerState,
    },
    /// The attempt would be forgotten before its resources are confirmed gone.
    #[error("cannot forget attempt {} of {slot}: its lease is not confirmed gone", .attempt.ordinal)]
    StillOwned {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
    },
}

/// Whether `record` cannot change an ownership row: it is active, not held, and has no second
/// attempt.
pub fn is_unremarkable(record: &NodeRecord) -> bool {
    record.second.is_none() && record.hold.is_none() && standing(record) == ResourceStatus::Active
}

impl Ownership {
    /// The row that a `CreateLease` intent creates before it is sent. `None` for any other effect.
    pub fn begun(intent: &Intent, controller: &ControllerId) -> Option<Self> {
        let Action::Command(NodeManagerCommand::CreateLease(request)) = &intent.action else {
            return None;
        };
        let tenure = OwnershipState::begun(intent.operation, controller, intent.fence);
        Some(Self {
            identity: Identity {
                slot: intent.slot.clone(),
                attempt: intent.attempt,
                provider: intent.provider.clone(),
            },
            demand: Demand::of(&request.spec.shape),
            tenure: OwnershipState { admission: intent.admission.clone(), ..tenure },
        })
    }

    /// The row for a record from an older journal that had no ownership rows.
    pub fn found(record: &NodeRecord, controller: &ControllerId, fence: Fence) -> Option<Self> {
        let row = Self {
            identity: Identity {
                slot: record.slot.clone(),
                attempt: record.attempt,
                provider: record.spec.provider.clone(),
            },
            demand: Demand::of(&record.spec.shape),
            tenure: OwnershipState::begun(OperationId::default(), controller, fence),
        };
        record.may_own().then(|| row.after(standing(record)))
    }

    /// The proof of ownership.
    pub fn proof(&self) -> IdempotencyKey {
        self.identity.proof(self.tenure.begun)
    }

    /// The row after the intent of another effect on the same attempt.
    ///
    /// # Errors
    ///
    /// Fails for another identity, an older fence, or a `DestroyLease` that the finalizers do not
    /// allow yet.
    pub fn intended(
        mut self,
        intent: &Intent,
        controller: &ControllerId,
    ) -> Result<Self, OwnershipError> {
        let slot = || intent.slot.clone();
        let differs = |part| OwnershipError::Identity { slot: slot(), part };
        if self.identity.slot != intent.slot {
            return Err(differs("slot"));
        }
        if self.identity.attempt != intent.attempt {
            return Err(differs("attempt"));
        }
        if self.identity.provider != intent.provider {
            return Err(differs("provider"));
        }
        if intent.fence < self.tenure.fence {
            let (found, present) = (intent.fence, self.tenure.fence);
            return Err(OwnershipError::Fence { slot: slot(), found, present });
        }
        if intent.action.kind() == CommandKind::DestroyLease
            && !self.tenure.finalizers.allow_destroy()
        {
            let finalizer = Finalizer::DependentResources;
            let state = self.tenure.finalizers.of(finalizer);
            return Err(OwnershipError::NotFinal { slot: slot(), finalizer, state });
        }
        self.tenure.operation = intent.operation;
        self.tenure.fence = intent.fence;
        self.tenure.controller = controller.clone();
        if intent.admission.is_some() {
            self.tenure.admission.clone_from(&intent.admission);
        }
        Ok(self)
    }

    /// The row after its attempt was recorded with `status`.
    #[must_use]
    pub fn after(mut self, status: ResourceStatus) -> Self {
        if let ResourceStatus::Ending { since } | ResourceStatus::Idle { since } = status {
            self.tenure.deleting_at = self.tenure.deleting_at.or(Some(since));
        }
        self.tenure.finalizers = self.tenure.finalizers.after(status);
        self
    }

    /// The row after its slot's record was written, or `None` once the resources are confirmed
    /// gone.
    ///
    /// # Errors
    ///
    /// Fails if the record no longer has the attempt, although it was never confirmed gone.
    pub fn recorded(self, record: Option<&NodeRecord>) -> Result<Option<Self>, OwnershipError> {
        let attempt = self.identity.attempt;
        let Some(record) = record.and_then(|record| record.of_attempt(attempt)) else {
            let slot = self.identity.slot;
            return Err(OwnershipError::StillOwned { slot, attempt });
        };
        let row = self.after(standing(record));
        Ok((!row.tenure.finalizers.are_released()).then_some(row))
    }

    /// The row after its operation was handed to another controller.
    #[must_use]
    pub fn handed_to(mut self, controller: &ControllerId, fence: Fence) -> Self {
        self.tenure.controller = controller.clone();
        self.tenure.fence = fence;
        self.tenure.handoffs = self.tenure.handoffs.saturating_add(1);
        self
    }
}
