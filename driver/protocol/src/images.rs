//! The images of a run, and the result of pruning them.

use reconciler_core::{
    id::{PlanHash, ProviderName},
    image::{ImageLease, Kept, StoredImage},
};
use serde::{Deserialize, Serialize};

/// The images that a run uses or has pulled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagesView {
    /// The images, by provider, host and name.
    pub images: Vec<ImageView>,
    /// For each engine that could not be listed, the reason.
    pub unlisted: Vec<String>,
    /// The hash of the plan that removes the images which nothing keeps.
    pub hash: PlanHash,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl ImagesView {
    /// The images that a prune would remove.
    pub fn unused(&self) -> impl Iterator<Item = &ImageView> {
        self.images.iter().filter(|image| image.kept.is_none())
    }
}

/// One image on one engine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageView {
    /// The provider.
    pub provider: ProviderName,
    /// The image as the provider reports it.
    #[serde(flatten)]
    pub stored: StoredImage,
    /// The leases that protect it.
    pub leases: Vec<ImageLease>,
    /// Why a prune would keep it. `None` if it would be removed.
    pub kept: Option<Kept>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl ImageView {
    /// The first name, or `-` for an image that has none left.
    pub fn name(&self) -> &str {
        self.stored.names.first().map_or("-", String::as_str)
    }

    /// The first twelve digits of the id, or `-`.
    pub fn short_id(&self) -> String {
        format!("{:.12}", self.stored.id.as_deref().unwrap_or("-").trim_start_matches("sha256:"))
    }

    /// The provider, followed by the host if there is one.
    pub fn place(&self) -> String {
        let site = self.stored.site.as_ref().map(|site| format!("/{site}"));
        format!("{}{}", self.provider, site.unwrap_or_default())
    }
}

/// The result of a confirmed prune.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PrunedView {
    /// The images that were removed.
    pub removed: Vec<ImageView>,
    /// For each image of the plan that was not removed, its name and the reason.
    pub failed: Vec<String>,
}
