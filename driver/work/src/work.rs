//! The interfaces of the runner: to a kind of work, and to the driver.

use std::{fmt::Display, sync::Arc, time::Duration};

use executor_plugin::{
    BoxFuture,
    permit::{Permit, Revoked},
};
use reconciler_core::time::Timestamp;

/// Makes the event loop take a step.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// The I/O of one item.
pub type Task<T, E> = BoxFuture<'static, Result<T, E>>;

/// The state that must be durable before an item gets its permit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Basis {
    /// The shape and all records.
    Records,
    /// Only the shape's generation. Such work goes on while observations cannot be journaled, so
    /// that a full disk does not keep traffic on a dead node.
    Shape,
}

/// A position in the journal: the number of commits that this driver had submitted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark(pub u64);

/// The driver as the runner sees it.
pub trait Driver {
    fn now(&self) -> Timestamp;

    /// The position at which the journal has the present `basis`. `None` while a part of that is in
    /// no commit yet.
    fn mark(&mut self, basis: Basis) -> Option<Mark>;

    /// A permit, if the journal is durable up to `mark`.
    fn permit(&self, mark: Mark) -> Option<Permit>;

    /// Hides the run's secrets in a text for the log.
    fn redact(&self, text: &str) -> String;
}

/// An item that is to be done.
pub struct Due<K, I> {
    pub key: K,
    pub item: I,
    /// It starts no earlier than this. The wall clock may step back, so use it only for a time that is
    /// journaled, and pauses for all other waits.
    pub at: Timestamp,
}

impl<K, I> Due<K, I> {
    pub const fn now(key: K, item: I) -> Self {
        Self { key, item, at: Timestamp::ZERO }
    }
}

/// The reason that an item has no output.
#[derive(Debug, thiserror::Error)]
pub enum Failure<E> {
    #[error("{0}")]
    Failed(E),
    #[error(transparent)]
    Revoked(Revoked),
    #[error("no response within {} s", .0.as_secs())]
    TimedOut(Duration),
    #[error("it panicked, which is a bug in Levelhead")]
    Panicked,
}

/// A kind of work. It is level-triggered: the state says what is due, so a new driver repeats whatever
/// its predecessor did not finish. Every item must therefore be safe to repeat.
///
/// For example, the key of a rented machine's deadline is its attempt, and the item is the deadline.
/// A new deadline is sent as soon as it is durable. An unchanged one is sent again after the pause
/// that [`fold`](Self::fold) returned.
///
/// All functions run on the event loop, and must not block.
pub trait Work<D>: 'static {
    /// The subject of an item. One item at a time runs for each key.
    type Key: Ord + Clone + Display + Send;
    /// The thing to do.
    type Item: PartialEq + Send + 'static;
    type Output: Send + 'static;
    type Error: Display + Send + 'static;

    /// The name in the log.
    const NAME: &'static str;
    const BASIS: Basis;
    /// The most items that run at a time.
    const RUNNING_MAX: usize = usize::MAX;
    /// No item starts this soon after the driver.
    const FIRST_AFTER: Duration = Duration::ZERO;
    /// `None` for work that grows with the user's data. Its task must notice a stall itself.
    const TIME_MAX: Option<Duration>;

    /// While this is false, no item starts, and results wait.
    fn is_active(_driver: &D) -> bool {
        true
    }

    /// The next item of each key. It is called after every step.
    fn due(driver: &D) -> Vec<Due<Self::Key, Self::Item>>;

    /// Takes the inputs of an item that [`due`](Self::due) has just returned. With `None`, it is left
    /// out until the next step.
    fn start(
        driver: &mut D,
        key: &Self::Key,
        item: &Self::Item,
        permit: Permit,
    ) -> Option<Task<Self::Output, Self::Error>>;

    /// Turns a result into facts. Returns the pause before an equal item may run again.
    fn fold(
        driver: &mut D,
        key: &Self::Key,
        item: &Self::Item,
        result: Result<Self::Output, Failure<Self::Error>>,
    ) -> Duration;

    /// True if a running item is of no use any more. Its task is dropped, its permit ends, and it has
    /// no result.
    fn is_obsolete(_driver: &D, _key: &Self::Key, _item: &Self::Item) -> bool {
        false
    }

    /// True if a command must not exit before the item has had its first try.
    fn delays_exit(_item: &Self::Item) -> bool {
        false
    }
}
