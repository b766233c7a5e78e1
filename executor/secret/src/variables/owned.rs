//! The variables that a run on a server owns, and how a checkout's env files seed them.
//!
//! These types hold secrets, so none shows its content in `Debug`.
#![allow(missing_docs, reason = "internal")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::Path,
};

use reconciler_model::{
    hazard::{Allowed, Hazard},
    id::RevisionDigest,
    redact::MARK,
    release::{KeptVariable, Offer},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

use super::{
    env_file::{self, Entry, EnvFileError, EnvFormat},
    set::{Variables, names_in},
};

/// The most replaced values and checkouts that are remembered. The oldest are forgotten first.
const REPLACED_MAX: usize = 4_096;
const CHECKOUTS_MAX: usize = 64;
/// Beyond this number of env files, those that a deploy does not read are dropped.
const FILES_MAX: usize = 32;
/// The error for a variable whose value an earlier version did not keep.
const NOT_KEPT: &str = "the server lacks it; deploy once from a checkout that has its env file";

/// A digest of each variable's name and value, by that name.
type Digests = BTreeMap<String, RevisionDigest>;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunVariables {
    pub(super) files: BTreeMap<String, Vec<Entry>>,
    /// The files that are read in the raw format, where the same text has other values.
    pub(super) raw_files: BTreeMap<String, Vec<Entry>>,
    /// The values of `env set`. They win over all others.
    pub by_hand: BTreeMap<String, String>,
    /// Those of them that also win over `boot.env`. Release 0.1.4 stored values that did not, and an
    /// upgrade must not put them into effect.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub overriding: BTreeSet<String>,
    /// For each secret that `env set` has replaced, the env files that had it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    rotated: BTreeMap<String, BTreeSet<String>>,
    /// The variables that are secrets whatever their names and values suggest.
    pub secret_names: BTreeSet<String>,
    /// The variables that deploys have taken from their shells.
    pub environment: BTreeMap<String, String>,
    /// The secrets from files and shells, by reference.
    secrets: Digests,
    replaced: Vec<RevisionDigest>,
    checkouts: Vec<(String, Deployed)>,
    /// A file that git tracks is the same in every checkout, so they share its record.
    tracked: Deployed,
}

/// The values that a checkout had at its last deploy.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Deployed {
    files: BTreeMap<String, Digests>,
    secrets: Digests,
}

fn digests(entries: &[Entry]) -> Digests {
    let mut all = Digests::new();
    for Entry { name, template } in entries {
        // A later line may build on an earlier one of the same name.
        let text = serde_json::json!([name, template, all.get(name)]).to_string();
        all.insert(name.clone(), RevisionDigest::of(text.as_bytes()));
    }
    all
}

fn digest(name: &str, value: &str) -> Option<RevisionDigest> {
    digests(&[Entry::literal(name, value)]).remove(name)
}

/// The variables that the value of `entry` is made from. A bare name takes that of the shell.
fn uses(entry: &Entry) -> impl Iterator<Item = &str> {
    let bare = entry.template.is_none().then_some(entry.name.as_str());
    entry.template.iter().flat_map(|template| names_in(template)).chain(bare)
}

fn not_kept(name: &str) -> Entry {
    Entry { name: name.to_owned(), template: Some(format!("${{{name}?{NOT_KEPT}}}")) }
}

fn pair<T: Clone>(map: &BTreeMap<String, T>, name: &str) -> Option<(String, T)> {
    Some((name.to_owned(), map.get(name)?.clone()))
}

impl RunVariables {
    pub fn set(&mut self, name: &str, value: &str) {
        let old = self.by_hand.insert(name.to_owned(), value.to_owned());
        self.note_replaced(old.filter(|old| old != value).and_then(|old| digest(name, &old)));
    }

    /// Like [`Self::set`], for a secret that is in use. It reaches no further groups.
    pub fn rotate(&mut self, name: &str, value: &str) {
        if !self.by_hand.contains_key(name) {
            let files = self.files.iter().chain(&self.raw_files);
            let with_it =
                files.filter(|(_, entries)| entries.iter().any(|entry| entry.name == name));
            let paths = with_it.map(|(path, _)| path.clone()).collect_tree();
            self.rotated.insert(name.to_owned(), paths);
        }
        self.set(name, value);
    }

