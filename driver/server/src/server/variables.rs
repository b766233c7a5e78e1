//! Keeps the run's variables on its server, and prepares the changes of `env`.
//!
//! Each version is a set that the journal names, so it counts exactly if its release does. The last one
//! that succeeded also has a file of its own, which a move carries and a restored journal falls back to.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use driver_config::{
    delivered::{self, OFFERED, SecretValues, VARIABLES},
    fingerprints::Fingerprints,
    run_variables::{Change, Listed, StoredVariables, name_of},
};
use executor_secret::variables::{export_text, line_of};
use executor_util::atomic_file::write_private;
use reconciler_core::{
    desired::ClusterShape,
    id::RevisionDigest,
    release::{KEPT, Values, VariablesEdit},
    tree::CollectTree as _,
};

use super::{home::Home, secrets};
use crate::{
    code,
    error::{Outcome, VariablesError, cannot},
    journal::{self, live_shape, read_json, write_json},
    messages::KnownVariables,
    remote_command::NewSets,
};

/// The digests of the values that `env export` has taken to another machine. A command has it first.
pub(super) const EXPORTED: &str = "exported.json";
/// Exists in the directory of a command whose change was made for variables that are no longer the newest.
pub(super) const OUTDATED: &str = "outdated";

/// The new state of one variable. It has no `Debug`.
pub enum Assignment {
    Value(String),
    /// A value that is a secret, whatever its name suggests.
    Secret(String),
    Unset,
}

/// The subject of `env set` and `env unset`, or of `rollback --env`.
pub enum VariablesRequest {
    Assign(BTreeMap<String, Assignment>),
    Undo,
}

/// A change of `env set` or `env unset`, ready to be planned.
pub struct VariablesChange {
    pub names: BTreeSet<String>,
    pub edit: VariablesEdit,
    pub sets: NewSets,
    pub notes: Vec<String>,
}

fn read(path: &Path) -> Outcome<Option<StoredVariables>> {
    StoredVariables::read(path).map_err(cannot(format!("read the variables in {}", path.display())))
}

fn has_standbys(home: &Home) -> Outcome<bool> {
    Ok(home.delivered()?.is_some_and(|file| file.standbys > 0))
}

/// The newest variables of the run whose shape is `live`.
pub(super) fn load(home: &Home, live: Option<&ClusterShape>) -> Outcome<KnownVariables> {
    let project = home.project();
    let releases = live.map(|live| live.origin().releases.clone()).unwrap_or_default();
    let Values { variables: id, set_by_hand, .. } = releases.values.newest().clone();
    let named = id.as_ref().map_or(Ok(None), |id| read(&delivered::set_path(&project, id)))?;
    let settled = read(&project.join(VARIABLES))?;
    let is_lost = id.is_some()
        && named.is_none()
        && (has_standbys(home)? || (settled.is_none() && !set_by_hand.is_empty()));
    let has_succeeded = named.is_some() && releases.values.current.variables.is_some();
    // Versions before 0.1.4 recorded the env files of a deploy only in the journal.
    let is_adopted = id.is_none()
        && SecretValues::are_kept_in(&project)
        && !releases.values.current.env_files.is_empty();
    let is_seeded = !is_lost && (settled.is_some() || has_succeeded || is_adopted);

    // A restored journal may name an older version.
    let stored = match settled.into_iter().chain(named).max_by_key(|stored| stored.version) {
        Some(stored) => stored,
        None if id.is_some() || !SecretValues::are_kept_in(&project) => StoredVariables::default(),
        None => StoredVariables::adopted(&releases.env_files(), &secrets::current(home)?),
    };
    let offered = read(&project.join(OFFERED))?.map(|offered| offered.values);
    Ok(KnownVariables { id, stored, is_seeded, offered, lost: is_lost.then_some(set_by_hand) })
}

/// The variables of the last success, while a release is trying others.
fn proven(home: &Home, live: Option<&ClusterShape>) -> Outcome<Option<StoredVariables>> {
    let Some(values) = live.map(|live| &live.origin().releases.values) else { return Ok(None) };
    match &values.current.variables {
        Some(id) if values.newest().variables.as_ref() != Some(id) => {
            read(&delivered::set_path(&home.project(), id))
        }
        _ => Ok(None),
    }
}

