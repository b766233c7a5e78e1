//! The variables of a run as its server stores them, and the effect of a change on the deployed groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
};

pub use executor_secret::variables::Listed;
use executor_secret::variables::{EnvReference, OwnedVariables, RunVariables, Seed};
use reconciler_core::{
    desired::{ClusterShape, SecretRef},
    id::{GroupId, RevisionDigest},
    redact::MARK,
    release::{BootEdit, EnvFiles},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

pub use crate::assemble::wiring::Wiring;
use crate::delivered::{self, SecretValues};

/// One version of a run's variables. It holds secrets, so it has no `Debug`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredVariables {
    /// Rises with each change. It is zero until the first deploy.
    pub version: u64,
    pub values: RunVariables,
    pub wiring: Wiring,
    /// The secrets that the driver reads only when it starts, such as the key of a provider.
    pub of_driver: BTreeSet<SecretRef>,
    /// The last changes of `env`, oldest first. Releases do not record these: a change that
    /// replaces no node makes none, and a move takes only the newest version along.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
}

/// The variables that one `env set` or `env unset` has changed, as they were before.
#[derive(Clone, Serialize, Deserialize)]
pub struct Change {
    pub names: BTreeSet<String>,
    pub before: RunVariables,
}

/// The variable that `secret` reads. It is empty for a file.
pub fn name_of(secret: &SecretRef) -> &str {
    match secret {
        SecretRef::Env(text) => EnvReference::name_of(text),
        SecretRef::File(_) => "",
    }
}

/// A group could not be filled with the new values.
#[derive(Debug, thiserror::Error)]
#[error("group `{group}` cannot take this change: {problem}")]
pub struct UnfitGroup {
    group: GroupId,
    problem: String,
}

/// The effect of other values on a live shape.
#[derive(Default)]
pub struct Rewiring {
    pub groups: BTreeMap<GroupId, BootEdit>,
    /// The keys with a changed variable that keep their values until the next `up`.
    pub later: BTreeSet<String>,
}

impl StoredVariables {
    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        delivered::read_private(path)
    }

    /// The variables of a run that an earlier version has deployed, as far as that kept them.
    pub fn adopted(files: &EnvFiles, secrets: &SecretValues) -> Self {
        let mut values = RunVariables::default();
        // The references of a value from several files could not be made again.
        let whole = files.iter().filter(|(_, file)| {
            file.values().flat_map(|kept| &kept.uses).all(|name| file.contains_key(name))
        });
        for (path, file) in whole {
            let mut known = BTreeMap::new();
            for (name, kept) in file {
                let secret = secrets.references().find(|reference| {
                    matches!(reference, SecretRef::Env(text) if EnvReference::name_of(text) == name && EnvReference::files_of(text).last() == Some(path))
                });
                let value = match kept.value.as_deref() {
                    Some(MARK) => secret.and_then(|secret| secrets.value_of(secret)),
                    plain => plain,
                };
                if kept.value.as_deref() == Some(MARK) && !kept.uses.is_empty() {
                    values.secret_names.insert(name.clone());
                }
                known.insert(name.clone(), value.map(str::to_owned));
            }
            values.adopt(path, known);
        }
        Self { values, ..Self::default() }
    }

    /// The values as the server sees them.
    pub fn owned(&self) -> Arc<OwnedVariables> {
        Arc::new(OwnedVariables { run: self.values.clone(), checkout: None, seed: Seed::default() })
    }

    /// A digest of each value that the env files of a checkout cannot bring back.
    pub fn only_by_hand(&self) -> BTreeMap<&str, RevisionDigest> {
        self.values.only_by_hand(|name| !self.wiring.overridden_in(name, &self.values).is_empty())
    }

    pub fn list(&self) -> Vec<Listed> {
        self.wiring.list(&self.owned())
    }

    /// Keeps the variables that the file uses as credentials secret after that use has ended.
    pub fn remember_credentials(&mut self) {
        self.values.secret_names.extend(self.wiring.credentials.iter().cloned());
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The changes that take the groups of `live` from these variables to `next`. The variables `named`
    /// are written even if they are the same in both, since a rollback may have restored other values.
    pub fn rewire(
        &self,
        next: &Self,
        named: &BTreeSet<String>,
        live: &ClusterShape,
    ) -> Result<Rewiring, UnfitGroup> {
        let mut rewiring = Rewiring::default();
        let owners = [self.owned(), next.owned()];
        for group in live.groups() {
            let name = &group.group;
            let [old, new] = owners.each_ref().map(|owner| next.wiring.fill(name.as_str(), owner));
            let new = new.map_err(|report| {
                let problem = report
                    .iter()
                    .map(|problem| problem.message.to_string())
                    .next()
                    .unwrap_or_default();
                UnfitGroup { group: name.clone(), problem }
            })?;
            // The change may be the one that repairs it.
            let old = old.unwrap_or_default();
            let mut edit = BootEdit {
                env: changes(&old.env, &new.env, named),
                secret_env: changes(&old.secret_env, &new.secret_env, named),
                command: None,
            };
            // A rollback may have given the group a variable that the run no longer has.
            for key in named.iter().filter(|key| self.wiring.is_left_to_files(name.as_str(), key)) {
                edit.env.entry(key.clone()).or_default();
                edit.secret_env.entry(key.clone()).or_default();
            }
            if old.command != new.command && old.command == group.spec.boot.command {
                edit.command = Some([old.command, new.command]);
            } else if old.command != new.command {
                rewiring.later.insert(format!("group.{name}.boot.command"));
            }
            rewiring.groups.insert(name.clone(), edit);
        }
        let lists = [self.list(), next.list()];
        for (name, keys) in &self.wiring.other_keys {
            let [old, new] = lists.each_ref().map(|list| list.iter().find(|row| row.name == *name));
            // A secret is filled in when it is used.
            let is_reference = [old, new].iter().all(|row| row.is_some_and(|row| row.is_secret));
            if old.map(|row| &row.value) != new.map(|row| &row.value) && !is_reference {
                rewiring.later.extend(keys.iter().cloned());
            }
        }
        Ok(rewiring)
    }
}

fn changes<T: Clone + PartialEq>(
    old: &BTreeMap<String, T>,
    new: &BTreeMap<String, T>,
    named: &BTreeSet<String>,
) -> BTreeMap<String, Option<T>> {
    let changed = old
        .keys()
        .chain(new.keys())
        .filter(|key| old.get(*key) != new.get(*key) || named.contains(*key));
    changed.map(|key| (key.clone(), new.get(key).cloned())).collect_tree()
}
