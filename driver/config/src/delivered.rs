//! The file and the secrets of a run whose driver is on a server.
//!
//! `up` resolves the file in the user's checkout, where its overlays, variables and secrets are. The
//! server keeps the result beside a readable copy of the file, and uses it in place of that copy.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use executor_secret::{
    Secrets, Shipped,
    variables::{EnvReference, OwnedVariables},
};
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::create_private_dir;
use reconciler_core::{
    desired::{BootSpec, ClusterShape, SecretRef},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};

use crate::{Inputs, OnEdit, ReadError, Resolved, Startup};

const FILE: &str = ".levelhead-file.json";
const SECRETS: &str = ".levelhead-secrets.json";
/// Has the sets of secrets and variables that the journal names, each under its id.
const SETS: &str = ".levelhead-secret-sets";
/// The variables of the last change that succeeded.
pub const VARIABLES: &str = ".levelhead-variables.json";
/// The variables of the last `up`, which may have failed.
pub const OFFERED: &str = ".levelhead-offered-variables.json";
/// Beside the project. It keeps the id of a set from revealing its values.
pub const SALT: &str = "salt.json";

/// The file of the set of secrets or variables `id`.
pub fn set_path(base: &Path, id: &str) -> PathBuf {
    base.join(SETS).join(id)
}

/// The id of a set with this content. Without the secret `salt`, it does not help to guess the values.
pub fn set_id(content: &[u8], salt: &[u8]) -> String {
    hex::encode(&Sha256::new().chain_update(salt).chain_update(content).finalize()[..12])
}

pub fn keep_set(base: &Path, id: &str, content: &[u8]) -> io::Result<()> {
    create_private_dir(&base.join(SETS))?;
    write_private(&set_path(base, id), content)
}

pub(crate) fn read_private<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    let Some(bytes) = Some(path).filter(|path| path.exists()).map(fs::read).transpose()? else {
        return Ok(None);
    };
    // The parser's message may quote a value.
    serde_json::from_slice(&bytes).map_err(|_error| io::ErrorKind::InvalidData.into())
}

/// A resolved file. Its origin names the checkout that it came from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Delivered {
    pub startup: Startup,
    pub shape: ClusterShape,
    pub digest: String,
    /// The files that it was made from, relative to its folder, and whether each existed.
    #[serde(default)]
    files: BTreeMap<PathBuf, bool>,
    /// The SSH address at which the checkout has reached this server.
    #[serde(default)]
    pub server: Option<String>,
    /// The files that were sent with it, relative to its folder.
    #[serde(default)]
    pub named: BTreeSet<PathBuf>,
    /// The number of servers in `driver.standby`.
    #[serde(default)]
    pub standbys: usize,
}

impl Delivered {
    /// `inputs` are those that `file` was resolved with.
    pub fn new(file: &Resolved, inputs: &Inputs) -> Self {
        // The server finds a run by its name.
        let inputs = &Inputs { uuid: None, ..inputs.clone() };
        let (startup, shape) = (Startup::of(file, inputs), file.shape_to_apply(inputs));
        let folder = file.files.first().and_then(|own| own.parent()).unwrap_or(Path::new(""));
        let describe =
            |path: &PathBuf| (path.strip_prefix(folder).unwrap_or(path).to_owned(), path.exists());
        let files = file.files.iter().map(describe).collect_tree();
        let digest = file.loaded.digest.clone();
        let standbys = file.driver.standby.len();
        Self { startup, shape, digest, files, server: None, named: BTreeSet::new(), standbys }
    }

