//! Remembers the secret values that this process has read, and which groups have secrets it could
//! not read.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
    time::Instant,
};

use executor_agent_api::join_token::Grants;
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{BootSpec, ClusterShape, NodeSpec, SecretRef},
    id::{GroupId, LogicalNodeId, RevisionDigest},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

use super::{
    commands::{Commands, Rerun},
    credential,
    history::{History, VALUES_MAX, Values},
    redact::{lines::Lines, matcher::Needles, stream::Cleaner},
    source::{self, Secret},
    versions::{Reader, Versions},
    written,
};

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
    /// The reason that a spec which lacks a value of an env file starts no node.
    #[doc(hidden)]
    pub const ENV_VALUE: &str = "the journal came here without the value of a variable from an env file; \
        put that value back into the env file and restart the driver, or deploy the present one with `levelhead up`";

    /// Describes all of them on one line.
    pub fn summary(all: &[Self]) -> String {
        all.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Put no colon after the names: redaction would treat the text after `PASSWORD:` as a
        // value.
        write!(
            f,
            "{} for {} cannot be read ({})",
            written::named(&self.reference),
            self.variable,
            self.why
        )
    }
}

/// Reads secrets and redacts their values from text. Clones share the same state.
///
/// Values stay in memory until the process exits, because output may contain them at any later
/// time.
#[derive(Clone, Default)]
pub struct Secrets(Arc<Shared>, Reader);

#[derive(Default)]
struct Shared {
    base_dir: PathBuf,
    known: RwLock<Known>,
    commands: Commands,
    /// On a host: the secrets that the driver has sent, which are the only ones.
    shipped: Option<RwLock<BTreeMap<(Reader, SecretRef), Shipped>>>,
    versions: RwLock<Versions>,
    history: Mutex<History>,
    /// The issuer of join tokens, once the driver is listening for agents.
    grants: RwLock<Option<Arc<Grants>>>,
}

#[derive(Default)]
struct Known {
    /// Ordered from least to most recently read.
    values: Vec<Secret>,
    needles: Arc<Needles>,
    /// The names of the run, its groups and its resources.
    names: BTreeSet<String>,
    /// References that were read successfully at least once. Their value stays known even if the
    /// source disappears.
    resolved: BTreeSet<SecretRef>,
    /// By group: unreadable secrets that an earlier driver may have passed to its nodes.
    given: BTreeMap<GroupId, BTreeMap<SecretRef, Missing>>,
}

impl Known {
    fn index(&mut self) {
        let values = self.values.iter().map(Secret::expose);
        let hidden = values.filter(|value| !self.names.iter().any(|name| name.contains(value)));
        self.needles = Arc::new(Needles::of(hidden));
    }
}

impl Secrets {
    /// Creates an empty set. Relative file paths are resolved against `base_dir`.
    pub fn new(base_dir: PathBuf) -> Self {
        Self(Arc::new(Shared { base_dir, ..Shared::default() }), Reader::Driver)
    }

    /// The same secrets, with the values that belong to the nodes of `revision`. During a deploy, and
    /// after one that has failed, those of old and new nodes can differ.
    #[must_use]
    pub fn of(&self, revision: RevisionDigest) -> Self {
        Self(Arc::clone(&self.0), Reader::Node(revision))
    }

    /// The same secrets, with the values of the release that is preparing.
    #[doc(hidden)]
    #[must_use]
    pub fn of_setup(&self) -> Self {
        Self(Arc::clone(&self.0), Reader::Setup)
    }

    /// Learns from the live shape which values each revision gets.
    #[doc(hidden)]
    pub fn follow(&self, shape: &ClusterShape) {
        let values = self.versions_mut().follow(shape, &self.0.base_dir);
        self.hide(values);
    }

    /// Takes the present values of variables as good, unless a deploy has yet to succeed.
    #[doc(hidden)]
    pub fn accept_variables(&self, shape: &ClusterShape) {
        self.versions_mut().accept_variables(shape, &self.0.base_dir);
    }

