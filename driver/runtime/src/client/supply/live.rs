//! Reads the verdicts of a running driver.

use driver_api::CallError;
use driver_protocol::RefusalKind;
use reconciler_core::supply::ImageVerdict;
use serde::Deserialize;

use crate::client::connection::DriverClient;

#[derive(Deserialize)]
struct Body {
    images: Vec<ImageVerdict>,
}

impl DriverClient {
    /// Returns the driver's last verdict on each image that is wanted.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn supply(&self) -> Result<Vec<ImageVerdict>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.published().borrow().supply()),
            Self::Attached(client) => match client.get::<Body>("/v1/supply").await {
                // A driver of release 0.1 has neither the route nor a policy.
                Err(CallError::Refused(it)) if it.kind == RefusalKind::Invalid => Ok(Vec::new()),
                body => Ok(body?.images),
            },
        }
    }
}
