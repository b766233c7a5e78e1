//! The effects that a resource can get.

use serde::{Deserialize, Serialize};

/// An effect on a resource. Each one is idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceAction {
    /// Creates the resource, or changes it to match its spec.
    Ensure,
    /// Removes the resource, with any data in it.
    Remove,
    /// Makes a verified backup, and only then removes the resource.
    BackUpAndRemove,
}

impl ResourceAction {
    /// A word for this action on a resource that exists, such as `removing`.
    #[doc(hidden)]
    pub const fn doing(self) -> &'static str {
        match self {
            Self::Ensure => "updating",
            Self::Remove => "removing",
            Self::BackUpAndRemove => "backing up and removing",
        }
    }
}
