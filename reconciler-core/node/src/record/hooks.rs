//! Tracks the progress of an attempt's hooks.

use crate::{desired::HookPoint, id::SessionId};
use core::fmt;
use serde::{Deserialize, Serialize};

/// One hook of one session. Marks are ordered as the hooks run within an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HookMark {
    /// The session.
    pub session: SessionId,
    /// The point in the session.
    pub point: HookPoint,
}

impl fmt::Display for HookMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of session {}", self.point.as_str(), self.session)
    }
}

/// The progress of an attempt's hooks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HookFacts {
    /// The last hook that completed, or that a stop continued without.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub passed: Option<HookMark>,
    /// The last hook that completed. Its effects cannot be rolled back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub completed: Option<HookMark>,
    /// A hook that was started and whose outcome is unknown. An operator must resolve it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<HookMark>,
    /// The session that was stopped and whose post-stop hook has yet to run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<SessionId>,
}

impl HookFacts {
    /// Whether no hook progress is recorded.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the hook of `mark` has yet to run. A hook of unknown outcome is never repeated.
    pub fn awaits(&self, mark: HookMark) -> bool {
        self.passed < Some(mark) && self.doubt != Some(mark)
    }

    /// Records that the hook of `mark` completed or was skipped.
    pub(crate) fn pass(&mut self, mark: HookMark) {
        self.passed = self.passed.max(Some(mark));
        if mark.point == HookPoint::PostStop {
            self.stopped = None;
        }
    }
}