/// The variables that a deploy builds on. Those of a deploy on hold may be why it has failed.
pub(super) fn load_for_deploy(home: &Home, live: Option<&ClusterShape>) -> Outcome<KnownVariables> {
    let mut known = load(home, live)?;
    if let Some(proven) = proven(home, live)?
        && proven.values.by_hand == known.stored.values.by_hand
        && journal::is_deploy_held(&home.state())
    {
        known.stored = proven;
    }
    Ok(known)
}

/// Names the changes of `env` that count only if the newest release succeeds.
pub(super) fn warn_of_unfinished(home: &Home) -> Outcome<Option<String>> {
    let live = live_shape(home.state().dir());
    let Some(proven) = proven(home, live.as_deref())? else { return Ok(None) };
    let [old, new] = [proven, load(home, live.as_deref())?.stored].map(|all| all.values.by_hand);
    let names = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
    let names: BTreeSet<_> = names.map(String::as_str).collect_tree();
    if names.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!(
        "warning: the change of {} has not finished; if the newest release fails or is rolled back, repeat it with `env`",
        Vec::from_iter(names).join(", ")
    )))
}

/// Like [`load`], for a command that cannot do without them.
fn require(home: &Home) -> Outcome<KnownVariables> {
    let known = load(home, live_shape(home.state().dir()).as_deref())?;
    if let Some(by_hand) = known.lost {
        let is_recovering = home.state().dir().join(Fingerprints::FILE).exists();
        return Err(VariablesError::Lost { by_hand, is_recovering }.into());
    }
    Ok(known)
}

/// Copies the version that has succeeded to its own file. The caller holds the lock of the home.
pub(super) fn settle(home: &Home) -> Outcome {
    let project = home.project();
    let live = live_shape(home.state().dir());
    let Some(id) = live.and_then(|live| live.origin().releases.values.current.variables.clone())
    else {
        return Ok(());
    };
    let Some(current) = read(&delivered::set_path(&project, &id))? else { return Ok(()) };
    if read(&project.join(VARIABLES))?.is_some_and(|settled| settled.version >= current.version) {
        return Ok(());
    }
    keep(home, &current)
}

pub(super) fn keep(home: &Home, stored: &StoredVariables) -> Outcome {
    write_private(&home.project().join(VARIABLES), &stored.to_bytes())
        .map_err(cannot("keep the variables"))
}

pub(super) fn remove(home: &Home) -> Outcome {
    [VARIABLES, OFFERED].iter().try_for_each(|name| journal::remove(&home.project().join(name)))
}

/// Names `stored` in `values`, and adds it to the sets to write.
pub(super) fn stage(
    home: &Home,
    stored: &StoredVariables,
    values: &mut Values,
    sets: &mut NewSets,
) -> Outcome {
    values.variables = Some(sets.add(&stored.to_bytes(), &secrets::salt(home)?));
    values.set_by_hand = stored.only_by_hand().into_keys().map(str::to_owned).collect_tree();
    values.overriding.clone_from(&stored.values.overriding);
    Ok(())
}

pub(super) fn list(home: &Home) -> Outcome<Vec<Listed>> {
    Ok(deployed(home)?.stored.list())
}

/// For each value of `env set`, the groups that have one of their own instead.
pub(super) fn shadowed(home: &Home) -> Outcome<BTreeMap<String, Vec<String>>> {
    let Some(live) = live_shape(home.state().dir()) else { return Ok(BTreeMap::new()) };
    Ok(shadowed_in(&load(home, Some(&live))?.stored, &live))
}

fn shadowed_in(stored: &StoredVariables, live: &ClusterShape) -> BTreeMap<String, Vec<String>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for name in stored.values.by_hand.keys() {
        for group in
            live.groups().filter(|group| stored.wiring.shadows(group, name, &stored.values))
        {
            all.entry(name.clone()).or_default().push(group.group.to_string());
        }
    }
    all
}

/// Warns of the stored values that nodes do not get.
pub(super) fn warn_of_unused(home: &Home) -> Outcome<Vec<String>> {
    let mut lines = Vec::new();
    for (name, groups) in shadowed(home)? {
        lines.push(format!(
            "warning: the value of `env set` for {name} has no effect in {}, where the cluster file shadows it; set it again to override `boot.env`, or run `levelhead env unset {name}`",
            groups.join(", ")
        ));
    }

    let Some(live) = live_shape(home.state().dir()) else { return Ok(lines) };
    for group in live.groups() {
        if let Some(untried) = live.origin().releases.values.untried.get(&group.revision) {
            let name = &group.group;
            lines.push(format!(
                "warning: {name} keeps the old value of {} until `levelhead restart --rolling {name}`",
                secrets::names(untried.keys()).join(", ")
            ));
        }
    }
    Ok(lines)
}