    /// An optional env file that `earlier` was made with and this one without, if nodes would lose
    /// variables. Git usually ignores such a file, so a new checkout lacks it.
    pub fn lost_variables<'a>(
        &'a self,
        earlier: &'a Self,
    ) -> Option<(&'a Path, BTreeSet<&'a str>)> {
        let mut missing = self.files.iter().filter(|(_, exists)| !**exists).map(|(path, _)| path);
        let file = missing.find(|path| earlier.files.get(*path) == Some(&true))?;
        let names = |boot: &'a BootSpec| -> BTreeSet<&'a str> {
            boot.env.keys().chain(boot.secret_env.keys()).map(String::as_str).collect_tree()
        };
        let mut lost = BTreeSet::new();
        for group in self.shape.groups() {
            let Some(before) = earlier.shape.group(&group.group) else { continue };
            lost.extend(&names(&before.spec.boot) - &names(&group.spec.boot));
        }
        (!lost.is_empty()).then_some((file, lost))
    }

    /// The one that stands for the cluster file `file`, if any.
    pub fn beside(file: &Path) -> Result<Option<Self>, ReadError> {
        let path = file.with_file_name(FILE);
        if !path.exists() {
            return Ok(None);
        }
        let read = fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        read.map_err(|source| ReadError::Io { path, source })
    }

    /// The files in `base` that a driver with this file reads, relative to `base`. This file comes
    /// before its readable copy, which a driver must never apply.
    pub fn paths_in(&self, base: &Path) -> io::Result<Vec<PathBuf>> {
        let mut paths = Vec::from([SECRETS, VARIABLES, OFFERED].map(PathBuf::from));
        for entry in if_found(fs::read_dir(base.join(SETS)))?.into_iter().flatten() {
            paths.push(Path::new(SETS).join(entry?.file_name()));
        }
        paths.push(FILE.into());
        paths.extend(self.named.iter().cloned());
        Ok(paths)
    }

    /// True if `folder` has one, and so is the project of a driver on a server.
    pub fn is_in(folder: &Path) -> bool {
        folder.join(FILE).exists()
    }

    pub fn write_beside(&self, file: &Path) -> io::Result<()> {
        write_private(&file.with_file_name(FILE), &serde_json::to_vec(self)?)
    }

    /// The content of the cluster file `file`. Only `up` applies it, never a reload.
    pub fn into_resolved(self, file: &Path) -> Resolved {
        let mut resolved = self.startup.into_resolved(file);
        let origin = self.shape.origin();
        resolved.on_edit = if origin.options.merge { OnEdit::Merge } else { OnEdit::Reset };
        resolved.variables.clone_from(&origin.inputs.variables);
        resolved.files = vec![file.to_owned(), file.with_file_name(FILE)];
        resolved.store.base_dir = file.parent().map(Path::to_owned).unwrap_or_default();
        resolved.driver.is_delivered = true;
        (resolved.loaded.shape, resolved.loaded.digest) = (self.shape, self.digest);
        resolved
    }
}

/// The values of secrets, by their references. It has no `Debug`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SecretValues(BTreeMap<SecretRef, Value>);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Value {
    /// The value, or the reason that it cannot be read.
    value: Result<String, String>,
    /// The value with the last line ending of its source.
    whole: Option<String>,
}

impl SecretValues {
    /// Reads `references` on this machine. Relative paths start in `base`.
    pub fn read(references: impl IntoIterator<Item = SecretRef>, base: &Path) -> Self {
        let secrets = Secrets::new(base.to_owned());
        let read = |reference: SecretRef| {
            let secret_env = BTreeMap::from([(String::new(), reference.clone())]);
            let text = |env: executor_secret::SecretEnv| {
                env.values().map(executor_secret::Secret::expose).collect::<String>()
            };
            let boot = BootSpec { secret_env: secret_env.clone(), ..BootSpec::default() };
            let value = secrets.resolve(&boot).map(text);
            let value = value.map_err(|missing| missing.into_iter().map(|it| it.why).collect());
            let whole = value.is_ok().then(|| secrets.resolve_files(secret_env).ok().map(text));
            (reference, Value { value, whole: whole.flatten() })
        };
        Self(references.into_iter().map(read).collect_tree())
    }

    /// Those that a server keeps in `base`. `None` for any other directory.
    pub fn kept_in(base: &Path) -> io::Result<Option<Self>> {
        read_private(&path(base))
    }

    pub fn are_kept_in(base: &Path) -> bool {
        path(base).exists()
    }

    /// The set `id` that a server keeps in `base`.
    pub fn set_in(base: &Path, id: &str) -> io::Result<Option<Self>> {
        read_private(&base.join(SETS).join(id))
    }

