//! The harms for which a change is refused, and the user's word that overrides one.
//!
//! Such a refusal comes before anything changes. It never applies to a repair, a rollback, an expiry
//! or `down`.

use alloc::{string::String, vec::Vec};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::id::GroupId;

/// A way in which a change would lose data, leak a secret, waste money or succeed only in appearance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hazard {
    /// The run would get secrets or addresses from the env file of another run.
    BorrowedSecrets,
    /// A checkout has changed a value that only `env set` sends to the server.
    ChangedVariable,
    /// A group keeps data in a place that its provider discards.
    DataNotKept,
    /// New nodes would lack a database that the old ones wrote outside their volumes.
    DatabaseLeftBehind,
    /// A group would get an empty volume or folder in place of its data.
    EmptyData,
    /// A secret that has a value would become empty.
    EmptySecret,
    /// New nodes would lack files that the old ones wrote outside their volumes.
    FilesLeftBehind,
    /// A key has no effect on the provider of its group.
    IgnoredKey,
    /// A source lacks its submodules or its large files.
    IncompleteSource,
    /// A gateway would close before the cluster's Ingress works.
    IngressNotReady,
    /// The run's variables were lost with its server.
    LostVariables,
    /// Pages would lack their assets during a deploy.
    MissingAssets,
    /// A newer commit is deployed.
    NewerRelease,
    /// A source or a build context has a private key or a private env file.
    PrivateFile,
    /// A checkout that has never deployed a `file:` secret would replace the server's value.
    ReplacedSecret,
    /// A mount is not the folder that it seems to be, or is shared with other runs.
    SharedMount,
    /// Nothing would notice that the pages of a release fail.
    UnjudgedRelease,
    /// A word in braces looks like a misspelt placeholder.
    UnknownPlaceholder,
    /// A budget would limit nothing, because a provider has no prices.
    UnpricedBudget,
    /// No driver would remain to end a rental, enforce a `ttl` or fire a schedule.
    Unsupervised,
}

impl Hazard {
    /// Every hazard, in the order of the codes.
    pub const ALL: [Self; 20] = [
        Self::BorrowedSecrets,
        Self::ChangedVariable,
        Self::DataNotKept,
        Self::DatabaseLeftBehind,
        Self::EmptyData,
        Self::EmptySecret,
        Self::FilesLeftBehind,
        Self::IgnoredKey,
        Self::IncompleteSource,
        Self::IngressNotReady,
        Self::LostVariables,
        Self::MissingAssets,
        Self::NewerRelease,
        Self::PrivateFile,
        Self::ReplacedSecret,
        Self::SharedMount,
        Self::UnjudgedRelease,
        Self::UnknownPlaceholder,
        Self::UnpricedBudget,
        Self::Unsupervised,
    ];

    /// The hazards that `--force` allows.
    pub const FORCED: [Self; 5] = [
        Self::BorrowedSecrets,
        Self::DatabaseLeftBehind,
        Self::IngressNotReady,
        Self::LostVariables,
        Self::NewerRelease,
    ];

    /// The name in JSON and after `--allow`.
    pub const fn code(self) -> &'static str {
        match self {
            Self::BorrowedSecrets => "borrowed-secrets",
            Self::ChangedVariable => "changed-variable",
            Self::DataNotKept => "data-not-kept",
            Self::DatabaseLeftBehind => "database-left-behind",
            Self::EmptyData => "empty-data",
            Self::EmptySecret => "empty-secret",
            Self::FilesLeftBehind => "files-left-behind",
            Self::IgnoredKey => "ignored-key",
            Self::IncompleteSource => "incomplete-source",
            Self::IngressNotReady => "ingress-not-ready",
            Self::LostVariables => "lost-variables",
            Self::MissingAssets => "missing-assets",
            Self::NewerRelease => "newer-release",
            Self::PrivateFile => "private-file",
            Self::ReplacedSecret => "replaced-secret",
            Self::SharedMount => "shared-mount",
            Self::UnjudgedRelease => "unjudged-release",
            Self::UnknownPlaceholder => "unknown-placeholder",
            Self::UnpricedBudget => "unpriced-budget",
            Self::Unsupervised => "unsupervised",
        }
    }

    const fn bit(self) -> u32 {
        1_u32.wrapping_shl(self as u32)
    }
}

impl fmt::Display for Hazard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

/// A word that is the code of no [`Hazard`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownHazard;

impl fmt::Display for UnknownHazard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the codes are {}", Hazard::ALL.map(Hazard::code).join(", "))
    }
}

impl core::error::Error for UnknownHazard {}

impl FromStr for Hazard {
    type Err = UnknownHazard;

    fn from_str(code: &str) -> Result<Self, UnknownHazard> {
        Self::ALL.into_iter().find(|hazard| hazard.code() == code).ok_or(UnknownHazard)
    }
}

/// The hazards that the user accepts for one command. In JSON it is a list of codes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Hazard>", into = "Vec<Hazard>")]
pub struct Allowed(u32);

impl Allowed {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// True if the check for `hazard` is overridden.
    pub const fn contains(self, hazard: Hazard) -> bool {
        self.0 & hazard.bit() != 0
    }

    /// The members, in the order of their codes.
    pub fn hazards(self) -> impl Iterator<Item = Hazard> {
        Hazard::ALL.into_iter().filter(move |hazard| self.contains(*hazard))
    }
}

impl FromIterator<Hazard> for Allowed {
    fn from_iter<I: IntoIterator<Item = Hazard>>(hazards: I) -> Self {
        Self(hazards.into_iter().fold(0, |bits, hazard| bits | hazard.bit()))
    }
}

impl From<Vec<Hazard>> for Allowed {
    fn from(hazards: Vec<Hazard>) -> Self {
        hazards.into_iter().collect()
    }
}

impl From<Allowed> for Vec<Hazard> {
    fn from(allowed: Allowed) -> Self {
        allowed.hazards().collect()
    }
}

/// A hazard that shows in the text of a cluster file. The file stays valid, so that its run can be managed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The kind of harm.
    pub hazard: Hazard,
    /// The group whose new nodes would suffer it. `None` stands for the whole run.
    pub group: Option<GroupId>,
    /// The problem, with its place in the file.
    pub message: String,
    /// The edit that removes it.
    pub repair: String,
}

#[cfg(test)]
mod tests {
    use super::{Allowed, Hazard};

    #[test]
    fn code_is_the_same_in_json_and_on_the_command_line() {
        for hazard in Hazard::ALL {
            assert_eq!(serde_json::to_value(hazard).unwrap(), hazard.code());
            assert_eq!(hazard.code().parse(), Ok(hazard));
        }
    }

    #[test]
    fn allowing_one_hazard_allows_no_other() {
        for hazard in Hazard::ALL {
            let allowed = Allowed::from_iter([hazard]);
            assert!(allowed.hazards().eq([hazard]));
        }
    }
}
