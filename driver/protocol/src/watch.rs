//! The stream format of `GET /v1/watch`: one JSON object per line.

use reconciler_core::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{delta::RunDelta, run::RunView};

/// One line of a watch stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum WatchLine {
    /// The full state of the run. It replaces everything received before.
    Snapshot {
        /// The cursor for resuming the watch after this line.
        cursor: String,
        /// The run.
        view: Box<RunView>,
    },
    /// The change since the previous line.
    Delta {
        /// The cursor for resuming the watch after this line.
        cursor: String,
        /// The change.
        delta: Box<RunDelta>,
    },
    /// Some changes were missed. A snapshot follows.
    Gap {
        /// The reason, on one line.
        why: String,
    },
    /// A heartbeat: nothing has changed.
    Alive {
        /// The driver's time.
        at: Timestamp,
    },
    /// The driver is shutting down. This is the last line.
    End {
        /// The reason, on one line.
        why: String,
    },
}
