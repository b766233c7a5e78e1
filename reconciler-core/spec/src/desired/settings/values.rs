//! Names the secrets and env files that belong to a release. No secret value is stored here.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
};

use serde::{Deserialize, Serialize};

use super::releases::Releases;
use crate::{desired::compact_serde::is_default, id::RevisionDigest};

/// The variables of env files, by path and name.
pub type EnvFiles = BTreeMap<String, BTreeMap<String, KeptVariable>>;

/// Enough of a variable to resolve the cluster file in a checkout that lacks its env file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeptVariable {
    /// The redaction mark for a secret. `None` if the cluster file did not use the variable.
    #[serde(skip_serializing_if = "is_default")]
    pub value: Option<String>,
    /// The variables that it was made from.
    #[serde(skip_serializing_if = "is_default")]
    pub uses: BTreeSet<String>,
}

/// The values that a checkout has sent to the driver's server. Empty for any other run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Values {
    /// The id of a set of secrets on the server. A deploy has one only if it changes a secret.
    #[serde(skip_serializing_if = "is_default")]
    pub secrets: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub env_files: EnvFiles,
}

impl Values {
    pub(crate) const NONE: Self = Self { secrets: None, env_files: BTreeMap::new() };
}

/// Keeps the values of a deploy from older nodes until that deploy has succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ValuesInUse {
    /// Those of the last deploy that succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub current: Values,
    /// Those of the deploy that is being rolled out.
    #[serde(skip_serializing_if = "is_default")]
    pub staged: Option<Values>,
    /// The set of secrets of the release that is preparing.
    #[serde(skip_serializing_if = "is_default")]
    pub preparing: Option<String>,
    /// The revisions of the deploys since the last success, each with its set of secrets.
    #[serde(skip_serializing_if = "is_default")]
    pub on_trial: BTreeMap<RevisionDigest, Option<String>>,
    /// True from the confirmation of a deploy until one has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub is_unproven: bool,
}

impl ValuesInUse {
    pub(crate) const NONE: Self = Self {
        current: Values::NONE,
        staged: None,
        preparing: None,
        on_trial: BTreeMap::new(),
        is_unproven: false,
    };

    /// The set of secrets for the nodes of `revision`.
    pub fn set_of(&self, revision: RevisionDigest) -> Option<&str> {
        let own = self.on_trial.get(&revision).and_then(Option::as_deref);
        own.or(self.current.secrets.as_deref())
    }

    /// The set of secrets for the setup of the release that is preparing.
    pub fn set_of_setup(&self) -> Option<&str> {
        self.preparing.as_deref().or(self.current.secrets.as_deref())
    }

    /// True if the nodes of `revision` must not get a value that was changed since the last success.
    pub fn protects(&self, revision: RevisionDigest) -> bool {
        self.is_unproven && !self.on_trial.contains_key(&revision)
    }

    /// Every set of secrets that is still needed.
    pub fn sets(&self) -> impl Iterator<Item = &str> {
        let staged = self.staged.iter().map(|staged| &staged.secrets);
        let all = self.on_trial.values().chain([&self.current.secrets, &self.preparing]);
        all.chain(staged).filter_map(Option::as_deref)
    }
}

impl Releases {
    /// The env files for a checkout that lacks them.
    pub fn env_files(&self) -> EnvFiles {
        let mut files = self.values.staged.clone().unwrap_or_default().env_files;
        files.extend(self.values.current.env_files.clone());
        files
    }
}
