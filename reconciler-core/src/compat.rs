//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod desired {
    pub use crate::desired::{DesiredRunState as Power, GuardedAction as Deed};
}

pub(crate) mod effect {
    pub use crate::effect::{Inspection as Look, LeaseRevision as MadeOf};
}

pub(crate) mod fold {
    pub use crate::fold::{Event as Note, EventKind as NoteKind};
}

pub(crate) mod observed {
    pub use crate::observed::{
        AttemptSide as Side, DeadlinePause as Respite, Event as Note, EventKind as NoteKind,
        ProbeStatus as Trial, ProviderMetadata as Handle, RollbackUnavailable as NoWayBack,
        SurgeAttempt as Second,
    };
}

pub(crate) mod ownership {
    pub use crate::ownership::{OwnershipState as Tenure, ResourceStatus as Standing};
}

pub(crate) mod reconcile {
    pub use crate::reconcile::{ConvergenceStatus as Standing, Rule as Rung};
}

pub(crate) mod saga {
    pub use crate::saga::{EffectEvidence as Sight, ManualRecoveryReason as LeftToPerson};
}
