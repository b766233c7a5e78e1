//! Merges a checkout's env files and secrets into the variables of its run.

use std::{collections::BTreeSet, os::unix::fs::MetadataExt as _, path::Path, sync::Arc};

use driver_config::{Resolved, delivered::SecretValues, run_variables::StoredVariables};
use driver_protocol::Refusal;
use executor_secret::{
    variables::{CheckoutId, OwnedVariables, Seed},
    written,
};
use reconciler_core::{
    desired::{ClusterShape, SecretRef},
    hazard::Hazard,
    tree::CollectTree as _,
};

use super::{behind::git, command::person};
use crate::{
    ResetFlags, code,
    error::{Outcome, cannot},
    failure::{Exit, Failure},
    front_end::Context,
    messages::KnownVariables,
    remote_command::RemoteCommand,
    server::variables::overrides,
};

/// The run's variables for the checkout in `dir`.
pub(super) fn owned(
    known: &KnownVariables,
    live: Option<&ClusterShape>,
    dir: &Path,
) -> Arc<OwnedVariables> {
    // After a loss, the env files are all that is known to be current.
    let mut run =
        if known.lost.is_some() { StoredVariables::default() } else { known.stored.clone() }.values;
    if let Some(offered) = &known.offered
        && known.lost.is_none()
    {
        run.add_new_of(offered, dir);
    }
    // A new clone at the same path is another checkout, and a folder that was moved is the same.
    let folder = dir.metadata().map(|dir| (dir.ino(), dir.created().ok())).ok();
    let tracked = git(dir, &["ls-files", "-z", ":/"]).unwrap_or_default();
    let tracked = tracked.split('\0').map(str::to_owned).collect_tree();
    let checkout = Some(CheckoutId { id: format!("{} {folder:?}", person()), tracked });

    let files = known.stored.wiring.files().into_iter().map(|(path, _)| path.to_owned());
    let seed = Seed {
        // A checkout of an older branch may lack the key.
        is_once: live.is_some_and(|live| live.run_settings().env_on_server),
        is_done: known.is_seeded,
        files: Some(files.collect_tree()),
        required: BTreeSet::new(),
    };
    Arc::new(OwnedVariables { run, checkout, seed })
}

/// Keeps the secrets of another run from seeding this one. The plan refuses them too, but only once the
/// server has them.
pub(super) fn refuse_borrowed(context: &Context, flags: ResetFlags) -> Outcome {
    let owner = context.resolved().and_then(|file| file.driver.owner.as_ref());
    if flags.allows(Hazard::BorrowedSecrets) || owner.is_some_and(|owner| owner.seed.is_over()) {
        return Ok(());
    }

    let findings = &context.loaded().shape.origin().options.findings;
    match findings.iter().find(|finding| finding.hazard == Hazard::BorrowedSecrets) {
        Some(found) => {
            Err(Refusal::hazard(found.hazard, &found.message, Vec::new(), &found.repair).into())
        }
        None => Ok(()),
    }
}

/// Adds the secrets of `file` to `command`. Returns the run's variables as they are once it is deployed.
pub(super) fn read(
    context: &Context,
    file: &Resolved,
    known: &KnownVariables,
    command: &mut RemoteCommand,
) -> Outcome<StoredVariables> {
    let base = context.base_dir();
    // A run that moves here from this machine has none yet.
    let owner = file.driver.owner.clone().unwrap_or_else(|| owned(known, None, &base));
    let shape = &file.loaded.shape;
    let of_driver = &file.driver.secrets - &code::run_secrets(shape).collect_tree();
    let mut next = StoredVariables {
        version: known.stored.version,
        values: owner.run.clone(),
        wiring: file.driver.wiring.clone(),
        of_driver,
        changes: if known.is_seeded { known.stored.changes.clone() } else { Vec::new() },
    };
    command.node_secrets = &code::all_secrets(shape) - &next.of_driver;
    command.secrets =
        read_secrets(&command.node_secrets | &next.of_driver, &base, &owner, &mut next);

    let ignored = owner.deploy_files(&base, &next.wiring.files(), &mut next.values);
    for (path, names) in
        ignored.map_err(std::io::Error::other).map_err(cannot("read an env file"))?
    {
        if base.join(&path).exists() {
            command.notes.push(format!(
                "note: {path} differs from the run in {}; the run keeps its values until `levelhead env set NAME` or `env unset NAME`",
                Vec::from_iter(names).join(", ")
            ));
        }
    }
    command.notes.extend(warn_of_first_deploy(&owner, &known.stored, &next));
    command.notes.extend(overrides(&next, next.values.overriding.iter()));
    next.values.environment.extend(owner.environment(context.inputs().variables.clone()));
    next.values.environment.retain(|name, _| file.variables.contains_key(name));
    next.wiring.keep_groups_of(&known.stored.wiring, |name| {
        context.applied().is_some_and(|live| may_return(live, name))
    });
    next.remember_credentials();
    if next.version == 0 || next.to_bytes() != known.stored.to_bytes() {
        next.version += 1;
    }
    Ok(next)
}

