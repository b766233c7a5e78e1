//! Makes a driver's blocking work, such as reading a secret, deterministic.
//!
//! That work needs a thread, which would race with the simulation. So the two take turns: the thread
//! waits until no task can run, and the simulation then waits until the thread has done all its work.

use std::{
    sync::{Arc, Condvar, Mutex},
    time::Duration,
};

use executor_util::mutex::locked;
use tokio::runtime::Builder;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Thread {
    #[default]
    Absent,
    Waiting,
    Running,
    /// The simulation is over, and no thread waits any more.
    Free,
}

/// The turns of one runtime. Drop it before that runtime, which waits for its thread.
pub(crate) struct Turns(Arc<Shared>);

#[derive(Default)]
struct Shared {
    thread: Mutex<Thread>,
    changed: Condvar,
}

impl Shared {
    fn advance(&self, from: Thread, to: Thread) {
        let mut thread = locked(&self.thread);
        if *thread == from {
            *thread = to;
            self.changed.notify_all();
        }
    }

    fn wait_while(&self, state: Thread) {
        drop(self.changed.wait_while(locked(&self.thread), |thread| *thread == state));
    }
}

impl Turns {
    pub(crate) fn install(builder: &mut Builder) -> Self {
        let shared = Arc::<Shared>::default();

        // A thread ends as soon as it has no work, which ends its turn.
        builder.max_blocking_threads(1).thread_keep_alive(Duration::ZERO);

        // This is the only hook that runs on the simulation's thread when another is spawned.
        let turns = Arc::clone(&shared);
        builder.thread_name_fn(move || {
            turns.advance(Thread::Absent, Thread::Waiting);
            "blocking".to_owned()
        });

        let turns = Arc::clone(&shared);
        builder.on_thread_start(move || turns.wait_while(Thread::Waiting));

        let turns = Arc::clone(&shared);
        builder.on_thread_park(move || {
            turns.advance(Thread::Waiting, Thread::Running);
            turns.wait_while(Thread::Running);
        });

        let turns = Arc::clone(&shared);
        builder.on_thread_stop(move || turns.advance(Thread::Running, Thread::Absent));
        Self(shared)
    }
}

impl Drop for Turns {
    fn drop(&mut self) {
        *locked(&self.0.thread) = Thread::Free;
        self.0.changed.notify_all();
    }
}
