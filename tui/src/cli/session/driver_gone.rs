//! How a driver that ended under a call is recognised, and how many more are asked then.

use driver::{api::CallError, view::RefusalKind};

/// How many drivers are asked one after the other for the same, where each ends before it answers.
pub(crate) const DRIVERS_TRIED: usize = 5;

/// True if a call brought no answer because the driver has ended, or does so.
pub(crate) fn is_gone(error: &CallError) -> bool {
    match error {
        CallError::Broken(_) | CallError::Socket { .. } => true,
        CallError::Refused(refusal) => refusal.kind == RefusalKind::Unavailable,
        CallError::Untrusted { .. } | CallError::Answer(_) | CallError::Call(_) => false,
    }
}
