//! Waits for a piece of a provider's work: until it is done, crashes (D13), or its time is up (R67).

use std::{
    any::Any,
    future::{Future, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind},
    task::Poll,
    time::Duration,
};

use reconciler_core::redact::Redacted;

use crate::plugin::BoxFuture;

/// Longest time that any effect may be given; a longer wish would overflow no clock, but help nobody.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// What became of a piece of work.
pub(crate) enum Finish<T> {
    /// It came to its end.
    Done(T),
    /// It panicked, with these words.
    Crashed(Redacted),
    /// Its time is up: the rest of it, which ends when it is dropped.
    Late(BoxFuture<'static, T>),
}

/// Does `work` for no longer than `timeout`.
///
/// # Cancel safety
/// Dropping the future drops the work.
pub(crate) fn within<T>(
    timeout: Duration,
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Finish<T>> {
    let mut work: BoxFuture<'static, T> = Box::pin(work);
    async move {
        let guarded =
            poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(cx))) {
                Ok(polled) => polled.map(Finish::Done),
                Err(panic) => Poll::Ready(Finish::Crashed(words(panic.as_ref()))),
            });
        let finish = crate::pause::timeout(timeout.min(TIMEOUT_MAX), guarded).await;
        finish.unwrap_or(Finish::Late(work))
    }
}

fn words(panic: &(dyn Any + Send)) -> Redacted {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    Redacted::new(text.unwrap_or("it panicked without words"))
}