/// The env file of a new clone often has the values for development.
fn warn_of_first_deploy(
    owner: &OwnedVariables,
    old: &StoredVariables,
    new: &StoredVariables,
) -> Option<String> {
    if !owner.seed.is_done || owner.seed.is_once {
        return None;
    }

    let before = old.list();
    let files = old.wiring.files();
    let mut changed = new.list();
    changed.retain(|row| {
        let Some(path) = &row.file else { return false };
        files.iter().any(|(known, _)| known == path)
            && !owner.has_deployed(path)
            && !before.iter().any(|old| old.name == row.name && old.value == row.value)
    });
    let path = changed.first()?.file.as_ref()?;
    let names: Vec<_> = changed.iter().map(|row| row.name.as_str()).collect();
    Some(format!(
        "warning: this checkout has never deployed, and changes the run's {}; if {path} is for development, set `env = \"server\"` in [deploy]",
        names.join(", ")
    ))
}

/// Lists the secrets that neither this checkout nor the server can have. The plan would, but only after the builds.
pub(super) fn require_new_secrets(context: &Context, read: &SecretValues) -> Outcome {
    let live = context.applied();
    // The server may have the values of a deploy that has failed.
    if live.is_some_and(|live| live.origin().releases.values.is_unproven) {
        return Ok(());
    }
    let wanted = context.loaded().shape.groups().filter(|group| group.count_on() > 0);
    let new = &code::secrets(wanted.map(|group| &*group.spec))
        - &live.map(code::all_secrets).unwrap_or_default();
    let missing = new.iter().filter(|secret| !read.has(secret));
    let details: Vec<_> = missing
        .map(|secret| {
            let why = read.problem_of(secret).unwrap_or("it is not set");
            format!("{}: {why}", written::named(secret))
        })
        .collect();
    if details.is_empty() {
        return Ok(());
    }
    let failure = Failure::new(Exit::Refused, "secrets are unavailable; nothing was built");
    Err(Failure { details, ..failure }
        .hint("set each in an env file or in the environment, and repeat the command"))
}

fn read_secrets(
    mut references: BTreeSet<SecretRef>,
    base: &Path,
    owner: &Arc<OwnedVariables>,
    next: &mut StoredVariables,
) -> SecretValues {
    let of_run = SecretValues::read_owned(&references, base, owner);
    references.retain(|secret| of_run.references().all(|owned| owned != secret));
    let mut secrets = SecretValues::read(references.clone(), base);
    // A command asks a secret manager, which is never out of date.
    for secret in references.into_iter().filter(|secret| secret.command().is_none()) {
        if let Some(value) = secrets.value_of(&secret)
            && !owner.deploy_secret(&secret.to_string(), value, &mut next.values)
        {
            secrets.insert(secret, Err("the run has another value than this checkout".to_owned()));
        }
    }
    secrets.update(&of_run);
    secrets
}

fn may_return(live: &ClusterShape, group: &str) -> bool {
    let earlier = live.origin().releases.shapes.iter().map(|kept| &kept.shape);
    earlier.chain([live]).flat_map(ClusterShape::groups).any(|known| known.group.as_str() == group)
}