    /// The good values of variables, for the driver that this process is about to become.
    #[doc(hidden)]
    pub fn proven(&self) -> BTreeMap<SecretRef, String> {
        self.versions_mut().proven.clone()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_proven(self, values: BTreeMap<SecretRef, String>) -> Self {
        self.hide(values.values().cloned().collect());
        self.versions_mut().proven = values;
        self
    }

    /// On the driver's server: `load` reads a set of secrets that the journal names, or those outside the sets.
    #[doc(hidden)]
    #[must_use]
    pub fn with_sets(
        self,
        load: impl Fn(Option<&str>) -> Option<Vec<Shipped>> + Send + Sync + 'static,
    ) -> Self {
        self.versions_mut().load = Some(Box::new(load));
        self
    }

    /// On one of several drivers' servers: a set that is missing is an error.
    #[doc(hidden)]
    #[must_use]
    pub fn with_peers(self) -> Self {
        self.versions_mut().has_peers = true;
        self
    }

    fn versions_mut(&self) -> RwLockWriteGuard<'_, Versions> {
        self.0.versions.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads every secret of `boot`. Their values are redacted from now on, and so are the
    /// credentials that `boot` spells out.
    ///
    /// # Errors
    ///
    /// Lists every secret that could not be read.
    pub fn resolve(&self, boot: &BootSpec) -> Result<SecretEnv, Vec<Missing>> {
        self.resolve_with(boot, Rerun::WithoutValue)
    }

    /// Like [`Self::resolve`], before a node starts. It runs the commands of `cmd:` references again
    /// unless they have just run, so call it on a thread that may block. It records the values for the
    /// slot that is `starting` with them.
    #[doc(hidden)]
    pub fn refresh(
        &self,
        boot: &BootSpec,
        starting: Option<&LogicalNodeId>,
    ) -> Result<SecretEnv, Vec<Missing>> {
        let env = self.resolve_with(boot, Rerun::IfOld)?;
        for (reference, value) in boot.secret_env.values().zip(env.values()) {
            self.versions_mut().note_start(self.1, reference, value.expose());
        }
        if let (Some(slot), Reader::Node(revision)) = (starting, self.1) {
            self.history().note_start(slot, revision, by_reference(boot, &env));
        }
        Ok(env)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        locked(&self.0.history)
    }

    /// In a driver: reads the secrets of nodes from the state directory `dir`, and records them there.
    #[doc(hidden)]
    pub fn own_history(&self, dir: &Path) {
        self.use_history(History::own(dir));
    }

    /// In a command: reads the secrets that drivers have recorded in the state directory `dir`.
    #[doc(hidden)]
    pub fn read_history(&self, dir: &Path) {
        if !self.history().is_owned() {
            self.use_history(History::read(dir));
        }
    }

    /// Redacts the earlier values too, because logs outlast a rotation.
    fn use_history(&self, history: History) {
        let mut known = self.write();
        let earlier = history.given().iter().cloned().map(Secret::new);
        let earlier: Vec<_> = earlier.filter(|value| !known.values.contains(value)).collect();
        if !earlier.is_empty() {
            known.values.splice(0..0, earlier);
            known.index();
        }
        drop(known);

        *self.history() = history;
    }

    /// Removes the recorded secrets, once the run has neither nodes nor their logs.
    #[doc(hidden)]
    pub fn clear_history(&self) {
        self.history().clear();
    }

    /// Protects the recorded values of `revision` like those that this process has started a node with.
    #[doc(hidden)]
    pub fn recall_start(&self, group: &GroupId, revision: RevisionDigest) {
        let values = self.history().of_revision(group, revision).cloned().unwrap_or_default();
        for (reference, value) in values {
            self.versions_mut().note_start(Reader::Node(revision), &reference, &value);
        }
    }

    /// Records the present values for a running node that has no record, so that later changes show.
    #[doc(hidden)]
    pub fn assume_start(&self, slot: &LogicalNodeId, revision: RevisionDigest, boot: &BootSpec) {
        let lacks_record =
            |history: &History| history.is_owned() && history.of_node(slot, revision).is_none();
        if boot.secret_env.is_empty() || !lacks_record(&self.history()) {
            return;
        }
        if let Ok(env) = self.of(revision).resolve(boot) {
            self.history().note_start(slot, revision, by_reference(boot, &env));
        }
    }

    /// For each of `nodes`, the secrets that a deploy would give other values than it was started with.
    /// A secret without a record, or one that cannot be read now, counts as equal. It runs commands.
    #[doc(hidden)]
    pub fn changed_since_start(
        &self,
        nodes: Vec<(LogicalNodeId, RevisionDigest)>,
    ) -> BTreeMap<(LogicalNodeId, RevisionDigest), BTreeSet<SecretRef>> {
        let rerun = Rerun::IfBefore(Instant::now());
        let of_deploy = self.of_setup();
        let mut present = BTreeMap::new();
        let mut changed: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();

        for node in nodes {
            let started = self.history().of_node(&node.0, node.1).cloned().unwrap_or_default();
            for (reference, old) in started {
                let new = present
                    .entry(reference.clone())
                    .or_insert_with(|| of_deploy.value(&reference, rerun));
                if new.as_ref().is_ok_and(|new| new.expose() != old) {
                    changed.entry(node.clone()).or_default().insert(reference);
                }
            }
        }
        changed
    }

    /// Like [`Self::refresh`] for the secrets of a plan. Each command runs once, and must succeed.
    #[doc(hidden)]
    pub fn verify<'a>(&self, all: impl Iterator<Item = &'a BootSpec>) -> Vec<Vec<Missing>> {
        let rerun = Rerun::IfBefore(Instant::now());
        all.map(|boot| self.resolve_with(boot, rerun).err().unwrap_or_default()).collect()
    }