    /// The names of `env set` that the readers of the env file at `path` get.
    pub(super) fn added_to(&self, path: &str) -> impl Iterator<Item = &String> {
        let all = self.by_hand.keys();
        all.filter(move |name| self.rotated.get(*name).is_none_or(|paths| paths.contains(path)))
    }

    /// Returns false if there is no such variable, also among those that a `failed` deploy has added.
    pub fn unset(&mut self, name: &str, failed: Option<&Self>) -> bool {
        self.rotated.remove(name);
        self.secret_names.remove(name);
        self.overriding.remove(name);
        let values = [self.by_hand.remove(name), self.environment.remove(name)];
        let mut removed: Vec<_> =
            values.iter().flatten().filter_map(|old| digest(name, old)).collect();
        for entries in self.files.values_mut().chain(self.raw_files.values_mut()) {
            removed.extend(digests(entries).get(name));
            entries.retain(|entry| entry.name != name);
        }
        let offered = failed.into_iter().flat_map(Self::all_files);
        let offered = offered.filter_map(|entries| digests(entries).remove(name));
        removed.extend(offered.filter(|digest| !self.replaced.contains(digest)));
        let was_set = !removed.is_empty();
        self.note_replaced(removed);
        was_set
    }

    /// A digest of each value of `env set` that no env file has, or that an env file cannot replace.
    pub fn only_by_hand(&self, overrides: impl Fn(&str) -> bool) -> BTreeMap<&str, RevisionDigest> {
        let in_files: BTreeSet<_> =
            self.all_files().flat_map(|entries| digests(entries).into_values()).collect_tree();
        let all = self
            .by_hand
            .iter()
            .filter_map(|(name, value)| Some((name.as_str(), digest(name, value)?)));
        all.filter(|(name, digest)| overrides(name) || !in_files.contains(digest)).collect_tree()
    }

    /// All that is known of the variables `names`, for [`Self::restore`].
    #[must_use]
    pub fn part(&self, names: &BTreeSet<String>) -> Self {
        let mut part = Self::default();
        part.restore(names, self);
        part
    }

    /// Gives the variables `names` the state that they have in `earlier`. A line that an env file has
    /// now stays, because `env` only ever removes those.
    pub fn restore(&mut self, names: &BTreeSet<String>, earlier: &Self) {
        for name in names {
            self.by_hand.remove(name);
            self.rotated.remove(name);
            self.overriding.remove(name);
            self.secret_names.remove(name);

            self.by_hand.extend(pair(&earlier.by_hand, name));
            self.rotated.extend(pair(&earlier.rotated, name));
            self.environment.extend(pair(&earlier.environment, name));
            self.overriding.extend(earlier.overriding.get(name).cloned());
            self.secret_names.extend(earlier.secret_names.get(name).cloned());
        }

        for (own, theirs) in
            [(&mut self.files, &earlier.files), (&mut self.raw_files, &earlier.raw_files)]
        {
            for (path, entries) in theirs {
                let own = own.entry(path.clone()).or_default();
                let present = digests(own);
                let removed = entries.iter().filter(|entry| {
                    names.contains(&entry.name) && !present.contains_key(&entry.name)
                });

                // A line must follow those that it uses, and come before those that use it.
                let (plain, derived): (Vec<_>, Vec<_>) =
                    removed.cloned().partition(|entry| uses(entry).next().is_none());
                own.splice(0..0, plain);
                own.extend(derived);
            }
        }
    }

    /// Drops the lines that the journal's record of the env files lacks, and takes its plain values.
    pub fn correct_by(&mut self, kept: &BTreeMap<String, BTreeMap<String, KeptVariable>>) {
        for (path, entries) in self.files.iter_mut().chain(&mut self.raw_files) {
            entries.retain_mut(|entry| {
                let Some(kept) = kept.get(path).and_then(|file| file.get(&entry.name)) else {
                    return self.by_hand.contains_key(&entry.name) && kept.contains_key(path);
                };
                if let Some(value) = &kept.value
                    && value != MARK
                    && kept.uses.is_empty()
                {
                    *entry = Entry::literal(&entry.name, value);
                }
                true
            });
        }
    }

