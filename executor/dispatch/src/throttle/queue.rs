//! A FIFO queue of jobs. Its worker task runs only while the queue is not empty.
//!
//! The queue needs no bound: a slot has at most one effect and one inspection in flight.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
};

use crate::job::Job;

/// The queued jobs, and whether a worker is running.
#[derive(Default)]
pub(crate) struct Queue(Mutex<State>);

#[derive(Default)]
struct State {
    waiting: VecDeque<Job>,
    has_worker: bool,
}

impl Queue {
    /// Adds `job`. Returns true if the caller must start a worker.
    pub(crate) fn push(&self, job: Job) -> bool {
        let mut state = self.state();
        state.waiting.push_back(job);
        !std::mem::replace(&mut state.has_worker, true)
    }

    /// True if jobs are waiting. Otherwise the worker is unregistered and must exit.
    pub(crate) fn keep_working(&self) -> bool {
        let mut state = self.state();
        state.has_worker = !state.waiting.is_empty();
        state.has_worker
    }

    /// The next job, unless the queue was drained meanwhile.
    pub(crate) fn pop(&self) -> Option<Job> {
        self.state().waiting.pop_front()
    }

    /// Removes and returns all jobs.
    pub(crate) fn drain(&self) -> Vec<Job> {
        self.state().waiting.drain(..).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
