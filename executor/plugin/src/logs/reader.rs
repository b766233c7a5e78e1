//! Runs a merge on a thread of its own, so that a flood of output delays nothing else.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    task::Poll,
    time::{Duration, Instant},
};

use regex::RegexBuilder;
use tokio::{runtime::Handle, sync::mpsc, task::unconstrained, time::timeout};

use super::{
    batch::LogBatch,
    merge::Merge,
    source::{LogQuery, LogSource},
};

/// The interval at which the fleet is checked for new slots.
const REFRESH: Duration = Duration::from_millis(250);
/// The largest compiled `grep` pattern, in bytes.
const PATTERN_MAX: usize = 1 << 20;

/// A stream of merged output. Dropping it stops the reading.
#[derive(Debug)]
pub struct LogReader {
    batches: mpsc::Receiver<LogBatch>,
    /// Locked while the thread works. Once it is set, the thread no longer touches the runtime,
    /// which may then shut down.
    is_dropped: Arc<Mutex<bool>>,
}

impl LogReader {
    /// Starts reading. Must be called within a runtime.
    ///
    /// # Errors
    /// Describes what is wrong with `query`.
    pub fn start(source: impl LogSource, query: LogQuery) -> Result<Self, String> {
        if query.follow && query.previous {
            return Err("previous attempts cannot be followed".to_owned());
        }
        let compile = |pattern: &String| {
            RegexBuilder::new(pattern).size_limit(PATTERN_MAX).build().map_err(|error| {
                let error = error.to_string();
                let why = error.rsplit("error: ").next().unwrap_or_default();
                format!("`{pattern}` is not a valid regular expression: {why}")
            })
        };
        let grep = query.grep.as_ref().map(compile).transpose()?;
        let (out, batches) = mpsc::channel(4);
        let reader = Self { batches, is_dropped: Arc::default() };
        let (is_dropped, runtime) = (Arc::clone(&reader.is_dropped), Handle::current());
        drop(tokio::task::spawn_blocking(move || {
            let mut work = pin!(unconstrained(async {
                tokio::select! {
                    biased;
                    () = out.closed() => {}
                    () = forward(Merge::new(Box::new(source), query, grep), &out) => {}
                }
            }));
            runtime.block_on(poll_fn(|cx| {
                let is_dropped = is_dropped.lock().unwrap_or_else(PoisonError::into_inner);
                if *is_dropped { Poll::Ready(()) } else { work.as_mut().poll(cx) }
            }));
        }));
        Ok(reader)
    }

    /// Returns the next lines, or `None` after the last. Dropping the future loses nothing.
    pub async fn next(&mut self) -> Option<LogBatch> {
        self.batches.recv().await
    }
}

impl Drop for LogReader {
    fn drop(&mut self) {
        self.batches.close();
        *self.is_dropped.lock().unwrap_or_else(PoisonError::into_inner) = true;
    }
}

async fn forward(mut merge: Merge, out: &mpsc::Sender<LogBatch>) {
    let mut refreshed = Instant::now();
    while !merge.is_closed() {
        if refreshed.elapsed() >= REFRESH {
            merge.refresh();
            refreshed = Instant::now();
        }
        match timeout(REFRESH, poll_fn(|cx| merge.poll_batch(cx))).await {
            Ok(Some(batch)) => {
                if out.send(batch).await.is_err() {
                    return;
                }
            }
            Ok(None) => return,
            Err(_idle) => {}
        }
    }
}
