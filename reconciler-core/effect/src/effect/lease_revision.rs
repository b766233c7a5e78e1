//! The revision that a lease was created from, as its provider stores it.
//!
//! An attempt id does not depend on the revision, so a restored or discarded journal can give the
//! same id to two different specs. A provider stores no spec from which to recompute the digest, so
//! the digest's version is stored with it.

use alloc::string::{String, ToString};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{desired::revision, id::RevisionDigest};

/// A revision digest with its version. The text form is `DIGEST` for version 1, else
/// `VERSION-DIGEST`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct LeaseRevision {
    version: u32,
    digest: RevisionDigest,
}

/// A text is not a valid revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a valid revision")]
pub struct NoRevision;

impl LeaseRevision {
    /// Wraps a digest that this program computed.
    pub const fn new(digest: RevisionDigest) -> Self {
        Self { version: revision::VERSION, digest }
    }

    /// Whether this is known to differ from `wanted`. Digests of different versions cannot be
    /// compared.
    pub fn is_other_than(&self, wanted: RevisionDigest) -> bool {
        self.version == revision::VERSION && self.digest != wanted
    }
}

impl fmt::Display for LeaseRevision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !revision::is_first(&self.version) {
            write!(f, "{}-", self.version)?;
        }
        write!(f, "{}", self.digest)
    }
}

impl FromStr for LeaseRevision {
    type Err = NoRevision;

    fn from_str(text: &str) -> Result<Self, NoRevision> {
        let (version, digest) = match text.split_once('-') {
            Some((version, digest)) => (version.parse().map_err(|_invalid| NoRevision)?, digest),
            None => (revision::first_version(), text),
        };
        Ok(Self { version, digest: digest.parse().map_err(|_invalid| NoRevision)? })
    }
}

impl From<LeaseRevision> for String {
    fn from(revision: LeaseRevision) -> Self {
        revision.to_string()
    }
}

impl TryFrom<String> for LeaseRevision {
    type Error = NoRevision;

    fn try_from(text: String) -> Result<Self, NoRevision> {
        text.parse()
    }
}
