//! Joins the leases of a run with the images that its providers report.

use std::time::Duration;

use driver_protocol::{FactView, ImageView, ImagesView};
use executor_plugin::{AccessError, ImageStore};
use futures_util::future::join_all;
use reconciler_core::{
    id::{GroupId, ProviderName, Uuid},
    image::{ImageLease, StoredImage, leases, prune_hash},
    tree::CollectTree as _,
};

use super::published::Snapshot;
use crate::backend::Providers;

/// Shorter than the timeout of a request, so that a silent engine hides no other.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

impl Snapshot {
    /// The leases that protect images. Takes time proportional to the number of nodes.
    pub fn image_leases(&self) -> Vec<ImageLease> {
        leases(&self.cluster, &self.shape, &self.undo)
    }

    /// Lists the engines of `providers`.
    #[doc(hidden)]
    pub async fn images(&self, providers: &Providers) -> ImagesView {
        let (run, leases) = (self.shape.uuid, self.image_leases());
        let mut listings = Vec::new();
        // A group's `vast.image` says nothing about its nodes at a provider without images.
        let providers: Vec<_> =
            providers.iter().filter(|(_, it)| it.capabilities().images).collect();
        for (name, provider) in &providers {
            listings.push(list(name, provider.image_store(), run, &leases));
        }
        let (mut images, mut unlisted) = (Vec::new(), Vec::new());
        for ((provider, _), listing) in providers.iter().zip(join_all(listings).await) {
            for found in listing {
                match found {
                    Ok(stored) => images.push(view(provider, stored, &leases)),
                    Err(why) => unlisted.push(format!("provider {provider}: {why}")),
                }
            }
        }
        images.sort_by_cached_key(|it| (it.place(), it.name().to_owned(), it.short_id()));
        let unused = images.iter().filter(|image| image.kept.is_none());
        let hash = prune_hash(run, unused.map(|image| (&image.provider, &image.stored)));
        ImagesView { images, unlisted, hash, non_exhaustive: () }
    }
}

async fn list(
    provider: &ProviderName,
    store: Option<&dyn ImageStore>,
    run: Uuid,
    leases: &[ImageLease],
) -> Vec<Result<StoredImage, AccessError>> {
    let Some(store) = store else { return of_backend(provider, leases) };
    let listed = tokio::time::timeout(LIST_TIMEOUT, store.images(run)).await;
    listed.unwrap_or_else(|_late| vec![Err(AccessError::failed("it did not respond in time"))])
}

/// The images of a provider that knows only their names.
fn of_backend(
    provider: &ProviderName,
    leases: &[ImageLease],
) -> Vec<Result<StoredImage, AccessError>> {
    let own = leases.iter().filter(|lease| lease.provider == *provider);
    let distinct: std::collections::BTreeSet<_> =
        own.map(|lease| lease.image.clone()).collect_tree();
    let unsized_image = |name| {
        let mut image = StoredImage::default();
        image.names.push(name);
        Ok(image)
    };
    distinct.into_iter().map(unsized_image).collect()
}

fn view(provider: &ProviderName, stored: StoredImage, leases: &[ImageLease]) -> ImageView {
    let own = leases.iter().filter(|lease| stored.is_under(lease)).cloned().collect();
    ImageView {
        provider: provider.clone(),
        kept: stored.kept(leases),
        leases: own,
        stored,
        non_exhaustive: (),
    }
}

/// The facts about the images that are kept so that `group` can go back.
pub(super) fn image_facts(leases: &[ImageLease], group: &GroupId) -> Vec<FactView> {
    let own = leases.iter().filter(|lease| lease.group == *group);
    own.filter_map(ImageLease::remark).map(|text| FactView::text("image lease", text)).collect()
}
