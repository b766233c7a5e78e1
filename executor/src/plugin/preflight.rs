//! Checks that run right before an effect is sent, including one that is resumed by a new driver.

use reconciler_core::effect::{EffectFailure, Intent};

use super::{BoxFuture, Provider};

/// A check that an effect must pass. It changes nothing, and its result is never cached.
///
/// A rejection is a definite failure, because nothing was sent. A check that cannot decide must
/// reject the effect.
pub trait Preflight: Send + Sync {
    /// A stable name for the check.
    fn name(&self) -> &'static str;

    /// Checks whether `intent` may be sent to `provider` now.
    ///
    /// # Cancel safety
    /// Dropping the future counts as a rejection.
    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;
}