/// Names the groups in which the variables `names` replace a value of the cluster file.
pub(crate) fn overrides<'a>(
    stored: &StoredVariables,
    names: impl Iterator<Item = &'a String>,
) -> Vec<String> {
    let mut notes = Vec::new();
    for name in names {
        let groups = stored.wiring.overridden_in(name, &stored.values).join(", ");
        if !groups.is_empty() {
            notes.push(format!("note: `env set` overrides boot.env.{name} in {groups}"));
        }
    }
    notes
}

fn deployed(home: &Home) -> Outcome<KnownVariables> {
    let known = require(home)?;
    if known.stored.version == 0 {
        return Err(VariablesError::NotDeployed.into());
    }
    Ok(known)
}

/// The text of an env file with all values, and the digests of those that `env set` has given.
pub(super) fn export(home: &Home) -> Outcome<(String, Vec<RevisionDigest>)> {
    let stored = deployed(home)?.stored;
    let mut rows = stored.list();
    // Of two lines with one name, the later one wins.
    let files = stored.wiring.files();
    rows.sort_by_key(|row| {
        files.iter().position(|(path, _)| row.file.as_deref() == Some(path)).unwrap_or(usize::MAX)
    });
    let header = executor_source::scan::EXPORT_HEADER.to_owned();
    let mut lines = vec![header, export_text(&rows, &stored.values)];
    let proven = proven(home, live_shape(home.state().dir()).as_deref())?;
    for row in proven.iter().flat_map(StoredVariables::list).filter(|row| !rows.contains(row)) {
        lines.push("# Before a release that has not finished:\n".to_owned());
        lines.extend(line_of(&row.name, &row.value).lines().map(|line| format!("# {line}\n")));
    }
    Ok((lines.concat(), stored.only_by_hand().into_values().collect()))
}

/// The variables of `env set` that are in no env file, and that nobody has exported.
pub(super) fn unexported(home: &Home) -> Outcome<Vec<String>> {
    let exported: Vec<RevisionDigest> = read_json(&home.dir.join(EXPORTED))?.unwrap_or_default();
    let stored = require(home)?.stored;
    let left = stored.only_by_hand().into_iter().filter(|(_, digest)| !exported.contains(digest));
    Ok(left.map(|(name, _)| name.to_owned()).collect())
}

/// Saves the values that only this server has, before its secrets are removed. Returns that file.
pub(super) fn rescue(home: &Home) -> Outcome<Option<PathBuf>> {
    let known = load(home, live_shape(home.state().dir()).as_deref())?;
    if has_standbys(home)? || known.lost.is_some() {
        return Ok(None);
    }
    let names = unexported(home)?;
    let only_here = known.stored.values.by_hand.iter().filter(|(name, _)| names.contains(name));
    let text: String = only_here.map(|(name, value)| line_of(name, value) + "\n").collect();
    if text.is_empty() {
        return Ok(None);
    }
    let path = home.dir.join(format!("variables-{}.env", known.stored.version));
    write_private(&path, text.as_bytes()).map_err(cannot("keep the variables"))?;
    Ok(Some(path))
}

/// Records that the export of the command in `dir` has arrived.
pub(super) fn note_exported(home: &Home, dir: &Path) -> Outcome {
    let digests: Option<Vec<RevisionDigest>> = read_json(&dir.join(EXPORTED))?;
    digests.map_or(Ok(()), |digests| write_json(&home.dir.join(EXPORTED), &digests))
}

/// Applies `assignments` to `next`, and remembers how to undo that. Returns notes about them.
fn assign(
    known: &KnownVariables,
    live: &ClusterShape,
    assignments: &BTreeMap<String, Assignment>,
    next: &mut StoredVariables,
) -> Vec<String> {
    let mut notes = Vec::new();
    let rows = known.stored.list();
    let references = &code::all_secrets(live) | &next.of_driver;
    for (name, assignment) in assignments {
        let (Assignment::Value(value) | Assignment::Secret(value)) = assignment else {
            if !next.values.unset(name, known.offered.as_ref()) {
                notes.push(format!("note: the run has no variable {name}"));
            }
            continue;
        };
        let was_secret = rows.iter().any(|row| row.name == *name && row.is_secret)
            || references.iter().any(|secret| name_of(secret) == name);
        if was_secret {
            next.values.rotate(name, value);
        } else {
            next.values.set(name, value);
        }
        if was_secret || matches!(assignment, Assignment::Secret(_)) {
            next.values.secret_names.insert(name.clone());
        }
        next.values.overriding.insert(name.clone());
    }

    // A repeated command must not become the change that `rollback --env` undoes.
    if next.values != known.stored.values {
        let names = assignments.keys().cloned().collect_tree();
        next.changes.push(Change { before: known.stored.values.part(&names), names });
        next.changes.drain(..next.changes.len().saturating_sub(KEPT));
    }
    notes
}

