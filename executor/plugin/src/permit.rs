//! The proof that work beside the steps of nodes may change the outside world.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    id::Fence,
    redact::Redacted,
};

/// Allows one piece of work, such as a backup or the delivery of a gateway's table.
///
/// The journal issues it once the state that the work follows from is durable. Every function that
/// performs such an effect takes one. Work with several effects calls [`check`](Self::check) before
/// each, because a permit ends when the work is cancelled or another driver takes over.
#[derive(Clone)]
pub struct Permit {
    fence: Fence,
    current_fence: Arc<dyn Fn() -> Fence + Send + Sync>,
    is_cancelled: Arc<AtomicBool>,
}

/// The reason that a permit has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Revoked {
    #[error("another driver has taken over the run")]
    Fenced,
    #[error("the work was cancelled")]
    Cancelled,
}

/// Cancels a permit and its clones when it is dropped. This reaches work on a blocking thread, which
/// dropping a future does not.
#[must_use]
pub struct CancelOnDrop(Arc<AtomicBool>);

impl Permit {
    /// Only the journal's writer may call this.
    pub fn issue(fence: Fence, current_fence: Arc<dyn Fn() -> Fence + Send + Sync>) -> Self {
        Self { fence, current_fence, is_cancelled: Arc::default() }
    }

    /// The permit of a driver that has sent its fence to this host. Only the host's server may call
    /// this.
    pub fn relayed(fence: Fence) -> Self {
        Self::issue(fence, Arc::new(move || fence))
    }

    /// The fence of the driver. Pass it to a backend that can refuse an older one.
    pub const fn fence(&self) -> Fence {
        self.fence
    }

    pub fn check(&self) -> Result<(), Revoked> {
        if self.is_cancelled.load(Ordering::SeqCst) {
            return Err(Revoked::Cancelled);
        }
        if (self.current_fence)() != self.fence {
            return Err(Revoked::Fenced);
        }
        Ok(())
    }

    pub fn cancel_on_drop(&self) -> CancelOnDrop {
        CancelOnDrop(Arc::clone(&self.is_cancelled))
    }
}

impl fmt::Debug for Permit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Permit").field("fence", &self.fence).finish_non_exhaustive()
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

impl From<Revoked> for Redacted {
    fn from(revoked: Revoked) -> Self {
        Self::new(&revoked.to_string())
    }
}

impl From<Revoked> for EffectFailure {
    fn from(revoked: Revoked) -> Self {
        let class = match revoked {
            Revoked::Fenced => FailureClass::Fenced,
            Revoked::Cancelled => FailureClass::Withdrawn,
        };
        Self { certainty: Certainty::Definite, class, message: revoked.into() }
    }
}
