//! Lists the support bundles on a driver's machine.

use driver_api::CallError;
use driver_protocol::{BundleView, RefusalKind, support::BundlesBody};

use crate::client::connection::DriverClient;

impl DriverClient {
    /// Returns the bundles that were made on the driver's machine and still exist, oldest first.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn bundles(&self) -> Result<Vec<BundleView>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(BundleView::all(&handle.reach().paths)),
            Self::Attached(client) => match client.get::<BundlesBody>("/v1/support").await {
                // A driver of release 0.1 does not have the route.
                Err(CallError::Refused(it)) if it.kind == RefusalKind::Invalid => Ok(Vec::new()),
                body => Ok(body?.bundles),
            },
        }
    }
}
