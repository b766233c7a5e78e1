//! Names the secrets and env files that belong to a release. No secret value is stored here.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::Releases;
use crate::{
    desired::{BootSpec, NodeSpec, SecretRef, compact_serde::is_default, settings::code::Source},
    id::{GroupId, RevisionDigest},
    util::tree::CollectTree as _,
};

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
    /// The id of the run's variables on the server.
    #[serde(skip_serializing_if = "is_default")]
    pub variables: Option<String>,
    /// The names among them that `env set` has given a value.
    #[serde(skip_serializing_if = "is_default")]
    pub set_by_hand: BTreeSet<String>,
    /// The names whose values win over `boot.env`.
    #[serde(skip_serializing_if = "is_default")]
    pub overriding: BTreeSet<String>,
    /// The secrets that get another value.
    #[serde(skip_serializing_if = "is_default")]
    pub rotated: BTreeSet<SecretRef>,
}

impl Values {
    pub(crate) const NONE: Self = Self {
        secrets: None,
        env_files: BTreeMap::new(),
        variables: None,
        set_by_hand: BTreeSet::new(),
        overriding: BTreeSet::new(),
        rotated: BTreeSet::new(),
    };
}

/// The keys of one group that `env` changes. `None` removes a variable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootEdit {
    pub env: BTreeMap<String, Option<String>>,
    pub secret_env: BTreeMap<String, Option<SecretRef>>,
    /// The command with the old values, and with the new ones.
    pub command: Option<[Vec<String>; 2]>,
}

impl BootEdit {
    pub fn between(old: &BootSpec, new: &BootSpec) -> Self {
        Self {
            env: changes(&old.env, &new.env),
            secret_env: changes(&old.secret_env, &new.secret_env),
            command: (old.command != new.command)
                .then(|| [old.command.clone(), new.command.clone()]),
        }
    }

    /// The part that changes those of the variables `names` which `boot` has.
    #[must_use]
    pub fn replacing(&self, boot: &BootSpec, names: &BTreeSet<String>) -> Self {
        let replaced = &names_of(boot) & names;
        let mut part = Self { command: None, ..self.clone() };
        part.env.retain(|name, _| replaced.contains(name));
        part.secret_env.retain(|name, _| replaced.contains(name));
        part
    }

    pub fn apply(&self, spec: &mut NodeSpec) {
        let before = names_of(&spec.boot);
        let boot = &mut spec.boot;
        patch(&mut boot.env, &self.env);
        patch(&mut boot.secret_env, &self.secret_env);
        if let Some([old, new]) = &self.command
            && boot.command == *old
        {
            boot.command.clone_from(new);
        }
        if let Some(mut source) = spec.source()
            && source.setup_env.iter().any(|name| name == Source::ALL_VARIABLES)
        {
            let after = names_of(&spec.boot);
            source.setup_env.retain(|name| after.contains(name) || !before.contains(name));
            source.setup_env.extend(after.difference(&before).cloned());
            source.setup_env.sort();
            *spec = spec.clone().with_source(source);
        }
    }
}

/// The variables that the user has named.
fn names_of(boot: &BootSpec) -> BTreeSet<String> {
    boot.env
        .keys()
        .chain(boot.secret_env.keys())
        .filter(|name| !name.starts_with("LEVELHEAD_"))
        .cloned()
        .collect_tree()
}

fn changes<T: Clone + PartialEq>(
    old: &BTreeMap<String, T>,
    new: &BTreeMap<String, T>,
) -> BTreeMap<String, Option<T>> {
    let mut all = BTreeMap::new();
    for name in old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)) {
        all.insert(name.clone(), new.get(name).cloned());
    }
    all
}

fn patch<T: Clone>(table: &mut BTreeMap<String, T>, changes: &BTreeMap<String, Option<T>>) {
    for (name, value) in changes {
        match value {
            Some(value) => table.insert(name.clone(), value.clone()),
            None => table.remove(name),
        };
    }
}

/// Release 0.1.4's form of [`ValuesInUse::untried`], with one set for all secrets of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallback {
    pub revision: RevisionDigest,
    pub set: String,
    /// True once an update has tried the new values. Otherwise it has no effect.
    pub is_active: bool,
}

