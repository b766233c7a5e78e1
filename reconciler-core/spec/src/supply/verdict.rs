//! The result of checking an image.

use alloc::{format, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    id::{GroupId, RevisionDigest},
    redact::Redacted,
};

/// The result of one check. Its text does not depend on the time, so a plan's hash can cover it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The name of the check, such as `signature`.
    pub check: String,
    /// True if the image passed.
    pub passed: bool,
    /// The evidence, or the reason for the failure.
    pub text: Redacted,
    /// The digests of the keys and statements that the result rests on.
    pub evidence: Vec<String>,
}

/// The result of all checks of one image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ImageVerdict {
    /// The group that runs the image.
    pub group: GroupId,
    /// The revision of the group.
    pub revision: RevisionDigest,
    /// The image's name, as configured.
    pub image: String,
    /// The digest that was checked, if one is known.
    pub digest: Option<String>,
    /// The result of each check.
    pub findings: Vec<Finding>,
    /// True if a check failed because a registry or provider could not be reached.
    pub is_transient: bool,
}

impl Finding {
    /// The result of the check `check`.
    pub fn new(check: &str, result: Result<String, String>) -> Self {
        let passed = result.is_ok();
        let (Ok(text) | Err(text)) = result;
        Self { check: check.into(), passed, text: Redacted::new(&text), evidence: Vec::new() }
    }
}

impl ImageVerdict {
    /// A verdict without findings, which allows nothing.
    pub const fn new(group: GroupId, revision: RevisionDigest, image: String) -> Self {
        Self { group, revision, image, digest: None, findings: Vec::new(), is_transient: false }
    }

    /// True if the image may run.
    pub fn is_allowed(&self) -> bool {
        !self.findings.is_empty() && self.findings.iter().all(|finding| finding.passed)
    }

    /// The image, with the digest that was checked.
    pub fn name(&self) -> String {
        match self.digest.as_ref().filter(|digest| !self.image.ends_with(digest.as_str())) {
            Some(digest) => format!("{} ({digest})", self.image),
            None => self.image.clone(),
        }
    }

    /// One line with all the evidence if the image is allowed, and with the failures if not.
    pub fn summary(&self) -> String {
        let is_allowed = self.is_allowed();
        let shown = self.findings.iter().filter(|finding| finding.passed == is_allowed);
        let texts: Vec<_> = shown.map(|finding| finding.text.as_str()).collect();
        let result = match (is_allowed, self.is_transient) {
            (true, _) => "is allowed",
            (false, true) => "cannot be checked now, and is refused",
            (false, false) => "is refused",
        };
        format!("image {} {result} by [supply]: {}", self.name(), texts.join("; "))
    }
}
