//! Stages the secrets that a checkout has sent, and tells the person what happens to them.
//!
//! New values go into a set of their own. The journal says which nodes get that set, and when it has
//! become the current one.

use std::{fs::File, io::Read};

use driver_config::delivered::SecretValues;
use reconciler_core::desired::{ClusterShape, GroupKind, SecretRef};

use super::home::Home;
use crate::{
    error::{Outcome, cannot},
    front_end::ServerFrontEnd,
    journal::{live_shape, read_json, write_json},
    visit::Visit,
};

/// Keeps the id of a set from revealing its values.
pub(super) const SALT: &str = "salt.json";

/// The values of the last deploy that succeeded.
fn current(home: &Home) -> Outcome<SecretValues> {
    let mut values = home.secrets();
    if let Some(shape) = live_shape(home.state().dir())
        && let Some(id) = &shape.origin().releases.values.current.secrets
        && let Some(mut set) =
            SecretValues::set_in(&home.project(), id).map_err(cannot("read the secrets"))?
    {
        set.retain(|secret| values.has(secret));
        values.update(&set);
    }
    Ok(values)
}

/// Copies the current set to the file that a move and earlier versions read. The caller holds the lock
/// of the home.
pub(super) fn settle(home: &Home) -> Outcome {
    let values = current(home)?;
    if values.differing(&home.secrets()).next().is_none() {
        return Ok(());
    }
    values.keep_in(&home.project()).map_err(cannot("keep the secrets"))
}

/// Gives the release of `visit` a set of secrets if any differ, and adds the notes about them.
pub(super) fn stage(front_end: &dyn ServerFrontEnd, home: &Home, visit: &mut Visit) -> Outcome {
    let mut values = current(home)?;
    visit.notes.extend(notes(front_end, home, visit, &values));
    let Some(release) = &mut visit.release else { return Ok(()) };
    if visit.secrets.differing(&values).next().is_none() {
        return Ok(());
    }
    values.update(&visit.secrets);
    let mut origin = release.origin().clone();
    origin.options.release.values.secrets = Some(values.id(&salt(home)?));
    *release = release.with_origin(origin);
    visit.staged = values.clone();
    visit.staged.retain(|secret| visit.node_secrets.contains(secret) && values.has(secret));
    Ok(())
}

fn salt(home: &Home) -> Outcome<[u8; 32]> {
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
pub(super) fn give_to_all(home: &Home, visit: &Visit) -> Outcome {
    let mut values = home.secrets();
    values.update(&visit.staged);
    values.keep_in(&home.project()).map_err(cannot("keep the secrets"))
}

/// The lines to show with the plan. `kept` are the values that the server has.
fn notes(
    front_end: &dyn ServerFrontEnd,
    home: &Home,
    visit: &Visit,
    kept: &SecretValues,
) -> Vec<String> {
    let sent = &visit.secrets;
    let mut notes = Vec::new();
    let count = sent.references().filter(|secret| sent.has(secret)).count();
    if count > 0 {
        notes.push(format!(
            "note: {count} secret(s) are read on this machine, and kept on the server in a file of \
             mode 0600, outside the journal"
        ));
    }

    let (changed, new): (Vec<_>, Vec<_>) =
        sent.differing(kept).partition(|secret| kept.has(secret));
    let unread = sent.references().filter(|secret| !sent.has(secret) && kept.has(secret));
    let unread: Vec<_> = unread
        .map(|secret| format!("{secret} ({})", sent.problem_of(secret).unwrap_or_default()))
        .collect();
    if !unread.is_empty() {
        notes.push(format!(
            "warning: these secrets cannot be read here, so the server keeps its values: {}",
            unread.join(", ")
        ));
    }
    for (heading, secrets) in [
        ("note: new secrets", &new),
        ("note: these secrets get other values, which nodes take at their next start", &changed),
    ] {
        if !secrets.is_empty() {
            let names: Vec<_> = secrets.iter().map(ToString::to_string).collect();
            notes.push(format!("{heading}: {}", names.join(", ")));
        }
    }

    let groups = unchanged_services_using(home, visit, &changed).join(" ");
    if !groups.is_empty() {
        let command = front_end.command(&format!("restart --rolling {groups}"));
        notes.push(format!("note: for nodes that keep running, then run: {command}"));
    }
    notes
}

/// The services whose nodes keep running with the old values of `secrets`.
fn unchanged_services_using(home: &Home, visit: &Visit, secrets: &[&SecretRef]) -> Vec<String> {
    let Some(shape) = live_shape(home.state().dir()) else { return Vec::new() };
    let groups = visit.release.iter().flat_map(ClusterShape::groups).filter(|group| {
        group.policy.kind == GroupKind::Service
            && shape.group(&group.group).is_some_and(|live| {
                live.spec.written_digest() == group.spec.written_digest()
                    && live.spec.source() == group.spec.source()
            })
            && group.spec.all_secrets().secret_env.values().any(|secret| secrets.contains(&secret))
    });
    groups.map(|group| group.group.to_string()).collect()
}