/// One variable as a checkout offers it to the run. Each value is a digest, or `None` if it is unset.
#[derive(Clone, Copy, Debug)]
pub struct Offer {
    pub of_run: Option<RevisionDigest>,
    pub of_checkout: Option<RevisionDigest>,
    /// False if this checkout has never deployed the variable's file.
    pub has_deployed: bool,
    /// The value that the checkout had at its last deploy.
    pub at_last_deploy: Option<RevisionDigest>,
    /// True if the run once had the checkout's value, and has replaced it.
    pub was_replaced: bool,
    pub is_empty: bool,
}

impl Offer {
    /// True if the checkout has changed the value since its own last deploy, and the run lacks that
    /// change. A line that is removed counts only if it had the run's value.
    pub fn is_unsent(&self) -> bool {
        let is_changed = self.has_deployed && self.at_last_deploy != self.of_checkout;
        let was_outdated = self.of_checkout.is_none() && self.at_last_deploy != self.of_run;
        is_changed && !was_outdated && self.of_checkout != self.of_run
    }

    /// True if the run takes the checkout's value of a secret that `env set` cannot send, such as a
    /// file. Only a checkout that knew the run's value can erase that or bring an earlier one back.
    pub fn is_taken(&self) -> bool {
        if self.of_checkout == self.of_run
            || (self.has_deployed && self.at_last_deploy == self.of_run)
        {
            return true;
        }
        let is_unchanged = self.has_deployed && self.at_last_deploy == self.of_checkout;
        let erases = self.of_checkout.is_none() || (self.is_empty && self.of_run.is_some());
        !(is_unchanged || erases || self.was_replaced)
    }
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
    /// True if the staged values came without new code, and so wait for no migration.
    #[serde(skip_serializing_if = "is_default")]
    pub is_refresh: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub fallbacks: BTreeMap<GroupId, Fallback>,
    /// By the revision of a service, its secrets whose current value no release has tried, each with
    /// the set that has the last tried one.
    #[serde(skip_serializing_if = "is_default")]
    pub untried: BTreeMap<RevisionDigest, BTreeMap<SecretRef, String>>,
    /// For each secret that has changed, the first release that had its present value.
    #[serde(skip_serializing_if = "is_default")]
    pub changed_in: BTreeMap<SecretRef, u64>,
}

impl ValuesInUse {
    pub(crate) const NONE: Self = Self {
        current: Values::NONE,
        staged: None,
        preparing: None,
        on_trial: BTreeMap::new(),
        is_unproven: false,
        is_refresh: false,
        fallbacks: BTreeMap::new(),
        untried: BTreeMap::new(),
        changed_in: BTreeMap::new(),
    };

    /// The values that the next change builds on.
    pub fn newest(&self) -> &Values {
        self.staged.as_ref().filter(|staged| staged.variables.is_some()).unwrap_or(&self.current)
    }

    /// Every set of secrets or variables that is still needed.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        let variables = self
            .staged
            .iter()
            .chain([&self.current])
            .filter_map(|values| values.variables.as_deref());
        self.sets().chain(variables)
    }

    /// The set of secrets for the nodes of `revision`.
    pub fn set_of(&self, revision: RevisionDigest) -> Option<&str> {
        let own = self.on_trial.get(&revision).and_then(Option::as_deref);
        let fallback =
            self.fallbacks.values().find(|old| old.is_active && old.revision == revision);
        own.or(fallback.map(|old| old.set.as_str())).or(self.current.secrets.as_deref())
    }

    /// Like [`Self::set_of`], for one secret, which may be untried.
    pub fn set_with(&self, revision: RevisionDigest, secret: &SecretRef) -> Option<&str> {
        let tried = self.untried.get(&revision).and_then(|sets| sets.get(secret));
        tried.map(String::as_str).or(self.set_of(revision))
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
        all.chain(staged)
            .filter_map(Option::as_deref)
            .chain(self.fallbacks.values().map(|old| old.set.as_str()))
            .chain(self.untried.values().flat_map(BTreeMap::values).map(String::as_str))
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
