//! Runs short blocking jobs in order on a few threads.
//!
//! When many nodes start or exit at once, a thread for each would cost more than the work. Each
//! thread takes the next job by itself, so none is idle while the driver is in a pass.

use std::{
    collections::VecDeque,
    fmt,
    panic::{self, AssertUnwindSafe},
    sync::{Arc, Mutex},
};

use executor_util::{mutex::locked, task::spawn_blocking};

type Job = Box<dyn FnOnce() + Send>;

/// A job queue with a bounded number of threads.
#[derive(Clone)]
pub(crate) struct BlockingPool(Arc<Mutex<Queue>>);

struct Queue {
    waiting: VecDeque<Job>,
    /// The number of further threads that may start.
    free: usize,
}

impl BlockingPool {
    pub(crate) fn new(threads: usize) -> Self {
        Self(Arc::new(Mutex::new(Queue { waiting: VecDeque::new(), free: threads })))
    }

    /// Queues `job` without blocking. Must be called within the runtime.
    pub(crate) fn run(&self, job: impl FnOnce() + Send + 'static) {
        let mut queue = locked(&self.0);
        queue.waiting.push_back(Box::new(job));
        if let Some(free) = queue.free.checked_sub(1) {
            queue.free = free;
            drop(queue);
            let queue = Arc::clone(&self.0);
            drop(spawn_blocking(move || {
                while let Some(job) = next(&queue) {
                    // The caller of a job that panics sees a closed channel. The other jobs still
                    // run.
                    if panic::catch_unwind(AssertUnwindSafe(job)).is_err() {
                        tracing::error!("a job of the process provider panicked");
                    }
                }
            }));
        }
    }
}

impl fmt::Debug for BlockingPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlockingPool").field("waiting", &locked(&self.0).waiting.len()).finish()
    }
}

fn next(queue: &Mutex<Queue>) -> Option<Job> {
    let mut queue = locked(queue);
    let job = queue.waiting.pop_front();
    queue.free += usize::from(job.is_none());
    job
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_panic_does_not_affect_other_jobs() {
        let pool = BlockingPool::new(1);
        let (sender, result) = oneshot::channel::<()>();
        pool.run(move || {
            let _dropped_when_it_panics = sender;
            panic!("on purpose");
        });
        assert!(result.await.is_err());
        let (sender, result) = oneshot::channel();
        pool.run(move || sender.send(7).unwrap());
        assert_eq!(result.await, Ok(7));
    }
}