    fn all_files(&self) -> impl Iterator<Item = &Vec<Entry>> {
        self.files.values().chain(self.raw_files.values())
    }

    /// A line for `name` in any env file.
    fn entry(&self, name: &str) -> Option<&Entry> {
        self.all_files().flatten().filter(|entry| entry.name == name).last()
    }

    /// Adds a file of a run that an earlier version has deployed. A value is `None` if that did not keep it.
    pub fn adopt(&mut self, path: &str, values: BTreeMap<String, Option<String>>) {
        let entries = values.into_iter().map(|(name, value)| match value {
            Some(value) => Entry::literal(&name, &value),
            None => not_kept(&name),
        });
        self.files.insert(path.to_owned(), entries.collect());
    }

    /// Adds the variables that a failed deploy has added to the files that `base_dir` lacks. Its fix
    /// may need them. Its changed values stay out, because they may be the cause.
    pub fn add_new_of(&mut self, failed: &Self, base_dir: &Path) {
        for (own, theirs) in
            [(&mut self.files, &failed.files), (&mut self.raw_files, &failed.raw_files)]
        {
            for (path, entries) in theirs {
                if base_dir.join(path).metadata().is_ok_and(|file| file.len() > 0) {
                    continue;
                }
                let own = own.entry(path.clone()).or_default();
                let known = digests(own);
                let mut added = digests(entries);
                added.retain(|name, digest| {
                    !known.contains_key(name) && !self.replaced.contains(digest)
                });
                own.extend(entries.iter().filter(|entry| added.contains_key(&entry.name)).cloned());
            }
        }
        for (name, value) in &failed.environment {
            self.environment.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }

    /// True if an env file gives `name` exactly this value.
    pub fn has_value(&self, name: &str, value: &str) -> bool {
        self.entry(name) == Some(&Entry::literal(name, value))
    }

    pub fn has_file(&self, path: &str) -> bool {
        self.files.contains_key(path) || self.raw_files.contains_key(path)
    }

    fn note_replaced(&mut self, digests: impl IntoIterator<Item = RevisionDigest>) {
        self.replaced.extend(digests);
        self.replaced.drain(..self.replaced.len().saturating_sub(REPLACED_MAX));
    }

    fn file(&self, path: &str, format: EnvFormat) -> Option<&Vec<Entry>> {
        if format == EnvFormat::Raw { self.raw_files.get(path) } else { self.files.get(path) }
    }

    fn record_of(&mut self, checkout: &CheckoutId) -> &mut Deployed {
        let known = self.checkouts.iter().position(|(id, _)| *id == checkout.id);
        let record = known.map_or_else(
            || (checkout.id.clone(), Deployed::default()),
            |at| self.checkouts.remove(at),
        );
        self.checkouts.truncate(CHECKOUTS_MAX - 1);
        self.checkouts.insert(0, record);
        &mut self.checkouts[0].1
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct CheckoutId {
    pub id: String,
    /// The files that git tracks, relative to the cluster file.
    pub tracked: BTreeSet<String>,
}

/// The run's variables as one machine sees them.
#[derive(Clone, PartialEq, Eq)]
pub struct OwnedVariables {
    pub run: RunVariables,
    /// `None` on the server, which reads no env file.
    pub checkout: Option<CheckoutId>,
    pub seed: Seed,
}

impl fmt::Debug for OwnedVariables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnedVariables").finish_non_exhaustive()
    }
}

/// Decides what a checkout may still add to a run. Env files only seed it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Seed {
    /// True once a deploy has succeeded. Until then, its env files may need a correction.
    pub is_done: bool,
    /// The env files that the deployed cluster file names, also those that did not exist. `None` if
    /// the values have just come from an export, beside which no file counts.
    pub files: Option<BTreeSet<String>>,
    /// The variables that the cluster file cannot do without.
    pub required: BTreeSet<String>,
}

