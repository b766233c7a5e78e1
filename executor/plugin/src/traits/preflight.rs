//! Checks that run right before an effect is sent, including one that is resumed by a new driver.

use reconciler_model::effect::{EffectFailure, Intent};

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

    /// Adds a check to the run's `[supply]` policy, and so runs only if there is one. `image` is
    /// `NAME@DIGEST`. The default, `None`, has no opinion.
    ///
    /// `Ok` describes the evidence. It is part of a plan's hash, so it must not vary between calls.
    /// `Err` gives the reason to refuse the image. The check needs its own timeout.
    fn check_image<'a>(&'a self, _image: &'a str) -> BoxFuture<'a, Option<Result<String, String>>> {
        Box::pin(std::future::ready(None))
    }
}
