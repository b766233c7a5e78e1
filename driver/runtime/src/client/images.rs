//! Lists images with or without a driver, and prunes them through one.

use driver_api::{CallError, wire::PruneCall};
use driver_controller::options::Options;
use driver_protocol::{ImagesView, PrunedView, RefusalKind, images::LeasesBody};
use reconciler_core::{id::PlanHash, image::ImageLease};

use crate::client::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
};

impl DriverClient {
    /// Asks the engines for the images that the run uses or has pulled.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn images(&self) -> Result<ImagesView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.images().await?),
            Self::Attached(client) => client.get("/v1/images").await,
        }
    }

    /// Returns the leases on images, without asking an engine.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn image_leases(&self) -> Result<Vec<ImageLease>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.published().borrow().image_leases()),
            Self::Attached(client) => match client.get::<LeasesBody>("/v1/images/leases").await {
                // A driver of release 0.1 does not have the route.
                Err(CallError::Refused(it)) if it.kind == RefusalKind::Invalid => Ok(Vec::new()),
                body => Ok(body?.leases),
            },
        }
    }

    /// Removes the unused images of the listing that has `hash`. The events name `who`.
    ///
    /// # Errors
    /// Fails, and removes nothing, if other images are unused by now. Also fails if the driver
    /// stops.
    pub async fn prune_images(&self, hash: PlanHash, who: String) -> Result<PrunedView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.prune_images(hash, &who).await?),
            Self::Attached(client) => {
                client.change("/v1/images/prune", &PruneCall { hash, who }).await
            }
        }
    }
}

impl Offline {
    /// Like [`DriverClient::images`]. Takes no lock and writes nothing.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn images(&self, options: &Options) -> Result<ImagesView, OfflineError> {
        let (providers, state) = self.checked_controller(options, false)?;
        let snapshot = self.publish(state, (options.clock)());
        Ok(snapshot.images(&providers).await)
    }

    /// Like [`DriverClient::image_leases`], from the journal.
    pub fn image_leases(&self, options: &Options) -> Vec<ImageLease> {
        self.published(&options.run, options.uuid, (options.clock)()).image_leases()
    }
}