/// The variables that a checkout has changed since its last deploy, and that a deploy would ignore.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Unsent {
    pub set: BTreeSet<String>,
    pub removed: BTreeSet<String>,
}

/// An env file with the run's values.
pub(super) struct Merged {
    pub(super) entries: Vec<Entry>,
    /// `None` if the checkout lacks the file, or has an empty one.
    pub(super) of_checkout: Option<Vec<Entry>>,
}

impl OwnedVariables {
    pub(super) fn read(
        &self,
        base_dir: &Path,
        path: &str,
        format: EnvFormat,
    ) -> Result<Merged, EnvFileError> {
        let local = match &self.checkout {
            Some(_) => env_file::read(&base_dir.join(path), format, false),
            None => Err(io::Error::from(io::ErrorKind::NotFound).into()),
        };
        let Some(own) = self.run.file(path, format) else {
            let local = local?;

            // A file that the cluster file names for the first time has yet to seed the run.
            let is_new = self.seed.files.as_ref().is_some_and(|files| !files.contains(path));
            let entries = if self.seed.is_done && !is_new {
                self.with_required(&[], &local)
            } else {
                local.clone()
            };
            return Ok(Merged { entries, of_checkout: Some(local) });
        };
        let local = match local {
            Err(EnvFileError::Io(error)) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            local => local?,
        };
        if local.is_empty() {
            return Ok(Merged { entries: own.clone(), of_checkout: None });
        }
        let entries =
            if self.seed.is_done { self.with_required(own, &local) } else { local.clone() };
        Ok(Merged { entries, of_checkout: Some(local) })
    }

    /// The run's `own` lines, and the `local` ones for variables that it needs and lacks.
    fn with_required(&self, own: &[Entry], local: &[Entry]) -> Vec<Entry> {
        let mut needed: BTreeSet<_> = self.seed.required.iter().map(String::as_str).collect_tree();
        let mut added = Vec::new();
        for entry in local.iter().rev() {
            let name = entry.name.as_str();
            let is_lacking = !self.run.by_hand.contains_key(name) && self.run.entry(name).is_none();
            if is_lacking && needed.contains(name) {
                needed.extend(uses(entry));
                added.push(entry);
            }
        }

        let own = own.iter().map(|entry| {
            let of_checkout = local.iter().rfind(|line| line.name == entry.name);
            match of_checkout {
                Some(line) if *entry == not_kept(&entry.name) => line,
                Some(_) | None => entry,
            }
        });
        own.chain(added.into_iter().rev()).cloned().collect()
    }

    /// Keeps a file that is new in `--env-file` from changing a seeded run. It gets the run's values
    /// for its names, since it may replace the file that had those.
    pub fn disregard(&mut self, base_dir: &Path, path: &str) {
        if self.seed.is_done
            && !self.run.has_file(path)
            // Whoever reads the file reports its problems.
            && let Ok(local) = env_file::read(&base_dir.join(path), EnvFormat::Strict, false)
        {
            let entries = local.iter().filter_map(|entry| self.run.entry(&entry.name)).cloned();
            self.run.files.insert(path.to_owned(), entries.collect());
        }
    }

    /// The variables of `shell` that count. It cannot override a line of a seeded run, and one that
    /// overrode it during the seed goes on doing so.
    pub fn environment(&self, mut shell: BTreeMap<String, String>) -> BTreeMap<String, String> {
        if !self.seed.is_done {
            return shell;
        }

        for entry in self.run.all_files().flatten() {
            if uses(entry).all(|used| used != entry.name) {
                shell.remove(&entry.name);
                shell.extend(pair(&self.run.environment, &entry.name));
            }
        }
        shell
    }

    /// True if a seeded run has taken the secret `reference` from a shell.
    pub(super) fn was_seeded_by_shell(&self, reference: &str) -> bool {
        self.seed.is_done && self.run.secrets.contains_key(reference)
    }

