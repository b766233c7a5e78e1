//! Runs a merge on a thread of its own, so that a flood of output delays nothing else.

use std::{
    future::poll_fn,
    panic::AssertUnwindSafe,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use regex::{Regex, RegexBuilder};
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
/// The most batches that wait to be read.
const BATCHES_MAX: usize = 4;

/// A stream of merged output. Dropping it stops the reading.
#[derive(Debug)]
pub struct LogReader {
    batches: mpsc::Receiver<LogBatch>,
    thread: AssertUnwindSafe<Option<JoinHandle<()>>>,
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
        let grep = query.grep.as_deref().map(compile).transpose()?;
        let (out, batches) = mpsc::channel(BATCHES_MAX);
        let read = async move {
            tokio::select! {
                biased;
                () = out.closed() => {}
                () = forward(Merge::new(Box::new(source), query, grep), &out) => {}
            }
        };
        // Providers open connections that outlive a read, so it uses their runtime. No other task
        // shares the thread, so it need not yield.
        let runtime = Handle::current();
        let thread = thread::Builder::new()
            .name("logs".to_owned())
            .spawn(move || runtime.block_on(unconstrained(read)))
            .map_err(|error| format!("cannot start a thread to read the output: {error}"))?;
        Ok(Self { batches, thread: AssertUnwindSafe(Some(thread)) })
    }

    /// Returns the next lines, or `None` after the last. Dropping the future loses nothing.
    pub async fn next(&mut self) -> Option<LogBatch> {
        self.batches.recv().await
    }
}

impl Drop for LogReader {
    /// Waits for the thread, whose timers would panic if the runtime shut down first.
    fn drop(&mut self) {
        self.batches.close();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that reads the output has panicked");
        }
    }
}

/// The error is a text because that of the released [`LogReader::start`] is.
fn compile(pattern: &str) -> Result<Regex, String> {
    RegexBuilder::new(pattern).size_limit(PATTERN_MAX).build().map_err(|error| {
        let error = error.to_string();
        let why = error.rsplit("error: ").next().unwrap_or_default();
        format!("`{pattern}` is not a valid regular expression: {why}")
    })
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
