//! The channels between the console and a driver.
//!
//! Only the latest snapshot is kept, so a slow console never delays a pass. Replies are never
//! dropped.

use std::{collections::BTreeMap, sync::Arc};

use driver_protocol::{
    RecoveryOperationView, ReleaseView, RunView,
    released::{self, Edit, ExplainView, PlanView, Refusal},
};
use reconciler_core::{
    id::{Generation, GroupId, LogicalNodeId, PlanHash},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, mpsc, watch};

/// The console's end of the connection.
#[derive(Debug)]
pub struct ConsoleLink {
    /// The connection state, including the latest snapshot.
    pub snapshots: watch::Receiver<LinkState>,
    /// Requests to the driver.
    pub requests: mpsc::UnboundedSender<Request>,
    /// Replies from the driver.
    pub replies: mpsc::UnboundedReceiver<Reply>,
    /// Notified to skip the reconnect delay.
    pub again: Arc<Notify>,
}

/// State of the connection to the driver.
#[derive(Clone, Debug)]
pub enum LinkState {
    /// No snapshot has been received yet.
    Connecting,
    /// Connected, with the latest snapshot.
    Live(Arc<released::RunView>),
    /// Connected, but nothing has been received since this time. The driver may be stuck.
    Lagging(Timestamp),
    /// The driver cannot be reached; the last snapshot stays on screen.
    Lost(Lost),
}

/// A [`ConsoleLink`] whose snapshots have all their fields.
#[doc(hidden)]
#[derive(Debug)]
pub struct DriverLink {
    pub snapshots: watch::Receiver<Connection>,
    pub requests: mpsc::UnboundedSender<Request>,
    pub replies: mpsc::UnboundedReceiver<Reply>,
    pub again: Arc<Notify>,
}

/// The [`LinkState`] of a [`DriverLink`].
#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum Connection {
    Connecting,
    Live(Arc<RunView>),
    Lagging(Timestamp),
    Lost(Lost),
}

impl From<&LinkState> for Connection {
    fn from(state: &LinkState) -> Self {
        match state {
            LinkState::Connecting => Self::Connecting,
            LinkState::Live(view) => Self::Live(Arc::new(view.as_ref().clone().into())),
            LinkState::Lagging(since) => Self::Lagging(*since),
            LinkState::Lost(lost) => Self::Lost(lost.clone()),
        }
    }
}

/// Details of a lost connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lost {
    /// The time the connection was lost.
    pub since: Timestamp,
    /// The cause, in one line.
    pub why: String,
    /// True if the driver responds but its version is incompatible.
    #[serde(default)]
    pub incompatible: bool,
    /// The next reconnect attempt.
    #[serde(default)]
    pub retry: Option<Retry>,
}

impl Lost {
    /// Creates a lost connection with no retry scheduled.
    pub fn new(since: Timestamp, why: impl Into<String>) -> Self {
        Self { since, why: why.into(), incompatible: false, retry: None }
    }
}

/// A scheduled reconnect attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// The attempt number, counted from 1.
    pub nth: u32,
    /// The time of the attempt.
    pub at: Timestamp,
}

/// A request to the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The id, which is echoed in the reply.
    pub id: u64,
    /// The operation requested.
    pub ask: Ask,
}

/// An operation that the console can request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// Plans an edit. Changes nothing.
    Plan(Edit),
    /// Applies an edit if its plan still has this hash.
    Apply {
        /// The edit that was planned.
        edit: Edit,
        /// The hash that was shown and confirmed.
        hash: PlanHash,
        /// The confirmation text, if a guardrail requires one. A second line, if there is one,
        /// is the reason for a maintenance override.
        typed: Option<String>,
    },
    /// Inspects a held slot or group, or with `confirm` releases its holds.
    Release {
        /// The slot or group.
        subject: String,
        /// The hash of the inspection that the user confirmed.
        confirm: Option<PlanHash>,
    },
    /// Lists the open operations.
    Operations,
    /// Explains a node's state.
    Explain(LogicalNodeId),
    /// Writes these counts to the cluster file.
    WriteBack(BTreeMap<GroupId, u32>),
}

/// A reply from the driver, with the id of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The reply to [`Ask::Plan`].
    Plan(u64, Result<Box<PlanView>, Refusal>),
    /// The reply to [`Ask::Apply`]: the new generation.
    Applied(u64, Result<Generation, Refusal>),
    /// The reply to [`Ask::Release`]: the holds that would be, or were, released.
    Release(u64, Result<Box<ReleaseView>, Refusal>),
    /// The reply to [`Ask::Operations`].
    Operations(u64, Result<Vec<RecoveryOperationView>, Refusal>),
    /// The reply to [`Ask::Explain`].
    Explained(u64, Result<Box<ExplainView>, Refusal>),
    /// The reply to [`Ask::WriteBack`]: the path of the file.
    Written(u64, Result<String, Refusal>),
}
