//! Detects that a driver exited during a call.

use driver_api::{CallError, RequestError};
use driver_protocol::RefusalKind;

use crate::{
    context::Context,
    output::exit::{Exit, Failure},
};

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

/// The failure of a watch that has ended with `error`. The socket's error is kept unless the driver is
/// known to have exited, because one that is only slow or far away still supervises the run.
pub async fn watch_failure(context: &Context, error: CallError) -> Failure {
    let has_exited = is_gone(&error)
        && matches!(context.attached().await, Ok(None))
        && matches!(context.is_supervised(), Ok(false));
    if !has_exited {
        return error.into();
    }

    Failure::new(Exit::Unavailable, "the driver has exited, so the run is unsupervised")
        .hint("levelhead driver -d")
}