    pub fn remove_sets(base: &Path, is_needed: impl Fn(&str) -> bool) -> io::Result<()> {
        for entry in if_found(fs::read_dir(base.join(SETS)))?.into_iter().flatten() {
            let entry = entry?;
            if !is_needed(&entry.file_name().to_string_lossy()) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The reason that `reference` has no value.
    pub fn problem_of(&self, reference: &SecretRef) -> Option<&str> {
        self.0.get(reference)?.value.as_ref().err().map(String::as_str)
    }

    pub fn value_of(&self, reference: &SecretRef) -> Option<&str> {
        self.0.get(reference)?.value.as_deref().ok()
    }

    /// Sets the value of a variable, or the reason that a secret has none.
    pub fn insert(&mut self, reference: SecretRef, value: Result<String, String>) {
        self.0.insert(reference, Value { whole: value.clone().ok(), value });
    }

    /// Reads those of `references` that are variables of the run.
    pub fn read_owned<'a>(
        references: impl IntoIterator<Item = &'a SecretRef>,
        base: &Path,
        owner: &Arc<OwnedVariables>,
    ) -> Self {
        let mut values = Self::default();
        for reference in references.into_iter().filter(|reference| reference.command().is_none()) {
            if let SecretRef::Env(text) = reference
                && let Some(value) = EnvReference::read_owned(text, base, owner)
            {
                values.insert(reference.clone(), value);
            }
        }
        values
    }

    pub fn keep_in(&self, base: &Path) -> io::Result<()> {
        write_private(&path(base), &serde_json::to_vec(self)?)
    }

    /// Removes the secrets that a server keeps in `base`.
    pub fn remove_from(base: &Path) -> io::Result<()> {
        Self::remove_sets(base, |_| false)?;
        if_found(fs::remove_file(path(base))).map(drop)
    }

    /// Takes the values of `newer`. One that could not be read replaces no value.
    pub fn update(&mut self, newer: &Self) {
        for (reference, new) in &newer.0 {
            if new.value.is_ok() || !self.has(reference) {
                self.0.insert(reference.clone(), new.clone());
            }
        }
    }

    pub fn retain(&mut self, is_needed: impl Fn(&SecretRef) -> bool) {
        self.0.retain(|reference, _| is_needed(reference));
    }

    pub fn references(&self) -> impl Iterator<Item = &SecretRef> {
        self.0.keys()
    }

    /// True if `reference` has a value.
    pub fn has(&self, reference: &SecretRef) -> bool {
        self.0.get(reference).is_some_and(|it| it.value.is_ok())
    }

    /// The references that have a value here, and another or none in `other`.
    pub fn differing<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a SecretRef> {
        self.references().filter(|it| self.has(it) && self.0.get(it) != other.0.get(it))
    }

    /// A reader of secrets that knows these, the sets in `base`, and no others.
    pub fn vault(&self, base: &Path) -> Secrets {
        let file = Delivered::beside(&base.join(FILE));
        let has_peers = file.is_ok_and(|file| file.is_some_and(|file| file.standbys > 0));
        let base = base.to_owned();
        // A journal that was restored or moved names sets that this server never had.
        let load = move |id: Option<&str>| {
            let file = id.map_or_else(|| path(&base), |id| set_path(&base, id));
            Some(read_private::<Self>(&file).ok()??.shipped())
        };
        let secrets = Secrets::on_host().with_sets(load);
        secrets.receive(self.shipped());
        if has_peers { secrets.with_peers() } else { secrets }
    }

    fn shipped(&self) -> Vec<Shipped> {
        let shipped = self.0.iter().filter_map(|(reference, Value { value, whole })| {
            let fields =
                serde_json::json!({"reference": reference, "value": value, "whole": whole});
            serde_json::from_value(fields).ok()
        });
        shipped.collect()
    }
}

fn path(base: &Path) -> PathBuf {
    base.join(SECRETS)
}

/// The reader of the secrets of the cluster file in `base`.
pub fn secrets(base: &Path) -> Secrets {
    match SecretValues::kept_in(base) {
        Ok(None) => Secrets::new(base.to_owned()),
        kept => kept.ok().flatten().unwrap_or_default().vault(base),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_server_reads_the_values_of_the_checkout_and_keeps_one_that_the_checkout_lacks() {
        let [laptop, server] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        write_private(&laptop.path().join("key"), b"line\n").unwrap();
        let all: [SecretRef; 3] =
            ["file:key", "cmd:echo two", "file:none"].map(|it| it.parse().unwrap());
        let mut kept = SecretValues::read(all.clone(), laptop.path());
        fs::remove_file(laptop.path().join("key")).unwrap();
        let later = SecretValues::read(all.clone(), laptop.path());
        assert_eq!(later.differing(&kept).count(), 0);
        kept.update(&later);
        kept.keep_in(server.path()).unwrap();
        assert_eq!(path(server.path()).metadata().unwrap().permissions().mode() & 0o777, 0o600);

        let vault = secrets(server.path());
        let read = all.each_ref().map(|it| vault.credential(it));
        assert_eq!(
            read,
            [Ok("line".into()), Ok("two".into()), Err("there is no such file".into())]
        );
        let files = vault.resolve_files([("/key".to_owned(), all[0].clone())].into()).ok().unwrap();
        assert_eq!(files["/key"].expose(), "line\n");
    }
}