    fn deployed(&self, path: Option<&str>) -> Option<&Deployed> {
        let checkout = self.checkout.as_ref()?;
        if path.is_some_and(|path| checkout.tracked.contains(path)) {
            return Some(&self.run.tracked);
        }
        self.run.checkouts.iter().find(|(id, _)| *id == checkout.id).map(|(_, deployed)| deployed)
    }

    fn offer(
        &self,
        name: &str,
        of_run: &Digests,
        of_checkout: Option<RevisionDigest>,
        last: Option<&Digests>,
    ) -> Offer {
        Offer {
            of_run: of_run.get(name).copied(),
            of_checkout,
            has_deployed: last.is_some(),
            at_last_deploy: last.and_then(|last| last.get(name)).copied(),
            was_replaced: of_checkout.is_some_and(|digest| self.run.replaced.contains(&digest)),
            is_empty: of_checkout == digest(name, ""),
        }
    }

    /// The lines that the checkout had for the env file at `path` when it last deployed. A file that is
    /// new to it may replace any of its others. `None` for a new clone.
    fn last_deployed(&self, path: &str) -> Option<Digests> {
        if let Some(lines) = self.deployed(Some(path)).and_then(|record| record.files.get(path)) {
            return Some(lines.clone());
        }
        let others = self.deployed(None)?.files.values().flatten();
        Some(others.map(|(name, digest)| (name.clone(), *digest)).collect_tree())
    }

    /// Finds the edits of the env `files` that a deploy would not send.
    ///
    /// # Errors
    ///
    /// Fails if a file cannot be read.
    pub fn unsent(
        &self,
        base_dir: &Path,
        files: &[(&str, EnvFormat)],
    ) -> Result<Unsent, EnvFileError> {
        let mut unsent = Unsent::default();
        if !self.seed.is_done {
            return Ok(unsent);
        }

        let ignored = self.deploy_files(base_dir, files, &mut self.run.clone())?;
        let mut expanded = Variables::new(self.environment(Variables::of_process().collect()));
        let mut listed = BTreeSet::new();
        for &(path, format) in files {
            // A missing or empty file is that of CI, and removes nothing.
            let local = match self.read(base_dir, path, format) {
                Ok(Merged { of_checkout: Some(local), .. }) if !local.is_empty() => digests(&local),
                Ok(_) | Err(_) => continue,
            };
            listed.extend(expanded.read_as(base_dir, path, format)?);

            let last = self.last_deployed(path);
            let mut of_run = digests(self.run.file(path, format).map_or(&[], Vec::as_slice));
            for (name, value) in &self.run.by_hand {
                of_run.extend(digest(name, value).map(|digest| (name.clone(), digest)));
            }

            for name in ignored.get(path).into_iter().flatten() {
                // `env set` has sent the value of a line that uses other variables, not its text.
                let value = expanded.in_files(name).and_then(|found| found.value.as_ref().ok());
                let is_sent = value.is_some() && value == self.run.by_hand.get(name);
                let offer = self.offer(name, &of_run, local.get(name).copied(), last.as_ref());
                if is_sent || !offer.is_unsent() {
                    continue;
                }

                if local.contains_key(name) {
                    unsent.set.insert(name.clone());
                } else {
                    unsent.removed.insert(name.clone());
                }
            }
        }

        // Such a line has only moved to another file.
        unsent.removed.retain(|name| !listed.contains(name));
        Ok(unsent)
    }

    /// True if the checkout's shell has another `value` for a secret than at its last deploy, and a
    /// deploy would not send it.
    pub fn is_unsent_secret(&self, reference: &str, value: &str) -> bool {
        let last = self.deployed(None).map(|record| &record.secrets);
        let last = last.filter(|secrets| secrets.contains_key(reference));
        self.was_seeded_by_shell(reference)
            && self.offer(reference, &self.run.secrets, digest(reference, value), last).is_unsent()
    }