    fn resolve_with(&self, boot: &BootSpec, rerun: Rerun) -> Result<SecretEnv, Vec<Missing>> {
        let mut given = Vec::new();
        for literal in credential::literals(boot) {
            self.remember(&Secret::new(literal.to_owned()));
            given.push(literal);
        }
        let mut env = SecretEnv::new();
        let mut missing = Vec::new();
        for (variable, reference) in &boot.secret_env {
            match self.value(reference, rerun) {
                Ok(secret) => {
                    self.write().resolved.insert(reference.clone());
                    self.remember(&secret);
                    env.insert(variable.clone(), secret);
                }
                Err(why) => missing.push(Missing {
                    variable: variable.clone(),
                    reference: reference.clone(),
                    why,
                }),
            }
        }

        given.extend(env.values().map(Secret::expose));
        self.history().note_given(&given);
        if missing.is_empty() { Ok(env) } else { Err(missing) }
    }

    /// Reads a secret that the driver itself needs, such as the password of its store.
    ///
    /// # Errors
    ///
    /// Says why it cannot be read.
    pub fn credential(&self, reference: &SecretRef) -> Result<String, String> {
        let secret = self.value(reference, Rerun::IfOld)?;
        self.remember(&secret);
        Ok(secret.expose().to_owned())
    }

    /// Reads secrets by the paths of the files that will hold them. Unlike a variable, such a file
    /// keeps the last line ending of its source, which formats such as SSH keys need.
    #[doc(hidden)]
    pub fn resolve_files(
        &self,
        secret_env: BTreeMap<String, SecretRef>,
    ) -> Result<SecretEnv, Vec<Missing>> {
        let boot = BootSpec { secret_env, ..BootSpec::default() };
        let mut files = self.resolve(&boot)?;
        for (content, reference) in files.values_mut().zip(boot.secret_env.values()) {
            if let Some(whole) = self.whole(reference)
                && whole.starts_with(content.expose())
            {
                *content = Secret::new(whole);
            }
        }
        Ok(files)
    }

