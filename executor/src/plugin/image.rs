//! What a provider is asked about the image of a revision, before a plan is shown and as it is confirmed (D16).

use std::time::Duration;

use reconciler_core::{
    effect::EffectFailure,
    id::{ProviderName, RevisionDigest},
};

/// The id of the image's content, where that is known. A failure of class `Invalid` says that it cannot be had, any
/// other that nobody can tell.
pub type ImageResponse = Result<Option<String>, EffectFailure>;

/// One question about an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageRequest {
    /// Who is asked.
    pub provider: ProviderName,
    /// The revision that runs it.
    pub revision: RevisionDigest,
    /// Its name.
    pub image: String,
    /// What is wanted.
    pub want: ImageWant,
    /// How long it may take to fetch it.
    pub timeout: Duration,
}

/// What is wanted of an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImageWant {
    /// What the revision is locked to, or else what the name means; changes nothing.
    Locked,
    /// What the name means now; changes nothing.
    Present,
    /// The revision runs this content from now on.
    Lock(String),
    /// It is fetched, and the revision runs that from now on.
    Fetch,
    /// The next node of the revision looks it up anew.
    Unlock,
}