    /// True if a checkout that has never deployed the `file:` secret `reference` has another `value` than
    /// a seeded run. That may be a rotation, or a developer's own key.
    pub fn is_rival_secret(&self, reference: &str, value: &str) -> bool {
        let is_known = self.deployed(None).is_some_and(|own| own.secrets.contains_key(reference));
        let offer = self.offer(reference, &self.run.secrets, digest(reference, value), None);
        let differs = offer.of_run.is_some() && offer.of_run != offer.of_checkout;

        self.seed.is_done
            && reference.starts_with("file:")
            && !is_known
            && differs
            && offer.is_taken()
    }

    /// Records in `next` that the checkout deploys the env `files`. Returns, by file, the variables for
    /// which the run keeps its own state.
    ///
    /// # Errors
    ///
    /// Fails if a file cannot be read.
    pub fn deploy_files(
        &self,
        base_dir: &Path,
        files: &[(&str, EnvFormat)],
        next: &mut RunVariables,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, EnvFileError> {
        let mut ignored = BTreeMap::<String, BTreeSet<String>>::new();
        let Some(checkout) = &self.checkout else { return Ok(ignored) };
        for &(path, format) in files {
            let Merged { entries, of_checkout } = match self.read(base_dir, path, format) {
                Err(EnvFileError::Io(error)) if error.kind() == io::ErrorKind::NotFound => continue,
                merged => merged?,
            };
            let merged = digests(&entries);
            let all = if format == EnvFormat::Raw { &mut next.raw_files } else { &mut next.files };
            let before = digests(&all.insert(path.to_owned(), entries).unwrap_or_default());
            next.note_replaced(
                before
                    .iter()
                    .filter(|(name, old)| merged.get(*name) != Some(old))
                    .map(|(_, old)| *old),
            );
            let local = digests(of_checkout.as_deref().unwrap_or_default());
            for name in merged.keys().chain(local.keys()) {
                let elsewhere =
                    || digests(std::slice::from_ref(self.run.entry(name)?)).remove(name);
                let used = match self.run.by_hand.get(name) {
                    Some(value) => digest(name, value),
                    None if self.seed.is_done => merged.get(name).copied().or_else(elsewhere),
                    None => merged.get(name).copied(),
                };
                if used != local.get(name).copied() {
                    ignored.entry(path.to_owned()).or_default().insert(name.clone());
                }
            }
            if of_checkout.is_some() {
                let record = if checkout.tracked.contains(path) {
                    &mut next.tracked
                } else {
                    next.record_of(checkout)
                };
                record.files.insert(path.to_owned(), local);
            }
        }
        if next.files.len() > FILES_MAX {
            next.files.retain(|path, _| files.iter().any(|(used, _)| used == path));
        }
        Ok(ignored)
    }

    /// Records in `next` that the checkout has `value` for a secret of a file or of its shell. Returns
    /// false if the run keeps its own.
    pub fn deploy_secret(
        &self,
        reference: &str,
        value: &str,
        allowed: Allowed,
        next: &mut RunVariables,
    ) -> bool {
        let (Some(checkout), Some(offered)) = (&self.checkout, digest(reference, value)) else {
            return true;
        };

        next.record_of(checkout).secrets.insert(reference.to_owned(), offered);

        // `env` cannot change the content of a `file:`, so that still follows the checkouts.
        if reference.starts_with("env:") && self.was_seeded_by_shell(reference) {
            return self.run.secrets.get(reference) == Some(&offered);
        }

        if self.is_rival_secret(reference, value) && !allowed.contains(Hazard::ReplacedSecret) {
            return false;
        }

        let last = self.deployed(None).map(|deployed| &deployed.secrets);
        let is_taken = self.offer(reference, &self.run.secrets, Some(offered), last).is_taken();
        if is_taken {
            let old = next.secrets.insert(reference.to_owned(), offered);
            next.note_replaced(old.filter(|old| *old != offered));
        }
        is_taken
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// Deploys `text` as the env file of `checkout`, and returns the values that the nodes get.
    fn deploy(run: &mut RunVariables, checkout: &str, text: &str) -> String {
        deploy_with(run, checkout, text, Seed::default())
    }

    /// The seed of a deployed run, whose file needs the variable `NEEDED`.
    fn seeded() -> Seed {
        let set = |name: &str| BTreeSet::from([name.to_owned()]);
        Seed { is_done: true, files: Some(set(".env")), required: set("NEEDED") }
    }

    #[test]
    fn a_seeded_run_takes_only_what_it_needs_and_lacks() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=1");
        for (checkout, text, expected) in [
            ("ada", "A=2 C=1", "A=1 B=1"),
            ("git", "A=2 DEBUG=1", "A=1 B=1"),
            ("bob", "A=2 C=3 D=4 NEEDED=${A}${C}", "A=1 B=1 C=3 NEEDED=13"),
            ("bob", "NEEDED=other", "A=1 B=1 C=3 NEEDED=13"),
        ] {
            assert_eq!(deploy_with(&mut run, checkout, text, seeded()), expected, "{text}");
        }
    }

    #[test]
    fn an_optional_file_that_was_missing_during_the_seed_adds_nothing_later() {
        assert_eq!(deploy_with(&mut RunVariables::default(), "bob", "DEBUG=1", seeded()), "");
    }

    #[test]
    fn a_shell_cannot_override_a_line_of_a_seeded_run() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=1 C=${C:-1}");
        run.environment.insert("B".into(), "seed".into());
        let owned = OwnedVariables { run, checkout: None, seed: seeded() };

        let shell = ["A", "B", "C", "TAG"].map(|name| (name.to_owned(), "shell".to_owned()));
        let counted = format!("{:?}", owned.environment(shell.into()));
        assert_eq!(counted, r#"{"B": "seed", "C": "shell", "TAG": "shell"}"#);
    }

    #[test]
    fn a_set_and_an_unset_can_be_undone() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=${A} C=${B}");
        let names = ["A", "C", "D"].map(str::to_owned).into();
        let before = run.part(&names);
        run.unset("A", None);
        run.rotate("C", "2");
        run.set("D", "2");

        run.restore(&names, &before);
        assert_eq!(deploy(&mut run, "ci", ""), "A=1 B=1 C=1");
        assert!(run.by_hand.is_empty());
    }

