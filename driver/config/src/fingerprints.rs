//! Tells the secrets that a lost server had from outdated ones, without keeping their values.
//!
//! The copies of the journal carry them. Each has only 16 bits, so it cannot confirm a guessed password.

use std::{collections::BTreeMap, fs, io, path::Path};

use executor_util::atomic_file::if_found;
use reconciler_core::{
    desired::{ClusterShape, SecretRef},
    id::{RevisionDigest, Uuid},
};
use serde::{Deserialize, Serialize};

use crate::delivered::SecretValues;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Fingerprints(BTreeMap<String, String>);

pub fn fingerprint(run: Uuid, value: &str) -> String {
    RevisionDigest::of(format!("{run} {value}").as_bytes()).short().chars().take(4).collect()
}

impl Fingerprints {
    /// In the state directory of a recovered run, until it has all its secrets again.
    pub const FILE: &str = "lost-secrets.json";

    pub fn lost_in(state_dir: &Path) -> io::Result<Option<Self>> {
        let text = if_found(fs::read(state_dir.join(Self::FILE)))?;
        Ok(text.map(|text| serde_json::from_slice(&text)).transpose()?)
    }

    /// Those of the newest secrets in a server's `project`, and of those that it still lacks.
    pub fn of_server(project: &Path, state_dir: &Path, live: &ClusterShape) -> io::Result<Self> {
        let mut all = Self::lost_in(state_dir)?.unwrap_or_default();
        let mut secrets = SecretValues::kept_in(project)?.unwrap_or_default();
        let values = &live.origin().releases.values;
        for id in values.current.secrets.iter().chain(&values.newest().secrets) {
            secrets.update(&SecretValues::set_in(project, id)?.unwrap_or_default());
        }
        // A command asks a secret manager, which is never out of date.
        for secret in secrets.references().filter(|secret| secret.command().is_none()) {
            if let Some(value) = secrets.value_of(secret) {
                all.0.insert(secret.to_string(), fingerprint(live.uuid, value));
            }
        }
        Ok(all)
    }

    /// True if the run had another value.
    pub fn is_outdated(&self, run: Uuid, secret: &SecretRef, value: &str) -> bool {
        self.0.get(&secret.to_string()).is_some_and(|known| *known != fingerprint(run, value))
    }
}
