//! The output of a slot, as a provider reads it.

use reconciler_model::id::{LogicalNodeId, Uuid};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::NodeRef;

/// A request for the output of one slot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogRequest {
    /// The run.
    pub run: Uuid,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The slot's attempts that have a lease now. Empty if it has only saved output.
    pub attempts: Vec<NodeRef>,
    /// The number of lines to start with, from the end of each source. `None` for all.
    pub tail: Option<usize>,
    /// Skips output from before this time, in microseconds since the Unix epoch. With `follow`, it
    /// also asks for the saved output of attempts that finished since.
    pub since: Option<i64>,
    /// True to keep sending new output.
    pub follow: bool,
    /// True for the saved output of finished attempts instead of the current ones.
    pub previous: bool,
    /// True if sources that are stored apart should be sent one after the other, not by time.
    pub by_source: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl LogRequest {
    /// A request for all output of the slot's current attempts.
    pub const fn new(run: Uuid, slot: LogicalNodeId, attempts: Vec<NodeRef>) -> Self {
        let (follow, previous, by_source) = (false, false, false);
        Self {
            run,
            slot,
            attempts,
            tail: None,
            since: None,
            follow,
            previous,
            by_source,
            non_exhaustive: (),
        }
    }
}

/// A part of the output of one source. It is not redacted, and may end within a line.
///
/// A chunk without bytes says that the source exists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogChunk {
    /// The ordinal of the attempt.
    pub attempt: u32,
    /// The source within the attempt, such as `stdout`, `stderr` or a hook.
    pub stream: String,
    /// Where the output is stored, for people: a path or the name of a container.
    pub place: String,
    /// When the first byte was written, in microseconds since the Unix epoch.
    pub time: i64,
    /// The offset and time of each later write in `bytes`, in ascending order.
    pub later: Vec<(usize, i64)>,
    /// The output.
    pub bytes: Vec<u8>,
    /// How the chunk relates to the source's earlier output.
    pub start: ChunkStart,
    /// True if the source ends here, which completes its last line.
    pub is_last: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// What precedes a [`LogChunk`]. After a cut, a chunk may start within a secret.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ChunkStart {
    /// Nothing, or the previous chunk.
    #[default]
    Continues,
    /// Possibly output that is not sent, such as the lines before `tail`.
    Cut,
    /// Output that was deleted before it could be sent.
    Lost,
}

impl LogChunk {
    /// Creates a chunk that was written at one time.
    pub fn new(attempt: u32, stream: &str, time: i64, bytes: Vec<u8>) -> Self {
        Self { attempt, stream: stream.to_owned(), time, bytes, ..Self::default() }
    }

    /// Says that a provider that follows a slot has sent all that there is for now.
    ///
    /// The output of other slots waits for this, or for a second of silence, to stay in time order.
    pub fn caught_up() -> Self {
        Self::default()
    }

    #[doc(hidden)]
    pub const fn is_caught_up(&self) -> bool {
        self.stream.is_empty() && self.bytes.is_empty()
    }
}

/// Receives a slot's output in time order. It is bounded, so a slow reader slows the provider.
pub type LogSender = mpsc::Sender<LogChunk>;
