//! Runs the items of one kind of work.

use std::{
    any::Any, collections::BTreeMap, mem, panic::AssertUnwindSafe, sync::Arc, time::Duration,
};

use executor_plugin::permit::{CancelOnDrop, Permit};
use executor_util::task::SpawnBoxed as _;
use futures_util::FutureExt as _;
use tokio::{sync::oneshot, task::JoinSet, time::Instant};

use crate::work::{Driver, Due, Failure, Mark, Task, Wake, Work};

/// A [`Lane`] of any kind.
pub(crate) trait AnyLane<D>: Send {
    fn fold_results(&mut self, driver: &mut D);
    fn start_due(&mut self, driver: &mut D, wake: &Wake);
    fn next_at(&self) -> Option<Instant>;
    fn delays_exit(&self) -> bool;
}

/// An item or a result of a lane. Without their types, all lanes with one type of key share the code of
/// their maps.
type Erased = Box<dyn Any + Send>;

const OWN_TYPES: &str = "a lane stores only the types of its own work";

pub(crate) struct Lane<D, W: Work<D>> {
    running: BTreeMap<W::Key, Running>,
    /// The items that are due. An entry is forgotten when its key has another item, or none.
    queued: BTreeMap<W::Key, Queued>,
    first_at: Instant,
    next_at: Option<Instant>,
    delays_exit: bool,
}

struct Queued {
    item: Erased,
    /// The position in the journal that it waits for. It is taken once, so that later commits cannot
    /// postpone the item for ever.
    mark: Option<Mark>,
    /// The end of the pause, if the item has run before.
    repeat_at: Option<Instant>,
}

/// Dropping it cancels the work.
struct Running {
    item: Erased,
    is_repeat: bool,
    result: oneshot::Receiver<Erased>,
    _permit: CancelOnDrop,
    _task: JoinSet<()>,
}

impl<D: Driver, W: Work<D>> Lane<D, W> {
    pub(crate) fn new() -> Self {
        Self {
            running: BTreeMap::new(),
            queued: BTreeMap::new(),
            first_at: Instant::now() + W::FIRST_AFTER,
            next_at: None,
            delays_exit: false,
        }
    }

    fn item(erased: &Erased) -> &W::Item {
        erased.downcast_ref().expect(OWN_TYPES)
    }

    fn cancel_obsolete(&mut self, driver: &D) {
        self.running.retain(|key, running| {
            let is_obsolete = W::is_obsolete(driver, key, Self::item(&running.item));
            if is_obsolete {
                tracing::debug!(work = W::NAME, %key, "cancelled");
            }
            !is_obsolete
        });
    }

    /// The permit of an item that may start now. Otherwise a timer, a commit or the end of another
    /// item causes the next step.
    fn admit(&mut self, driver: &mut D, queued: &mut Queued, due_in: Duration) -> Option<Permit> {
        let now = Instant::now();
        let start_at = now.checked_add(due_in)?.max(queued.repeat_at.unwrap_or(self.first_at));
        if start_at > now {
            self.next_at = Some(self.next_at.map_or(start_at, |next| next.min(start_at)));
            return None;
        }
        if self.running.len() >= W::RUNNING_MAX {
            return None;
        }
        if queued.mark.is_none() {
            queued.mark = driver.mark(W::BASIS);
        }
        driver.permit(queued.mark?)
    }

    fn start(&mut self, driver: &mut D, key: W::Key, queued: Queued, permit: Permit, wake: Wake) {
        let Some(task) = W::start(driver, &key, Self::item(&queued.item), permit.clone()) else {
            tracing::debug!(work = W::NAME, %key, "not started, because its subject is gone");
            return;
        };
        tracing::trace!(work = W::NAME, %key, fence = %permit.fence(), "started");
        let (sender, result) = oneshot::channel::<Erased>();
        let cancel = permit.cancel_on_drop();
        let mut tasks = JoinSet::new();
        tasks.spawn_boxed(async move {
            // Sending fails only if the item was cancelled.
            drop(sender.send(Box::new(run(task, &permit, W::TIME_MAX).await)));
            wake();
        });
        let is_repeat = queued.repeat_at.is_some();
        let running =
            Running { item: queued.item, is_repeat, result, _permit: cancel, _task: tasks };
        self.running.insert(key, running);
    }
}

impl<D: Driver, W: Work<D>> AnyLane<D> for Lane<D, W> {
    fn fold_results(&mut self, driver: &mut D) {
        if !W::is_active(driver) {
            return;
        }
        self.cancel_obsolete(driver);
        for (key, mut running) in mem::take(&mut self.running) {
            let Ok(result) = running.result.try_recv() else {
                self.running.insert(key, running);
                continue;
            };
            let result: Result<W::Output, Failure<W::Error>> = *result.downcast().expect(OWN_TYPES);
            if let Err(failure) = &result {
                let why = driver.redact(&failure.to_string());
                tracing::debug!(work = W::NAME, %key, "failed: {why}");
            }
            let pause = W::fold(driver, &key, Self::item(&running.item), result);
            let repeat_at = Some(Instant::now() + pause);
            self.queued.insert(key, Queued { item: running.item, mark: None, repeat_at });
        }
    }

    fn start_due(&mut self, driver: &mut D, wake: &Wake) {
        self.next_at = None;
        self.cancel_obsolete(driver);
        if !W::is_active(driver) {
            return;
        }
        self.delays_exit = false;
        let mut earlier = mem::take(&mut self.queued);
        for Due { key, item, at } in W::due(driver) {
            if let Some(running) = self.running.get(&key) {
                let was_tried = running.is_repeat && *Self::item(&running.item) == item;
                self.delays_exit |= W::delays_exit(&item) && !was_tried;
                continue;
            }
            let mut queued = match earlier.remove(&key) {
                Some(queued) if *Self::item(&queued.item) == item => queued,
                Some(_) | None => Queued { item: Box::new(item), mark: None, repeat_at: None },
            };
            self.delays_exit |=
                W::delays_exit(Self::item(&queued.item)) && queued.repeat_at.is_none();
            let due_in = Duration::from_millis(at.since(driver.now()).get());
            if let Some(permit) = self.admit(driver, &mut queued, due_in) {
                self.start(driver, key, queued, permit, Arc::clone(wake));
            } else {
                self.queued.insert(key, queued);
            }
        }
    }

    fn next_at(&self) -> Option<Instant> {
        self.next_at
    }

    fn delays_exit(&self) -> bool {
        self.delays_exit
    }
}

async fn run<T, E>(
    task: Task<T, E>,
    permit: &Permit,
    time_max: Option<Duration>,
) -> Result<T, Failure<E>> {
    permit.check().map_err(Failure::Revoked)?;
    let task = AssertUnwindSafe(task).catch_unwind();
    let ended = match time_max {
        Some(limit) => {
            tokio::time::timeout(limit, task).await.map_err(|_elapsed| Failure::TimedOut(limit))?
        }
        None => task.await,
    };
    ended.map_err(|_panic| Failure::Panicked)?.map_err(Failure::Failed)
}
