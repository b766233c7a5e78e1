//! Access to the images that a provider keeps on its engines.

use reconciler_model::{id::Uuid, image::StoredImage};

use super::node::AccessError;
use crate::traits::BoxFuture;

/// Lists and removes images. A provider whose backend owns the images has none.
pub trait ImageStore: Send + Sync {
    /// The images that `run` has used or pulled, with one error for each engine that cannot be
    /// listed. Changes nothing.
    fn images(&self, run: Uuid) -> BoxFuture<'_, Vec<Result<StoredImage, AccessError>>>;

    /// Removes `image` without force. Fails unless a new listing shows it exactly as given, and it
    /// may be pruned. The caller has checked the run's leases.
    fn remove_image<'a>(
        &'a self,
        run: Uuid,
        image: &'a StoredImage,
    ) -> BoxFuture<'a, Result<(), AccessError>>;
}
