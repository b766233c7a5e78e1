//! Stages the secrets that a checkout has sent, and tells the person what happens to them.
//!
//! New values go into a set of their own. The journal says which nodes get that set, and when it has
//! become the current one.

use std::{collections::BTreeSet, fs::File, io::Read};

use driver_config::delivered::{SALT, SecretValues, set_path};
use executor_secret::written::named;
use reconciler_core::{desired::SecretRef, release::Values, tree::CollectTree as _};

use super::{home::Home, variables};
use crate::{
    code,
    error::{Outcome, cannot},
    journal::{self, live_shape, read_json, write_json},
    remote_command::{NewSets, RemoteCommand},
};

/// The values of the last deploy that succeeded.
pub(super) fn current(home: &Home) -> Outcome<SecretValues> {
    let mut values = home.secrets();
    if let Some(shape) = live_shape(home.state().dir()) {
        let mut set = set_of(home, &shape.origin().releases.values.current)?;
        let needed = code::all_secrets(&shape);
        set.retain(|secret| values.has(secret) || needed.contains(secret));
        values.update(&set);
    }
    Ok(values)
}

fn set_of(home: &Home, values: &Values) -> Outcome<SecretValues> {
    let Some(id) = &values.secrets else { return Ok(SecretValues::default()) };
    Ok(SecretValues::set_in(&home.project(), id)
        .map_err(cannot("read the secrets"))?
        .unwrap_or_default())
}

/// Copies the current set to the file that a move and earlier versions read. The caller holds the lock
/// of the home.
pub(super) fn settle(home: &Home) -> Outcome {
    variables::settle(home)?;
    let values = current(home)?;
    if values.differing(&home.secrets()).next().is_none() {
        return Ok(());
    }
    values.keep_in(&home.project()).map_err(cannot("keep the secrets"))
}

/// Gives the release of `remote_command` its variables, and a set of secrets if any differ. Adds the notes about those.
pub(super) fn stage(home: &Home, remote_command: &mut RemoteCommand) -> Outcome {
    remote_command.notes.extend(notes(remote_command, &current(home)?));
    let Some(release) = &mut remote_command.release else { return Ok(()) };
    remote_command.notes.extend(variables::warn_of_unfinished(home)?);
    let mut origin = release.origin().clone();
    let values = &mut origin.options.release.values;
    let belongs = |secret: &SecretRef| {
        remote_command.node_secrets.contains(secret)
            || remote_command.secrets.references().all(|sent| sent != secret)
    };
    remote_command.staged =
        stage_set(home, &remote_command.secrets, belongs, values, &mut remote_command.sets)?;
    if let Some(stored) = &remote_command.variables {
        variables::stage(home, stored, values, &mut remote_command.sets)?;
    }
    *release = release.with_origin(origin);
    Ok(())
}

/// Makes a set of the newest secrets with those that are `offered`, unless it would be the current one.
/// It has those that `belongs` to a release. Names it in `values`, and returns it.
pub(super) fn stage_set(
    home: &Home,
    offered: &SecretValues,
    belongs: impl Fn(&SecretRef) -> bool,
    values: &mut Values,
    sets: &mut NewSets,
) -> Outcome<SecretValues> {
    let live = live_shape(home.state().dir());
    let in_use =
        live.as_ref().map(|live| live.origin().releases.values.clone()).unwrap_or_default();
    let current = current(home)?;
    // A deploy that supersedes a rotation must carry it on.
    let mut newest = current.clone();
    newest.update(&set_of(home, in_use.newest())?);
    let mut set = newest.clone();
    set.update(offered);
    let changed = set.differing(&current).chain(set.differing(&newest));
    values.rotated =
        changed.filter(|secret| newest.has(secret) && belongs(secret)).cloned().collect();
    // Standbys cannot fall back to the values outside the sets.
    let is_missing =
        in_use.current.secrets.is_some_and(|id| !set_path(&home.project(), &id).exists());
    if set.differing(&current).next().is_none()
        && !(is_missing && journal::is_in_etcd(&home.state()))
    {
        return Ok(SecretValues::default());
    }
    let mut needed = live.as_deref().map(code::all_secrets).unwrap_or_default();
    needed.extend(offered.references().cloned());
    needed.retain(|secret| belongs(secret) && set.has(secret));
    set.retain(|secret| needed.contains(secret));
    values.secrets = Some(sets.add(&set.to_bytes(), &salt(home)?));
    Ok(set)
}

/// Removes the sets that the journal does not name. The caller holds the lock of the home.
pub(super) fn prune(home: &Home) -> Outcome {
    let Some(live) = live_shape(home.state().dir()) else { return Ok(()) };
    let is_needed = |id: &str| live.origin().releases.values.files().any(|used| used == id);
    SecretValues::remove_sets(&home.project(), is_needed).map_err(cannot("remove old secrets"))
}

pub(super) fn salt(home: &Home) -> Outcome<[u8; 32]> {
    let _lock = home.lock()?;
    let path = home.dir.join(SALT);
    if let Some(salt) = read_json(&path)? {
        return Ok(salt);
    }
    let mut salt = [0; 32];
    let filled = File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut salt));
    filled.map_err(cannot("read random bytes"))?;
    write_json(&path, &salt).map(|()| salt)
}

/// Makes the staged values those of all nodes.
pub(super) fn give_to_all(home: &Home, remote_command: &RemoteCommand) -> Outcome {
    let mut values = home.secrets();
    values.update(&remote_command.staged);
    values.keep_in(&home.project()).map_err(cannot("keep the secrets"))
}

/// The lines to show with the plan. `kept` are the values that the server has.
fn notes(remote_command: &RemoteCommand, kept: &SecretValues) -> Vec<String> {
    let sent = &remote_command.secrets;
    let mut notes = Vec::new();
    let count = names(sent.references().filter(|secret| sent.has(secret))).len();
    if count > 0 && sent.differing(kept).next().is_some() {
        notes.push(format!(
            "note: {count} secret(s) are read on this machine, and kept on the server in a file of \
             mode 0600, outside the journal"
        ));
    }

    let (changed, new): (Vec<_>, Vec<_>) =
        sent.differing(kept).partition(|secret| kept.has(secret));
    let unread = sent.references().filter(|secret| !sent.has(secret) && kept.has(secret));
    let unread: Vec<_> = unread
        .map(|secret| {
            format!("{} ({})", named(secret), sent.problem_of(secret).unwrap_or_default())
        })
        .collect();
    if !unread.is_empty() {
        notes.push(format!(
            "warning: these secrets cannot be read here, so the server keeps its values: {}",
            unread.join(", ")
        ));
    }
    for (heading, secrets) in
        [("note: new secrets", &new), ("note: these secrets get other values", &changed)]
    {
        if !secrets.is_empty() {
            notes.push(format!("{heading}: {}", names(secrets.iter().copied()).join(", ")));
        }
    }
    notes
}

/// Each secret once, although the file and the nodes have different references to one variable.
pub(super) fn names<'a>(secrets: impl Iterator<Item = &'a SecretRef>) -> Vec<String> {
    Vec::from_iter(secrets.map(named).collect_tree::<BTreeSet<_>>())
}
