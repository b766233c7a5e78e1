//! Repeats the [checks](super::checks) of this machine in the background.

use std::{
    fmt, thread,
    time::{Duration, Instant},
};

use checkpoint::read_journal;
use driver_controller::options::Options;
use reconciler_core::{id::Generation, leadership::Obstacles, tree::CollectTree as _};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::checks::{Findings, check, missing_files};

/// The interval between checks while nothing changes. Each one connects to every provider.
const PERIOD: Duration = Duration::from_mins(1);

/// The result of one check.
pub(super) struct Checked {
    pub(super) began: Instant,
    /// The occasion that it was started for.
    pub(super) occasion: Obstacles,
    pub(super) obstacles: Obstacles,
}

/// Runs one check at a time. Dropping it ends that check.
pub(super) struct Checker {
    pub(super) options: Options,
    running: Option<(Instant, Obstacles, oneshot::Receiver<Findings>)>,
    latest: Option<Checked>,
    is_due: bool,
    /// The generation and the sets of the shape whose files were last looked for.
    seen: Option<(Generation, Vec<String>)>,
}

impl Checker {
    pub(super) const fn new(options: Options) -> Self {
        Self { options, running: None, latest: None, is_due: false, seen: None }
    }

    /// Makes the next poll start a check, unless one is running.
    pub(super) const fn hasten(&mut self) {
        self.is_due = self.running.is_none();
    }

    /// Call it when the copy of the journal has changed. If a new shape needs files that are missing,
    /// the last result gets those obstacles at once, and another check starts, which fetches code.
    pub(super) fn follow_shape(&mut self) {
        let shape = read_journal(self.options.paths.dir()).and_then(|journal| journal.shape());
        let Ok(Some(row)) = shape else { return };
        let sets = row.shape.origin().releases.values.files().map(str::to_owned).collect();
        let seen = Some((row.shape.generation, sets));
        if std::mem::replace(&mut self.seen, seen) == self.seen {
            return;
        }
        let missing = missing_files(&self.options, &row.shape);
        if missing.is_empty() {
            return;
        }
        self.running = None;
        self.is_due = true;
        if let Some(latest) = &mut self.latest {
            latest.obstacles.extend(missing.into_keys());
        }
    }

    /// Ends the running check, and forgets the last result.
    pub(super) fn reset(&mut self) {
        (self.running, self.latest) = (None, None);
    }

    /// Returns the latest result. A check starts if that is old, or if the `occasion` has changed:
    /// the obstacles that the leader has or suspects.
    pub(super) fn poll(&mut self, occasion: &Obstacles) -> Option<&Checked> {
        if let Some((began, occasion, mut result)) = self.running.take() {
            match result.try_recv() {
                Ok(findings) => self.finish(began, occasion, findings),
                Err(TryRecvError::Empty) => self.running = Some((began, occasion, result)),
                Err(TryRecvError::Closed) => {}
            }
        }
        let is_current = |it: &Checked| it.occasion == *occasion && it.began.elapsed() < PERIOD;
        if self.running.is_none() && (self.is_due || !self.latest.as_ref().is_some_and(is_current))
        {
            self.is_due = false;
            self.running = Some((Instant::now(), occasion.clone(), spawn(self.options.clone())));
        }
        self.latest.as_ref()
    }

    fn finish(&mut self, began: Instant, occasion: Obstacles, findings: Findings) {
        for (obstacle, why) in &findings {
            if self.latest.as_ref().is_none_or(|it| !it.obstacles.contains(obstacle)) {
                tracing::warn!("this driver {obstacle}: {why}");
            }
        }
        self.latest =
            Some(Checked { began, occasion, obstacles: findings.into_keys().collect_tree() });
    }
}

/// A check has a runtime of its own, so that the connections of its providers end with it.
fn spawn(options: Options) -> oneshot::Receiver<Findings> {
    let (mut result, received) = oneshot::channel();
    let body = move || {
        let built = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let Ok(runtime) = built else { return };
        let findings = runtime.block_on(async {
            tokio::select! {
                () = result.closed() => None,
                findings = Box::pin(check(options)) => Some(findings),
            }
        });
        runtime.shutdown_background();
        drop(findings.map(|findings| result.send(findings)));
    };
    if let Err(error) = thread::Builder::new().name("checks".to_owned()).spawn(body) {
        tracing::debug!(%error, "cannot start the checks of this driver");
    }
    received
}

impl fmt::Debug for Checker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checker").finish_non_exhaustive()
    }
}
