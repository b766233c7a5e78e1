//! The console's inputs ([`Msg`]) and outputs ([`Cmd`]).

use std::{collections::BTreeMap, sync::Arc};

use driver_protocol::released::{Edit, RunView};
use reconciler_core::{
    id::{GroupId, LogicalNodeId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
pub use tui_kit::{key::Key, style::time::Moment};

use super::model::{confirm::Confirmed, release::ConfirmedRelease};
use crate::connection::{Lost, Reply};

/// An input to the console.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Msg {
    /// A key press, and the time it was read.
    Key(Key, Moment),
    /// A mouse click, counted from the top left cell.
    Click {
        /// The column.
        column: u16,
        /// The row.
        row: u16,
    },
    /// The result of [`Cmd::Save`]: the file names, or an error message.
    Saved(Result<String, String>),
    /// The terminal was resized.
    Resize {
        /// Columns.
        width: u16,
        /// Rows.
        height: u16,
    },
    /// A connection to the driver is being established.
    Connecting,
    /// A new snapshot of the run.
    Snapshot(Arc<RunView>),
    /// The connection is open, but the driver has sent nothing since this time.
    Lagging(Timestamp),
    /// The driver cannot be reached.
    LinkLost(Lost),
    /// A reply to a request.
    Reply(Reply),
    /// The current time.
    Tick(Moment),
    /// A frame that reflects all earlier messages has been drawn.
    Painted(Moment),
    /// Statistics of the last frame. Sent only while they are displayed.
    Perf(Perf),
    /// The terminal was closed.
    Hangup,
    /// A termination signal was received.
    Terminate(i32),
    /// SIGTSTP was received.
    Stop,
    /// The process was resumed after a suspension.
    Resumed,
}

/// Frame statistics, shown by the `:perf` command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Perf {
    /// The time taken to render and write the frame, in microseconds.
    pub micros: u64,
    /// The bytes written for the frame.
    pub bytes: u64,
    /// The number of queued key presses.
    pub keys: usize,
    /// The number of queued replies.
    pub replies: usize,
}

/// A side effect for the event loop to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cmd {
    /// Requests a plan. Changes nothing.
    Plan {
        /// The request id.
        id: u64,
        /// The edit to plan.
        edit: Edit,
    },
    /// Applies a confirmed plan.
    Apply(Confirmed),
    /// Inspects a held node or group. Changes nothing.
    Survey {
        /// The request id.
        id: u64,
        /// The slot or group.
        subject: String,
    },
    /// Releases the holds that the user confirmed.
    Release(ConfirmedRelease),
    /// Requests the open operations. Changes nothing.
    Operations {
        /// The request id.
        id: u64,
    },
    /// Requests the driver's explanation of a node. Changes nothing.
    Explain {
        /// The request id.
        id: u64,
        /// The node to explain.
        subject: LogicalNodeId,
    },
    /// Writes counts to the cluster file.
    WriteBack {
        /// The request id.
        id: u64,
        /// The new counts. Includes only groups that the file declares.
        counts: BTreeMap<GroupId, u32>,
    },
    /// Copies text to the user's clipboard.
    Copy(String),
    /// Writes texts to new files.
    Save {
        /// The file name without its extension.
        stem: String,
        /// The extension and contents of each file.
        parts: Vec<(&'static str, String)>,
    },
    /// Reconnects to the driver immediately.
    Reconnect,
    /// Redraws the whole screen.
    Redraw,
    /// Restores the terminal and suspends the process.
    Suspend,
    /// Exits the console.
    Quit(Farewell),
}

/// The reason the console exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Farewell {
    /// The user quit.
    Asked,
    /// The terminal was closed.
    HungUp,
    /// This signal was received.
    Signal(i32),
}
