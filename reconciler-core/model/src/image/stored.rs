//! An image on an engine, and the rule that keeps it there.

use alloc::{format, string::String, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::lease::ImageLease;
use crate::id::{PlanHash, ProviderName, RevisionDigest, Uuid};

/// How an image came to its engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ImageOrigin {
    /// Not through this run.
    #[default]
    Other,
    /// This run began a pull and did not see its end, so someone else may have pulled it since.
    Unknown,
    /// This run pulled it, and the engine did not have it before.
    Pulled,
}

/// An image that the run has used or pulled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoredImage {
    /// The host, if the provider has several.
    pub site: Option<String>,
    /// The engine's id. `None` if the backend owns the image.
    pub id: Option<String>,
    /// The run's names that lead to it now, or else its registry digests.
    pub names: Vec<String>,
    /// Its size, including layers that it shares. `None` if the backend owns the image.
    pub bytes: Option<u64>,
    /// How it came to the engine.
    pub origin: ImageOrigin,
    /// The revisions that are or were locked to it.
    pub revisions: Vec<RevisionDigest>,
    /// The containers, other tags and derived images that use it, such as `tag app:old`.
    pub references: Vec<String>,
}

/// Why an image is not pruned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Kept {
    /// Its backend pulls and removes it.
    Backend,
    /// A revision needs it.
    Leased,
    /// Something else on the engine uses it.
    Referenced,
    /// This run did not pull it.
    NotPulled,
    /// This run's pull of it was interrupted.
    Interrupted,
}

impl fmt::Display for Kept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Backend => "the backend owns it",
            Self::Leased => "protected",
            Self::Referenced => "in use on the engine",
            Self::NotPulled => "not pulled by this run",
            Self::Interrupted => "its pull was interrupted",
        })
    }
}

impl StoredImage {
    /// True if `lease` protects this image. A name counts too, because a revision without a lock
    /// resolves it. The provider does not count, because two may share an engine.
    pub fn is_under(&self, lease: &ImageLease) -> bool {
        self.revisions.contains(&lease.revision) || self.names.contains(&lease.image)
    }

    /// The reason to keep it, or `None` if it may be removed.
    pub fn kept(&self, leases: &[ImageLease]) -> Option<Kept> {
        if self.id.is_none() {
            return Some(Kept::Backend);
        }
        if leases.iter().any(|lease| self.is_under(lease)) {
            return Some(Kept::Leased);
        }
        match self.origin {
            ImageOrigin::Other => Some(Kept::NotPulled),
            ImageOrigin::Unknown => Some(Kept::Interrupted),
            ImageOrigin::Pulled => (!self.references.is_empty()).then_some(Kept::Referenced),
        }
    }
}

/// The hash of the plan that removes `images`, in any order.
pub fn prune_hash<'a>(
    run: Uuid,
    images: impl Iterator<Item = (&'a ProviderName, &'a StoredImage)>,
) -> PlanHash {
    let line = |(provider, image): (&ProviderName, &StoredImage)| {
        let [site, id] = [&image.site, &image.id].map(|it| it.as_deref().unwrap_or_default());
        format!("{provider}\t{site}\t{id}\n")
    };
    let mut lines: Vec<String> = images.map(line).collect();
    lines.sort();
    PlanHash::of(format!("image prune\n{run}\n{}", lines.concat()).as_bytes())
}
