//! Image requests, which the driver makes while it computes and confirms a plan.

use std::time::Duration;

use reconciler_core::{
    effect::EffectFailure,
    id::{ProviderName, RevisionDigest},
};

/// The content id of the image, if it is known.
///
/// A failure of class `Invalid` means that the image is unavailable. Any other failure means that
/// its availability is unknown.
pub type ImageResponse = Result<Option<String>, EffectFailure>;

/// A request to resolve, pull or lock the image of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageRequest {
    /// The provider to ask.
    pub provider: ProviderName,
    /// The revision that runs the image.
    pub revision: RevisionDigest,
    /// The image name, as configured.
    pub image: String,
    /// The action to take.
    pub want: ImageWant,
    /// The time limit for a pull.
    pub timeout: Duration,
}

/// The action of an [`ImageRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImageWant {
    /// Returns the id that the revision is locked to, or else resolves the name. Changes nothing.
    Locked,
    /// Resolves the name, ignoring any lock. Changes nothing.
    Present,
    /// Locks the revision to this id.
    Lock(String),
    /// Pulls the image if needed, and locks the revision to it.
    Fetch,
    /// Removes the lock, so that the revision's next node resolves the name again.
    Unlock,
}