pub(super) fn prepare(home: &Home, request: &VariablesRequest) -> Outcome<VariablesChange> {
    let known = deployed(home)?;
    let live = live_shape(home.state().dir()).ok_or(VariablesError::NotDeployed)?;
    let mut next = StoredVariables { version: known.stored.version + 1, ..known.stored.clone() };
    let mut notes = Vec::from_iter(warn_of_unfinished(home)?);
    let named: BTreeSet<String> = match request {
        VariablesRequest::Assign(assignments) => {
            notes.extend(assign(&known, &live, assignments, &mut next));
            assignments.keys().cloned().collect_tree()
        }
        VariablesRequest::Undo => {
            let Change { names, before } =
                next.changes.pop().ok_or(VariablesError::NothingToUndo)?;
            next.values.restore(&names, &before);
            names
        }
    };

    next.wiring.keep_literals(&live, &next.values);
    notes.extend(overrides(&next, named.iter()));
    for (name, groups) in shadowed_in(&next, &live).iter().filter(|(name, _)| named.contains(*name))
    {
        notes.push(format!("warning: the cluster file shadows {name} in {}", groups.join(", ")));
    }

    let rewiring = known.stored.rewire(&next, &named, &live).map_err(VariablesError::Unfit)?;
    let mut edit = VariablesEdit { groups: rewiring.groups, ..VariablesEdit::default() };
    let read = read_secrets(home, &next, &named, &edit.applied_to(&live))?;
    let mut later = rewiring.later;
    let kept = home.secrets();
    later.extend(secrets::names(
        read.differing(&kept).filter(|secret| next.of_driver.contains(secret)),
    ));
    if !later.is_empty() {
        notes.push(format!(
            "warning: these keep their old values until the next `up`: {}",
            Vec::from_iter(later).join(", ")
        ));
    }
    let mut sets = NewSets { based_on: known.id, ..NewSets::default() };
    let values = &mut edit.note.values;
    secrets::stage_set(home, &read, |secret| !next.of_driver.contains(secret), values, &mut sets)?;
    let in_use = &live.origin().releases.values;
    if !in_use.untried.is_empty() || !in_use.fallbacks.is_empty() {
        // Some nodes have not been restarted since `up` brought this value.
        values
            .rotated
            .extend(read.references().filter(|secret| named.contains(name_of(secret))).cloned());
    }
    stage(home, &next, values, &mut sets)?;
    Ok(VariablesChange { names: named, edit, sets, notes })
}

/// Reads the secrets of `target` from `next`. Fails if the change takes away one that is in use.
fn read_secrets(
    home: &Home,
    next: &StoredVariables,
    named: &BTreeSet<String>,
    target: &ClusterShape,
) -> Outcome<SecretValues> {
    let all = &code::all_secrets(target) | &next.of_driver;
    let mut read = SecretValues::read_owned(&all, &home.project(), &next.owned());
    let running = target
        .groups()
        .filter(|group| !reconciler_core::release::runs_at_deploy(target, &group.group));
    let mut in_use = code::secrets(running.map(|group| &*group.spec));
    in_use.extend(code::run_secrets(target).chain(next.of_driver.iter().cloned()));
    if let Some(secret) =
        in_use.iter().find(|secret| named.contains(name_of(secret)) && !read.has(secret))
    {
        let why = read.problem_of(secret).unwrap_or("it is not set").to_owned();
        return Err(VariablesError::InUse { name: name_of(secret).to_owned(), why }.into());
    }
    let vault = read.vault(&home.project());
    let routes = target.services().filter_map(|(_, service)| service.http.as_ref());
    for login in
        routes.filter_map(|http| http.options.basic_auth.as_ref()).filter(|login| read.has(login))
    {
        if let Err(error) = driver_gateway::read_login(&vault, login) {
            return Err(VariablesError::InUse {
                name: name_of(login).to_owned(),
                why: error.to_string(),
            }
            .into());
        }
    }
    let readable = read.clone();
    read.retain(|secret| readable.has(secret));
    Ok(read)
}
