//! Chooses between the old and the new value of a secret while a deploy has not succeeded.
//!
//! The driver's server has a set of values for each such deploy. Any other driver reads its secrets
//! where they are, and remembers what its variables were at the last success and at each start.

use std::{collections::BTreeMap, path::Path};

use reconciler_model::{
    desired::{ClusterShape, GroupKind, SecretRef},
    id::RevisionDigest,
    release::ValuesInUse,
};
use serde::{Deserialize, Serialize};

use super::{source, vault::Shipped};

/// The party that a secret is read for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Reader {
    #[default]
    Driver,
    Node(RevisionDigest),
    /// The setup of the release that is preparing.
    Setup,
}

/// Reads the set of secrets with an id, or without one the secrets outside the sets. Returns `None` if
/// this machine lacks them.
pub(super) type LoadSet = Box<dyn Fn(Option<&str>) -> Option<Vec<Shipped>> + Send + Sync>;

#[derive(Default)]
pub(super) struct Versions {
    /// `None` until the live shape is known.
    in_use: Option<ValuesInUse>,
    pub(super) load: Option<LoadSet>,
    sets: BTreeMap<String, Vec<Shipped>>,
    /// The values that variables had when a deploy last succeeded.
    pub(super) proven: BTreeMap<SecretRef, String>,
    /// The values that the last node of each revision was started with. They win over those, because a
    /// deploy that replaces no node proves nothing.
    started: BTreeMap<(RevisionDigest, SecretRef), String>,
    /// True if another server may have newer values, so that a missing set is an error.
    pub(super) has_peers: bool,
}

impl Versions {
    /// Takes the choices of `shape`. Returns the values that it has read for the first time.
    pub(super) fn follow(&mut self, shape: &ClusterShape, base_dir: &Path) -> Vec<String> {
        let in_use = &shape.origin().releases.values;
        let before = self.in_use.replace(in_use.clone());
        if before.map_or(self.proven.is_empty(), |before| before.is_unproven) {
            self.accept_variables(shape, base_dir);
        }
        self.load_sets()
    }

    pub(super) fn lacks_sets(&self) -> bool {
        self.has_peers
            && self.in_use.iter().flat_map(ValuesInUse::sets).any(|id| !self.sets.contains_key(id))
    }

    /// Returns the values of the sets that it has read for the first time.
    pub(super) fn load_sets(&mut self) -> Vec<String> {
        let (Some(load), Some(in_use)) = (&self.load, &self.in_use) else { return Vec::new() };
        let mut values = Vec::new();
        self.sets.retain(|id, _| in_use.sets().any(|used| used == id));
        for id in in_use.sets() {
            if !self.sets.contains_key(id)
                && let Some(set) = load(Some(id))
            {
                values.extend(set.iter().filter_map(|secret| secret.value.clone().ok()));
                self.sets.insert(id.to_owned(), set);
            }
        }
        values
    }

    /// A file or a command belongs to a secret manager, whose rotation reaches every node.
    pub(super) fn accept_variables(&mut self, shape: &ClusterShape, base_dir: &Path) {
        if self.load.is_some() || shape.origin().releases.values.is_unproven {
            return;
        }
        self.proven.clear();
        self.started.retain(|(revision, _), _| {
            shape
                .groups()
                .any(|group| group.revision == *revision && group.policy.kind == GroupKind::Service)
        });
        for group in shape.groups() {
            for reference in group.spec.all_secrets().secret_env.values() {
                let is_variable =
                    matches!(reference, SecretRef::Env(_)) && reference.command().is_none();
                if is_variable
                    && !self.proven.contains_key(reference)
                    && let Ok(secret) = source::read(reference, base_dir)
                {
                    self.proven.insert(reference.clone(), secret.expose().to_owned());
                }
            }
        }
    }

    pub(super) fn note_start(&mut self, reader: Reader, reference: &SecretRef, value: &str) {
        let is_variable = matches!(reference, SecretRef::Env(_)) && reference.command().is_none();
        if let Reader::Node(revision) = reader
            && is_variable
            && self.load.is_none()
        {
            self.started.insert((revision, reference.clone()), value.to_owned());
        }
    }

    /// The value of a secret that the server has got since this process started.
    pub(super) fn added(&self, reference: &SecretRef) -> Option<Shipped> {
        let kept = self.load.as_ref()?(None)?;
        kept.into_iter().find(|secret| secret.reference == *reference)
    }

    /// The value of a secret that only an open release has.
    pub(super) fn staged(&self, reference: &SecretRef) -> Option<Shipped> {
        let set = self.sets.get(self.in_use.as_ref()?.staged.as_ref()?.secrets.as_ref()?)?;
        set.iter().find(|secret| secret.reference == *reference).cloned()
    }

    /// The value that `reader` gets in place of the one at the source of `reference`, if any.
    pub(super) fn get(&self, reader: Reader, reference: &SecretRef) -> Option<Shipped> {
        let in_use = self.in_use.as_ref()?;
        let id = match reader {
            // Earlier versions kept the driver's own values outside the sets.
            Reader::Driver => {
                in_use.current.variables.as_ref().and(in_use.current.secrets.as_deref())
            }
            Reader::Setup => in_use.set_of_setup(),
            Reader::Node(revision) if self.load.is_none() && in_use.protects(revision) => {
                let started = self.started.get(&(revision, reference.clone()));
                let value = Ok(started.or(self.proven.get(reference))?.clone());
                return Some(Shipped { reference: reference.clone(), value, whole: None, reader });
            }
            Reader::Node(revision) => in_use.set_with(revision, reference),
        };
        let Some(set) = self.sets.get(id?) else {
            let is_error =
                self.has_peers && in_use.current.variables.is_some() && reader != Reader::Driver;
            let value =
                Err("this server lacks the newest values; start the server that led before"
                    .to_owned());
            return is_error.then(|| Shipped {
                reference: reference.clone(),
                value,
                whole: None,
                reader,
            });
        };
        set.iter().find(|secret| secret.reference == *reference).cloned()
    }
}
