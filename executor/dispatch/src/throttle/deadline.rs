//! Runs a provider call with a timeout, and catches its panics.

use std::{
    any::Any,
    future::{Future, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind},
    task::Poll,
    time::Duration,
};

use executor_plugin::BoxFuture;
use reconciler_model::redact::Redacted;

/// Upper bound on the timeout of any call.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// How a call ended.
pub(crate) enum Finish<T> {
    /// It returned.
    Done(T),
    /// It panicked with this message.
    Crashed(Redacted),
    /// It timed out. Dropping the unfinished future cancels it.
    TimedOut(BoxFuture<'static, T>),
}

/// Runs `work` for at most `timeout`.
///
/// # Cancel safety
///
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
                Err(panic) => Poll::Ready(Finish::Crashed(panic_message(panic.as_ref()))),
            });
        let finish = executor_kit::pause::timeout(timeout.min(TIMEOUT_MAX), guarded).await;
        finish.unwrap_or(Finish::TimedOut(work))
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> Redacted {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    Redacted::new(text.unwrap_or("panic without a message"))
}