    fn checkout_with(
        run: &RunVariables,
        checkout: &str,
        text: &str,
        seed: Seed,
    ) -> (tempfile::TempDir, Arc<OwnedVariables>) {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(".env"), text.replace(' ', "\n")).unwrap();
        let tracked = checkout.starts_with("git").then(|| ".env".to_owned()).into_iter().collect();
        let checkout = Some(CheckoutId { id: checkout.to_owned(), tracked });
        (dir, Arc::new(OwnedVariables { run: run.clone(), checkout, seed }))
    }

    fn deploy_with(run: &mut RunVariables, checkout: &str, text: &str, seed: Seed) -> String {
        let (dir, owned) = checkout_with(run, checkout, text, seed);
        owned.deploy_files(dir.path(), &[(".env", EnvFormat::Strict)], run).unwrap();
        let mut variables = Variables::new([]).owned_by(Some(&owned));
        let names = variables.read(dir.path(), ".env").unwrap();
        let lines = names
            .iter()
            .map(|name| format!("{name}={}", variables.get(name).unwrap().value.as_ref().unwrap()));
        lines.collect::<Vec<_>>().join(" ")
    }

    /// The unsent edits of `text` as the env file of `checkout`. A removal has a minus.
    fn unsent(run: &RunVariables, checkout: &str, text: &str) -> String {
        let (dir, owned) = checkout_with(run, checkout, text, seeded());
        let found = owned.unsent(dir.path(), &[(".env", EnvFormat::Strict)]).unwrap();
        let removed = found.removed.iter().map(|name| format!("-{name}"));
        found.set.iter().cloned().chain(removed).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_file_replaces_all_values_until_a_deploy_has_succeeded() {
        let mut run = RunVariables::default();
        for (checkout, text) in [("ada", "A=1 B=1"), ("bob", "A=2"), ("ada", "A=1 B=1")] {
            assert_eq!(deploy(&mut run, checkout, text), text);
        }
    }

    #[test]
    fn only_an_edit_since_the_last_deploy_of_the_same_checkout_is_unsent() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=1");
        deploy_with(&mut run, "bob", "A=dev DEBUG=1", seeded());
        for (checkout, text, expected) in [
            ("ada", "A=1 B=1", ""),
            ("ada", "A=2 C=1", "A C -B"),
            ("ada", "A=1 B=1 NEEDED=1", ""),
            ("ada", "", ""),
            ("bob", "A=dev DEBUG=1", ""),
            ("bob", "A=1 B=1", ""),
            ("bob", "A=other DEBUG=1", "A"),
            ("new", "A=2 DEBUG=1", ""),
        ] {
            assert_eq!(unsent(&run, checkout, text), expected, "{checkout}: {text}");
        }
    }

    #[test]
    fn env_set_sends_an_edit() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=1 URL=x${B}");
        run.set("A", "2");
        run.set("URL", "y1");
        for text in ["A=2 B=1 URL=y${B}", "A=1 B=1 URL=x${B}", "B=1"] {
            assert_eq!(unsent(&run, "ada", text), "", "{text}");
        }
        assert_eq!(unsent(&run, "ada", "A=3 B=1 URL=z${B}"), "A URL");
    }

    #[test]
    fn an_edit_of_a_tracked_file_is_unsent_in_any_clone() {
        let mut run = RunVariables::default();
        deploy(&mut run, "git1", "A=1 B=1");
        assert_eq!(unsent(&run, "git2", "A=2 B=1"), "A");
    }

    #[test]
    fn a_secret_that_has_changed_in_the_shell_is_unsent() {
        let mut run = RunVariables::default();
        let (_dir, first) = checkout_with(&run, "ada", "", Seed::default());
        assert!(first.deploy_secret("env:KEY", "first", Allowed::NONE, &mut run));

        for (checkout, value, is_unsent) in
            [("ada", "first", false), ("ada", "second", true), ("new", "second", false)]
        {
            let (_dir, owned) = checkout_with(&run, checkout, "", seeded());
            assert_eq!(owned.is_unsent_secret("env:KEY", value), is_unsent, "{checkout}: {value}");
        }
    }

    #[test]
    fn the_file_secret_of_a_new_clone_is_sent_only_if_allowed() {
        let mut run = RunVariables::default();
        let mut deploy = |checkout, value, allowed| {
            let (_dir, owned) = checkout_with(&run, checkout, "", seeded());
            let is_rival = owned.is_rival_secret("file:key", value);
            (is_rival, owned.deploy_secret("file:key", value, allowed, &mut run))
        };

        assert_eq!(deploy("ada", "live", Allowed::NONE), (false, true));
        assert_eq!(deploy("bob", "dev", Allowed::NONE), (true, false));
        assert_eq!(deploy("bob", "dev", Allowed::NONE), (false, false));
        assert_eq!(deploy("ada", "rotated", Allowed::NONE), (false, true));
        assert_eq!(deploy("job1", "rotated", Allowed::NONE), (false, true));
        assert_eq!(
            deploy("job2", "newest", Allowed::from_iter([Hazard::ReplacedSecret])),
            (true, true)
        );
    }

    #[test]
    fn an_adopted_run_takes_only_the_values_that_were_not_kept() {
        let mut run = RunVariables::default();
        run.adopt(".env", [("A".to_owned(), Some("1".to_owned())), ("B".to_owned(), None)].into());
        assert_eq!(deploy_with(&mut run, "ada", "A=2 B=2", seeded()), "A=1 B=2");
    }

    #[test]
    fn set_and_unset_outlast_any_file() {
        let mut run = RunVariables::default();
        deploy(&mut run, "ada", "A=1 B=1 URL=x${A}");
        run.set("A", "$$2");
        assert!(run.unset("B", None) && !run.unset("B", None));
        for checkout in ["ada", "new"] {
            let values = deploy_with(&mut run, checkout, "A=3 B=1 URL=x${A}", seeded());
            assert_eq!(values, "A=$$2 URL=x$$2");
        }
        assert!(run.only_by_hand(|_| false).contains_key("A"));
    }
}
