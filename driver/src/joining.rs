//! Whose time to join is running; `last_lines` keeps the list, and asks them.

use reconciler_core::{
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::Side,
};

use crate::timed::Timed;

/// Who is to join, by the time to ask.
pub(crate) type Joining = Timed<(LogicalNodeId, Side), (LogicalNodeId, AttemptId, SessionId)>;
