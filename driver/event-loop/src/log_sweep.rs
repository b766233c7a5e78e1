//! Applies `[retention]` to the driver's log files and to the archived output of nodes.

use std::{
    fs, io,
    time::{Duration, SystemTime},
};

use checkpoint::local::paths::StatePaths;
use executor_output::{prune_archives, prune_daily_logs};
use executor_util::task::spawn_blocking;
use reconciler_core::{
    desired::{Retention, RetentionLimit},
    time::Millis,
};
use tokio::time::Instant;

const PERIOD: Duration = Duration::from_mins(1);
/// The start of the names of the driver's log files.
const PREFIX: &str = "levelhead";

/// Sweeps the files off the event loop: when the limits change, and then periodically.
pub(crate) struct LogSweep {
    paths: StatePaths,
    last: Option<(Retention, Instant)>,
}

impl LogSweep {
    pub(crate) const fn new(paths: StatePaths) -> Self {
        Self { paths, last: None }
    }

    pub(crate) fn poll(&mut self, retention: Retention, now: Instant) {
        let is_set =
            retention.logs != RetentionLimit::default() || retention.output.max_age.is_some();
        if !is_set || self.last.is_some_and(|(known, at)| known == retention && now < at + PERIOD) {
            return;
        }
        self.last = Some((retention, now));
        let paths = self.paths.clone();
        drop(spawn_blocking(move || {
            if let Err(error) = sweep(&paths, &retention) {
                tracing::warn!(%error, "cannot apply [retention] to the log files");
            }
        }));
    }
}

fn sweep(paths: &StatePaths, Retention { logs, output, .. }: &Retention) -> io::Result<()> {
    let ago = |age: Millis| SystemTime::now().checked_sub(Duration::from_millis(age.get()));
    let pruned = prune_daily_logs(&paths.logs(), PREFIX, logs.max_age.and_then(ago), logs.max_size);
    if let Some(before) = output.max_age.and_then(ago) {
        for provider in fs::read_dir(paths.providers()).into_iter().flatten() {
            prune_archives(&provider?.path(), before)?;
        }
    }
    pruned
}
