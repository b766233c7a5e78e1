//! Image requests, which the driver makes while it computes and confirms a plan.

use std::time::Duration;

use reconciler_model::{
    desired::NodeSpec,
    effect::{Certainty, EffectFailure, FailureClass},
    id::{GroupId, ProviderName, RevisionDigest},
};
use serde::{Deserialize, Serialize};

use super::prepare::Stage;

/// The content id of the image, if it is known.
///
/// A failure of class `Invalid` means that the image is unavailable. Any other failure means that
/// its availability is unknown, except for [`ImageRequest::unlocked`].
pub type ImageResponse = Result<Option<String>, EffectFailure>;

/// Begins the message of [`ImageRequest::unlocked`].
const UNLOCKED: &str = "Nodes may run different images, because the tag of ";

/// A request to resolve, pull or lock the image of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageRequest {
    /// The provider to ask.
    pub provider: ProviderName,
    /// The revision that runs the image.
    pub revision: RevisionDigest,
    /// The image name, as configured. If the group sets a platform, a space and that follow.
    pub image: String,
    /// The action to take.
    pub want: ImageWant,
    /// The longest time that a pull may make no progress.
    pub timeout: Duration,
}

impl ImageRequest {
    /// The value of [`Self::image`] for nodes with `spec`.
    pub fn image_of(spec: &NodeSpec) -> String {
        let parts = spec.shape.image.clone().into_iter().chain(spec.container().platform);
        parts.collect::<Vec<_>>().join(" ")
    }

    /// The response of a provider that cannot resolve `image`, but whose nodes may still get it. The
    /// plan goes ahead, and shows the message.
    pub fn unlocked(image: &str, why: &str) -> EffectFailure {
        let message = format!("{UNLOCKED}{image} is not locked: {why}").into();
        EffectFailure { certainty: Certainty::Definite, class: FailureClass::NotFound, message }
    }

    /// True if `failure` comes from [`Self::unlocked`].
    pub fn is_unlocked(failure: &EffectFailure) -> bool {
        // tidy: reads a released type that has no other field for it
        failure.message.as_str().starts_with(UNLOCKED)
    }
}

/// The state of a pull that is in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullProgress {
    /// The image name.
    pub image: String,
    /// The number of layers, as far as it is known.
    pub layers: usize,
    /// The number of layers that are downloaded and unpacked.
    pub layers_done: usize,
    /// The size of the layers whose download has begun.
    pub bytes: u64,
    /// The number of bytes downloaded.
    pub bytes_done: u64,
    /// Set if this is the preparation of a machine instead of a pull. `image` is then empty.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preparing: Option<Preparing>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preparing {
    pub group: GroupId,
    pub host: Option<String>,
    #[serde(flatten)]
    pub stage: Stage,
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
