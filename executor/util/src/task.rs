//! Starts tasks with little machine code.
//!
//! Tokio compiles its task machinery again for each type of future or closure. These functions box their
//! argument, so that all callers share a few copies.

use std::{
    any::Any,
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::task::{AbortHandle, JoinError, JoinHandle, JoinSet};

type Erased = Box<dyn Any + Send>;

fn boxed<T>(
    future: impl Future<Output = T> + Send + 'static,
) -> Pin<Box<dyn Future<Output = T> + Send>> {
    Box::pin(future)
}

/// Like `tokio::spawn`.
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(boxed(future))
}

pub trait SpawnBoxed<T> {
    /// Like `JoinSet::spawn`.
    fn spawn_boxed(&mut self, future: impl Future<Output = T> + Send + 'static) -> AbortHandle;
}

impl<T: Send + 'static> SpawnBoxed<T> for JoinSet<T> {
    fn spawn_boxed(&mut self, future: impl Future<Output = T> + Send + 'static) -> AbortHandle {
        self.spawn(boxed(future))
    }
}

/// Like `tokio::task::spawn_blocking`: the work starts at once, and goes on if the result is dropped.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Blocking<T> {
    Blocking { task: spawn_erased(Box::new(|| Box::new(work()))), output: PhantomData }
}

fn spawn_erased(work: Box<dyn FnOnce() -> Erased + Send>) -> JoinHandle<Erased> {
    tokio::task::spawn_blocking(work)
}

/// The result of [`spawn_blocking`].
pub struct Blocking<T> {
    task: JoinHandle<Erased>,
    output: PhantomData<fn() -> T>,
}

impl<T: 'static> Future for Blocking<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = Pin::new(&mut self.task).poll(cx);
        polled.map_ok(|output| *output.downcast().expect("`spawn_blocking` has boxed this type"))
    }
}

#[cfg(test)]
mod tests {
    use super::spawn_blocking;

    #[tokio::test]
    async fn blocking_work_returns_its_value_or_its_panic_and_needs_no_poll() {
        assert_eq!(spawn_blocking(|| Box::new(7)).await.unwrap(), Box::new(7));
        assert!(spawn_blocking::<()>(|| panic!("on purpose")).await.unwrap_err().is_panic());
        let (sender, done) = tokio::sync::oneshot::channel();
        drop(spawn_blocking(|| sender.send(())));
        done.await.unwrap();
    }
}
