//! The output of a slot, as a provider reads it.

use reconciler_core::id::{LogicalNodeId, Uuid};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::NodeRef;

/// A request for the output of one slot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogRequest {
    /// The run.
    pub run: Uuid,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The slot's attempts that have a lease now. Empty if it has only saved output.
    pub attempts: Vec<NodeRef>,
    /// The number of lines to start with, from the end of each source. `None` for all.
    pub tail: Option<usize>,
    /// Skips output from before this time, in microseconds since the Unix epoch.
    pub since: Option<i64>,
    /// True to keep sending new output.
    pub follow: bool,
    /// True for the saved output of finished attempts instead of the current ones.
    pub previous: bool,
}

impl LogRequest {
    /// A request for all output of the slot's current attempts.
    pub const fn new(run: Uuid, slot: LogicalNodeId, attempts: Vec<NodeRef>) -> Self {
        Self { run, slot, attempts, tail: None, since: None, follow: false, previous: false }
    }
}

/// Output that one source wrote at one time. It is not redacted, and may end within a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogChunk {
    /// The ordinal of the attempt.
    pub attempt: u32,
    /// The source, such as `stdout`, `stderr` or a hook.
    pub stream: String,
    /// When it was written, in microseconds since the Unix epoch.
    pub time: i64,
    /// The output.
    pub bytes: Vec<u8>,
}

impl LogChunk {
    /// Creates a chunk.
    pub fn new(attempt: u32, stream: &str, time: i64, bytes: Vec<u8>) -> Self {
        Self { attempt, stream: stream.to_owned(), time, bytes }
    }
}

/// Receives a slot's output in time order. It is bounded, so a slow reader slows the provider.
pub type LogSender = mpsc::Sender<LogChunk>;
