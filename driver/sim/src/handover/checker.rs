//! The checks that a driver runs on its own machine. Their results are always somewhat out of date.

use reconciler_core::leadership::Obstacles;

use super::faults::Fault;

/// The interval between checks while nothing changes, in seconds.
pub(super) const PERIOD: u64 = 60;
/// The longest time that a check takes, in seconds.
pub(super) const CHECK_MAX: u64 = 5;

pub(super) struct Check {
    pub(super) began: u64,
    /// The leader's obstacles when it began.
    pub(super) occasion: Obstacles,
    pub(super) fault: Fault,
    pub(super) obstacles: Obstacles,
}

/// Runs one check at a time.
pub(super) struct Checker {
    /// The time that each check takes.
    duration: u64,
    running: Option<Check>,
    pub(super) latest: Option<Check>,
}

impl Checker {
    pub(super) const fn new(duration: u64) -> Self {
        Self { duration, running: None, latest: None }
    }

    /// Ends the running check if its time is over. Begins another one if the latest is old, or if
    /// `is_stale` says so.
    pub(super) fn step(
        &mut self,
        (fault, occasion): (Fault, &Obstacles),
        is_stale: impl Fn(&Check) -> bool,
        now: u64,
    ) {
        if let Some(check) = self.running.take_if(|check| now >= check.began + self.duration) {
            self.latest = Some(check);
        }
        let is_due = self.latest.as_ref().is_none_or(|it| now >= it.began + PERIOD || is_stale(it));
        if is_due && self.running.is_none() {
            let (occasion, obstacles) = (occasion.clone(), fault.obstacles());
            self.running = Some(Check { began: now, occasion, fault, obstacles });
        }
    }

    /// Forgets all checks, as a driver does when it gains or loses the lead.
    pub(super) fn reset(&mut self) {
        *self = Self::new(self.duration);
    }
}
