//! Lines of output, ready to show.

use std::{ops::Range, sync::Arc};

use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};

/// The log that lines come from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogOrigin {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The ordinal of the attempt.
    pub attempt: u32,
    /// The log within the attempt, such as `stdout`, `stderr` or a hook.
    pub stream: String,
    /// Where the log is stored: a path, a container or an agent.
    pub place: String,
}

/// Consecutive lines of one log, which many runs may share.
#[derive(Debug)]
pub(super) struct Block {
    pub(super) origin: Arc<LogOrigin>,
    pub(super) text: String,
}

/// Lines that one log received at one time.
#[derive(Clone, Debug)]
pub struct LogRun {
    pub(super) block: Arc<Block>,
    pub(super) range: Range<usize>,
    pub(super) time: i64,
}

impl LogRun {
    /// Creates a run from lines that are already redacted. Escape sequences are filtered again.
    pub fn new(origin: LogOrigin, time: i64, lines: &str) -> Self {
        let text: String = lines.lines().map(|line| super::escape::coloured(line) + "\n").collect();
        let range = 0..text.len();
        Self { block: Arc::new(Block { origin: Arc::new(origin), text }), range, time }
    }

    /// The log.
    pub fn origin(&self) -> &Arc<LogOrigin> {
        &self.block.origin
    }

    /// When the lines were written, in microseconds since the Unix epoch.
    pub const fn time(&self) -> i64 {
        self.time
    }

    /// The lines, each with its newline. Tabs and colour sequences are the only other controls.
    pub fn text(&self) -> &str {
        self.block.text.get(self.range.clone()).unwrap_or_default()
    }
}

/// One line of output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogLine {
    /// When it was written, in microseconds since the Unix epoch.
    pub time: i64,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The ordinal of the attempt.
    pub attempt: u32,
    /// The log within the attempt, such as `stdout`, `stderr` or a hook.
    pub stream: String,
    /// The text, without a newline. Tabs and colour sequences are its only controls.
    pub text: String,
}

impl LogLine {
    /// Creates a line.
    pub fn new(time: i64, slot: LogicalNodeId, attempt: u32, stream: &str, text: &str) -> Self {
        Self { time, slot, attempt, stream: stream.to_owned(), text: text.to_owned() }
    }
}

/// The reason why output of a slot is not shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogNoticeKind {
    /// Lines were rotated away before the reader got to them.
    Skipped,
    /// The slot has no log.
    Missing,
    /// The output may contain a secret that cannot be redacted.
    Withheld,
    /// The provider could not read the output.
    Failed,
}

/// Says that output of a slot is not shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogNotice {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The reason.
    pub kind: LogNoticeKind,
    /// A sentence for people, which names the slot.
    pub text: String,
}

/// The next lines of a stream, in time order.
#[derive(Clone, Debug, Default)]
pub struct LogBatch {
    pub(super) runs: Vec<LogRun>,
    pub(super) notices: Vec<LogNotice>,
}

impl LogBatch {
    /// Creates a batch.
    pub const fn new(runs: Vec<LogRun>, notices: Vec<LogNotice>) -> Self {
        Self { runs, notices }
    }

    /// The lines, grouped by write. Unlike [`lines`](Self::lines), this copies nothing.
    pub fn runs(&self) -> &[LogRun] {
        &self.runs
    }

    /// The lines, one by one.
    pub fn lines(&self) -> impl DoubleEndedIterator<Item = LogLine> {
        self.runs.iter().flat_map(|run| {
            let LogOrigin { slot, attempt, stream, .. } = run.origin().as_ref();
            let line = move |text| LogLine::new(run.time, slot.clone(), *attempt, stream, text);
            run.text().lines().map(line)
        })
    }

    /// What is not shown.
    pub fn notices(&self) -> &[LogNotice] {
        &self.notices
    }

    /// True if it has neither lines nor notices.
    pub const fn is_empty(&self) -> bool {
        self.runs.is_empty() && self.notices.is_empty()
    }
}