    /// Creates an empty set for a host, which knows only what it [receives](Self::receive).
    #[doc(hidden)]
    pub fn on_host() -> Self {
        Self(
            Arc::new(Shared { shipped: Some(RwLock::default()), ..Shared::default() }),
            Reader::Driver,
        )
    }

    /// Reads the secrets of a node for its host. Their values are redacted from now on.
    #[doc(hidden)]
    pub fn ship(&self, spec: &NodeSpec) -> Vec<Shipped> {
        let files = spec.container().secret_files;
        let ship = |reference: &SecretRef| {
            let value =
                self.value(reference, Rerun::WithoutValue).inspect(|secret| self.remember(secret));
            let is_file = value.is_ok() && files.values().any(|other| other == reference);
            let value = value.map(|secret| secret.expose().to_owned());
            let whole = is_file.then(|| self.whole(reference)).flatten();
            Shipped { reference: reference.clone(), value, whole, reader: self.1 }
        };
        let shipped: Vec<_> =
            spec.boot.secret_env.values().chain(files.values()).map(ship).collect();

        let given: Vec<_> =
            shipped.iter().filter_map(|secret| secret.value.as_deref().ok()).collect();
        self.history().note_given(&given);
        shipped
    }

    /// Takes the secrets that the driver has sent. Their values are redacted from now on.
    #[doc(hidden)]
    pub fn receive(&self, secrets: Vec<Shipped>) {
        let Some(shipped) = &self.0.shipped else { return };
        for mut one in secrets {
            one.value.iter().for_each(|value| self.remember(&Secret::new(value.clone())));
            let mut all = shipped.write().unwrap_or_else(PoisonError::into_inner);
            // Another node may use the same secret as a file.
            for reader in [one.reader, Reader::Driver] {
                let key = (reader, one.reference.clone());
                one.whole = one.whole.or_else(|| all.remove(&key)?.whole);
                all.insert(key, one.clone());
            }
        }
    }

    fn received(&self, reference: &SecretRef) -> Option<Shipped> {
        if self.0.versions.read().unwrap_or_else(PoisonError::into_inner).lacks_sets() {
            // It may have been fetched by now.
            let values = self.versions_mut().load_sets();
            self.hide(values);
        }
        let versions = self.0.versions.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(own) = versions.get(self.1, reference) {
            return Some(own);
        }
        let all = self.0.shipped.as_ref()?.read().unwrap_or_else(PoisonError::into_inner);
        let known = [self.1, Reader::Driver]
            .into_iter()
            .find_map(|reader| all.get(&(reader, reference.clone())))
            .cloned();
        if known.as_ref().is_some_and(|known| known.value.is_ok()) {
            return known;
        }
        let added = || versions.added(reference).filter(|added| added.value.is_ok());
        versions.staged(reference).or_else(added).or(known)
    }

    fn value(&self, reference: &SecretRef, rerun: Rerun) -> Result<Secret, String> {
        if let Some(received) = self.received(reference) {
            return received.value.map(Secret::new);
        }
        if self.0.shipped.is_some() {
            return Err("the driver did not send it".to_owned());
        }
        let value = match reference.command() {
            Some(line) => source::of_output(&self.output(line, rerun)?),
            None => source::read(reference, &self.0.base_dir),
        };
        value.map_err(|error| error.to_string())
    }

    fn output(&self, line: &str, rerun: Rerun) -> Result<String, String> {
        self.hide(written::in_command(&[line]));
        let check = |output: &str| source::of_output(output).map(drop).map_err(|it| it.to_string());
        self.0.commands.output((line, &self.0.base_dir), rerun, |it| self.cleaned(it), check)
    }

