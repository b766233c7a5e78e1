//! Whose time to join is running; `last_lines` keeps the list, and asks them.

use reconciler_core::{
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::AttemptSide,
};

use crate::util::deadline_map::DeadlineMap;

/// Who is to join, by the time to ask.
pub(crate) type Joining =
    DeadlineMap<(LogicalNodeId, AttemptSide), (LogicalNodeId, AttemptId, SessionId)>;
