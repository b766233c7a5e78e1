//! Recognises the slot holds under which the driver keeps inspecting or retrying.

use super::record::NodeRecord;
use crate::hold::{Hold, HoldCode};

impl NodeRecord {
    /// The hold on a cleanup that keeps failing and is still being retried.
    pub(crate) fn retried_cleanup(&self) -> Option<&Hold> {
        let hold = self.hold.as_deref()?;
        (hold.code == HoldCode::CleanupRefused && self.retry.is_some()).then_some(hold)
    }

    /// The hold on an ambiguous effect or a failing cleanup that three tries did not resolve.
    pub(crate) fn stalled(&self) -> Option<&Hold> {
        let hold = self.hold.as_deref()?;
        let ambiguous = hold.code == HoldCode::Implausible && self.ambiguity.is_some();
        if ambiguous { Some(hold) } else { self.retried_cleanup() }
    }
}
