//! The revision that a lease was made of, as its provider keeps it.
//!
//! An attempt's identity says nothing of its revision, so a journal that was put back or set aside may give one identity
//! to two specs. A provider keeps no spec from which a digest could be made anew, so the version goes with it (C13).

use alloc::string::{String, ToString};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{desired::revision, id::RevisionDigest};

/// A revision with the version of its digest; as text the digest, behind `VERSION-` unless that is the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct LeaseRevision {
    version: u32,
    digest: RevisionDigest,
}

/// A text that names no revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is no revision")]
pub struct NoRevision;

impl LeaseRevision {
    /// Of a digest that this program made.
    pub const fn new(digest: RevisionDigest) -> Self {
        Self { version: revision::VERSION, digest }
    }

    /// True if it is proven not to be `wanted`; a digest of another version proves nothing (C13).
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
            Some((version, digest)) => (version.parse().map_err(|_odd| NoRevision)?, digest),
            None => (revision::first_version(), text),
        };
        Ok(Self { version, digest: digest.parse().map_err(|_odd| NoRevision)? })
    }
}

impl From<LeaseRevision> for String {
    fn from(made_of: LeaseRevision) -> Self {
        made_of.to_string()
    }
}

impl TryFrom<String> for LeaseRevision {
    type Error = NoRevision;

    fn try_from(text: String) -> Result<Self, NoRevision> {
        text.parse()
    }
}
