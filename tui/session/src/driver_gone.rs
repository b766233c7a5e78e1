//! Detects that a driver exited during a call.

use driver_api::{CallError, RequestError};
use driver_protocol::RefusalKind;

/// The number of successive drivers to try when each exits before responding.
pub const DRIVERS_TRIED: usize = 5;

/// An error from a call to a driver.
pub trait DriverError {
    fn means_gone(&self) -> bool;
}

impl DriverError for CallError {
    fn means_gone(&self) -> bool {
        match self {
            Self::Broken(_) | Self::Socket { .. } => true,
            Self::Refused(refusal) => refusal.kind == RefusalKind::Unavailable,
            Self::Untrusted { .. } | Self::Answer(_) | Self::Call(_) => false,
        }
    }
}

impl DriverError for RequestError {
    fn means_gone(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.kind == RefusalKind::Unavailable,
            Self::Failed(error) => error.means_gone(),
        }
    }
}

/// True if the call failed because the driver has exited or is exiting.
pub fn is_gone(error: &impl DriverError) -> bool {
    error.means_gone()
}
