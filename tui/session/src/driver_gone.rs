//! Detects that a driver exited during a call.

use driver_api::CallError;
use driver_protocol::RefusalKind;

/// The number of successive drivers to try when each exits before responding.
pub const DRIVERS_TRIED: usize = 5;

/// True if the call failed because the driver has exited or is exiting.
pub fn is_gone(error: &CallError) -> bool {
    match error {
        CallError::Broken(_) | CallError::Socket { .. } => true,
        CallError::Refused(refusal) => refusal.kind == RefusalKind::Unavailable,
        CallError::Untrusted { .. } | CallError::Answer(_) | CallError::Call(_) => false,
    }
}
