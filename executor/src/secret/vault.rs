//! Remembers the secret values that this process has read, and which groups have secrets it could
//! not read.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

use reconciler_core::{
    desired::{BootSpec, SecretRef},
    id::GroupId,
};

use super::{
    credential,
    redact::{lines::Lines, matcher::Needles, stream::Cleaner},
    source,
    source::Secret,
};
use crate::agent_api::join_token::Grants;

/// Maximum values remembered for redaction. Beyond it, the least recently read is forgotten.
///
/// This is enough for years of daily secret rotation.
const VALUES_MAX: usize = 4_096;

/// The secret environment variables of a workload, by name.
pub type SecretEnv = BTreeMap<String, Secret>;

/// A secret that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Missing {
    /// The environment variable that it is for.
    pub variable: String,
    /// The source of the secret.
    pub reference: SecretRef,
    /// The reason.
    pub why: String,
}

impl Missing {
    /// Describes all of them on one line.
    pub fn summary(all: &[Self]) -> String {
        all.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Put no colon after the names: redaction would treat the text after `PASSWORD:` as a
        // value.
        write!(f, "{} for {} cannot be read ({})", self.reference, self.variable, self.why)
    }
}

/// Reads secrets and redacts their values from text. Clones share the same state.
///
/// Values stay in memory until the process exits, because output may contain them at any later
/// time.
#[derive(Clone, Default)]
pub struct Secrets(Arc<Shared>);

#[derive(Default)]
struct Shared {
    base_dir: PathBuf,
    known: RwLock<Known>,
    /// The issuer of join tokens, once the driver is listening for agents.
    grants: RwLock<Option<Arc<Grants>>>,
}

#[derive(Default)]
struct Known {
    /// Ordered from least to most recently read.
    values: Vec<Secret>,
    needles: Arc<Needles>,
    /// References that were read successfully at least once. Their value stays known even if the
    /// source disappears.
    resolved: BTreeSet<SecretRef>,
    /// By group: unreadable secrets that an earlier driver may have passed to its nodes.
    given: BTreeMap<GroupId, BTreeMap<SecretRef, Missing>>,
}

impl Secrets {
    /// Creates an empty set. Relative file paths are resolved against `base_dir`.
    pub fn new(base_dir: PathBuf) -> Self {
        Self(Arc::new(Shared { base_dir, ..Shared::default() }))
    }

    /// Reads every secret of `boot`. Their values are redacted from now on, and so are the
    /// credentials that `boot` spells out.
    ///
    /// # Errors
    ///
    /// Lists every secret that could not be read.
    pub fn resolve(&self, boot: &BootSpec) -> Result<SecretEnv, Vec<Missing>> {
        for literal in credential::literals(boot) {
            self.remember(&Secret::new(literal.to_owned()));
        }
        let mut env = SecretEnv::new();
        let mut missing = Vec::new();
        for (variable, reference) in &boot.secret_env {
            match source::read(reference, &self.0.base_dir) {
                Ok(secret) => {
                    self.write().resolved.insert(reference.clone());
                    self.remember(&secret);
                    env.insert(variable.clone(), secret);
                }
                Err(error) => missing.push(Missing {
                    variable: variable.clone(),
                    reference: reference.clone(),
                    why: error.to_string(),
                }),
            }
        }
        if missing.is_empty() { Ok(env) } else { Err(missing) }
    }

    /// Reads secrets by the paths of the files that will hold them. Unlike a variable, such a file
    /// keeps the last line ending of its source, which formats such as SSH keys need.
    #[cfg(feature = "docker")]
    pub(crate) fn resolve_files(
        &self,
        secret_env: BTreeMap<String, SecretRef>,
    ) -> Result<SecretEnv, Vec<Missing>> {
        let boot = BootSpec { secret_env, ..BootSpec::default() };
        let mut files = self.resolve(&boot)?;
        for (content, reference) in files.values_mut().zip(boot.secret_env.values()) {
            if let SecretRef::File(path) = reference
                && let Ok(whole) = source::whole_content(&self.0.base_dir.join(path))
                && whole.starts_with(content.expose())
            {
                *content = Secret::new(whole);
            }
        }
        Ok(files)
    }

    /// Sets the issuer of join tokens, so that providers can start nodes that have an agent.
    pub fn open_to_agents(&self, grants: Arc<Grants>) {
        *self.0.grants.write().unwrap_or_else(PoisonError::into_inner) = Some(grants);
    }

    /// The issuer of join tokens. `None` until the driver is listening for agents.
    pub fn grants(&self) -> Option<Arc<Grants>> {
        self.0.grants.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes that an earlier driver may have passed the secrets of `boot` to nodes of `group`.
    ///
    /// A secret that cannot be read now cannot be redacted either, so the output of those nodes is
    /// withheld.
    pub fn were_given(&self, group: &GroupId, boot: &BootSpec) {
        let Err(missing) = self.resolve(boot) else { return };
        let mut known = self.write();
        let given = known.given.entry(group.clone()).or_default();
        given.extend(missing.into_iter().map(|one| (one.reference.clone(), one)));
    }

    /// If the output of `group` is withheld, describes the unreadable secrets that are the reason.
    pub fn withheld(&self, group: &GroupId) -> Option<String> {
        let known = self.read();
        let given = known.given.get(group)?;
        let unknown = given.values().filter(|one| !known.resolved.contains(&one.reference));
        let unknown: Vec<Missing> = unknown.cloned().collect();
        (!unknown.is_empty()).then(|| Missing::summary(&unknown))
    }

    /// Redacts every known value in `text`.
    pub fn cleaned(&self, text: &str) -> String {
        self.needles().cleaned(text)
    }

    /// Creates a redactor for one output stream, using the values that are known now.
    pub fn cleaner(&self) -> Lines {
        Lines::new(Cleaner::new(self.needles()))
    }

    pub(crate) fn needles(&self) -> Arc<Needles> {
        Arc::clone(&self.read().needles)
    }

    fn remember(&self, secret: &Secret) {
        let mut known = self.write();
        let before = known.values.iter().position(|value| value == secret);
        if let Some(at) = before {
            let value = known.values.remove(at);
            known.values.push(value);
            return;
        }
        if known.values.len() >= VALUES_MAX {
            known.values.remove(0);
        }
        known.values.push(secret.clone());
        known.needles = Arc::new(Needles::of(known.values.iter().map(Secret::expose)));
    }

    fn read(&self) -> RwLockReadGuard<'_, Known> {
        self.0.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Known> {
        self.0.known.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").field("values", &self.read().values.len()).finish()
    }
}