    /// The content of a secret's file, or the output of its command, with its last line ending.
    fn whole(&self, reference: &SecretRef) -> Option<String> {
        match (reference, &self.0.shipped) {
            (_, Some(_)) => self.received(reference)?.whole,
            (SecretRef::File(path), None) => {
                source::whole_content(&self.0.base_dir.join(path)).ok()
            }
            (SecretRef::Env(_), None) => {
                self.output(reference.command()?, Rerun::WithoutValue).ok()
            }
        }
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

    /// Redacts `values` too. Unlike secrets that were read, their number is not limited.
    pub fn redact_also(&self, values: impl IntoIterator<Item = String>) {
        let mut known = self.write();
        known.values.extend(values.into_iter().map(Secret::new));
        known.index();
    }

    /// Redacts credentials that a file writes out. Repeating a value costs no memory.
    #[doc(hidden)]
    pub fn hide(&self, credentials: Vec<String>) {
        for credential in credentials {
            self.remember(&Secret::new(credential));
        }
    }

    /// Stops redacting the values that are part of a name in `shape`, such as the password
    /// `postgres` beside a group of that name. The name is shown everywhere, and a mark in its place
    /// would only reveal that it is the password.
    #[doc(hidden)]
    pub fn set_public_names(&self, shape: &ClusterShape) {
        let groups = shape.groups().map(|group| group.group.as_str());
        let resources = shape.resources().keys().map(|id| id.name.as_str());
        self.add_public_names(groups.chain(resources).chain([shape.run.as_str()]));
    }

    /// Like [`Self::set_public_names`], for single names.
    #[doc(hidden)]
    pub fn add_public_names<'a>(&self, names: impl IntoIterator<Item = &'a str>) {
        let mut known = self.write();
        let before = known.names.len();
        known.names.extend(names.into_iter().map(str::to_owned));
        if known.names.len() != before {
            known.index();
        }
    }

    /// Redacts every known value in `text`.
    pub fn cleaned(&self, text: &str) -> String {
        self.needles().cleaned(text)
    }

    /// Creates a redactor for one output stream, using the values that are known now.
    pub fn cleaner(&self) -> Lines {
        Lines::new(Cleaner::new(self.needles()))
    }

    #[doc(hidden)]
    pub fn needles(&self) -> Arc<Needles> {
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
        known.index();
    }

    fn read(&self) -> RwLockReadGuard<'_, Known> {
        self.0.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Known> {
        self.0.known.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `env` is the result of resolving `boot`.
fn by_reference(boot: &BootSpec, env: &SecretEnv) -> Values {
    let values = env.values().map(|secret| secret.expose().to_owned());
    boot.secret_env.values().cloned().zip(values).collect_tree()
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").field("values", &self.read().values.len()).finish()
    }
}

/// A secret as the driver read it. It may be written only to an SSH channel, and has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Shipped {
    pub(super) reference: SecretRef,
    /// The value, or the reason why it cannot be read.
    pub(super) value: Result<String, String>,
    /// The value with the last line ending of its file, if it is used as a file.
    pub(super) whole: Option<String>,
    #[serde(default)]
    pub(super) reader: Reader,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_process_redacts_a_value_that_its_source_no_longer_has() {
        let dir = tempfile::tempdir().unwrap();
        let secret_env = [("KEY".to_owned(), "file:key".parse().unwrap())].into();
        let boot = BootSpec { secret_env, ..BootSpec::default() };
        for value in ["first-7f3a", "second-9b2e"] {
            executor_util::atomic_file::write_private(&dir.path().join("key"), value.as_bytes())
                .unwrap();
            let driver = Secrets::new(dir.path().to_owned());
            driver.own_history(dir.path());
            assert!(driver.resolve(&boot).is_ok());
        }

        let command = Secrets::default();
        command.read_history(dir.path());
        assert_eq!(command.cleaned("first-7f3a, second-9b2e"), "[redacted], [redacted]");
    }

    #[test]
    fn a_value_that_is_part_of_a_name_is_not_redacted() {
        let secrets = Secrets::default();
        secrets.redact_also(["postgres".to_owned(), "hunter-two".to_owned()]);
        secrets.add_public_names(["postgres-main"]);
        assert_eq!(secrets.cleaned("postgres-main-0: hunter-two"), "postgres-main-0: [redacted]");
    }
}
