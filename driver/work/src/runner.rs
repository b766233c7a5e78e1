//! Runs all kinds of work for one driver.

use tokio::time::Instant;

use crate::{
    lane::{AnyLane, Lane},
    work::{Driver, Wake, Work},
};

/// Owns the tasks, timers, retries, limits and logs of all work. Dropping it cancels that work.
pub struct Runner<D> {
    lanes: Vec<Box<dyn AnyLane<D>>>,
    wake: Wake,
}

impl<D: Driver + 'static> Runner<D> {
    /// `wake` is called whenever a task has ended.
    pub fn new(wake: Wake) -> Self {
        Self { lanes: Vec::new(), wake }
    }

    pub fn register<W: Work<D>>(&mut self) {
        self.lanes.push(Box::new(Lane::<D, W>::new()));
    }

    /// Folds the results that have arrived. Call it before a pass.
    pub fn fold_results(&mut self, driver: &mut D) {
        for lane in &mut self.lanes {
            lane.fold_results(driver);
        }
    }

    /// Starts the items that are due and get a permit. Call it after a pass, and after a commit.
    pub fn start_due(&mut self, driver: &mut D) {
        for lane in &mut self.lanes {
            lane.start_due(driver, &self.wake);
        }
    }

    /// When the next item falls due.
    pub fn next_at(&self) -> Option<Instant> {
        self.lanes.iter().filter_map(|lane| lane.next_at()).min()
    }

    /// See [`Work::delays_exit`].
    pub fn delays_exit(&self) -> bool {
        self.lanes.iter().any(|lane| lane.delays_exit())
    }

    /// Cancels all work, and starts none again.
    pub fn stop(&mut self) {
        self.lanes.clear();
    }
}
