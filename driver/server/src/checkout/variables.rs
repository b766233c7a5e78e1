//! Seeds the variables of a run from a checkout's env files and secrets, and refuses later edits of those.

use std::{collections::BTreeSet, os::unix::fs::MetadataExt as _, path::Path, sync::Arc};

use driver_config::{
    Resolved,
    delivered::SecretValues,
    run_variables::{StoredVariables, name_of},
};
use driver_protocol::Refusal;
use executor_secret::{
    variables::{CheckoutId, OwnedVariables, Seed, Unsent, Variables},
    written,
};
use reconciler_core::{
    desired::{ClusterShape, SecretRef},
    hazard::{Allowed, Hazard},
    tree::CollectTree as _,
};

use super::{behind::git, command::person};
use crate::{
    ResetFlags, code,
    error::{Outcome, VariablesError, cannot},
    failure::{Exit, Failure},
    front_end::Context,
    messages::KnownVariables,
    remote_command::RemoteCommand,
    server::variables::overrides,
};

/// The run's variables for the checkout in `dir`.
pub(super) fn owned(known: &KnownVariables, dir: &Path) -> Arc<OwnedVariables> {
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
    if flags.allows(Hazard::BorrowedSecrets) || owner.is_some_and(|owner| owner.seed.is_done) {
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
    let owner = file.driver.owner.clone().unwrap_or_else(|| owned(known, &base));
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
    command.secrets = read_secrets(
        &command.node_secrets | &next.of_driver,
        &base,
        &owner,
        context.allowed(),
        &mut next,
    );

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

/// Refuses a deploy whose author expects it to bring a value that it would ignore.
pub(super) fn refuse_unsent(
    context: &Context,
    known: &KnownVariables,
    flags: ResetFlags,
) -> Outcome {
    let Some(file) = context.resolved() else { return Ok(()) };
    let Some(owner) = &file.driver.owner else { return Ok(()) };
    if flags.allows(Hazard::ChangedVariable) {
        return Ok(());
    }

    let base = context.base_dir();
    let unsent = owner.unsent(&base, &file.driver.wiring.files());
    let mut unsent = unsent.map_err(std::io::Error::other).map_err(cannot("read an env file"))?;
    for secret in code::all_secrets(&file.loaded.shape).union(&file.driver.secrets) {
        let name = name_of(secret);
        if matches!(secret, SecretRef::Env(_))
            && !owner.run.by_hand.contains_key(name)
            && let Some(value) = SecretValues::read([secret.clone()], &base).value_of(secret)
            && owner.is_unsent_secret(&secret.to_string(), value)
        {
            unsent.set.insert(name.to_owned());
        }
    }

    let names = Vec::from_iter(&unsent.set | &unsent.removed).join(", ");
    if names.is_empty() {
        return Ok(());
    }
    let message = format!(
        "this checkout has changed {names} since its last deploy, but `up` sends no variables to a deployed run"
    );
    let next_step =
        format!("send that with {}", commands_for(&unsent, &known.stored).join(" and "));
    Err(Refusal::hazard(Hazard::ChangedVariable, message, Vec::new(), &next_step).into())
}

/// Refuses a deploy from a new clone whose `file:` secret is not the server's, until the user chooses one.
pub(super) fn refuse_rival_secret(context: &Context, flags: ResetFlags) -> Outcome {
    let Some(file) = context.resolved() else { return Ok(()) };
    let Some(owner) = &file.driver.owner else { return Ok(()) };
    if flags.allows(Hazard::ReplacedSecret) || flags.allows(Hazard::ChangedVariable) {
        return Ok(());
    }

    for secret in code::all_secrets(&file.loaded.shape).union(&file.driver.secrets) {
        if matches!(secret, SecretRef::File(_))
            && let Some(value) =
                SecretValues::read([secret.clone()], &context.base_dir()).value_of(secret)
            && owner.is_rival_secret(&secret.to_string(), value)
        {
            let message = format!(
                "this checkout would replace the server's {secret}, which it has never deployed"
            );
            let next_step =
                "if yours is only for this machine, add `--allow changed-variable` once";
            return Err(
                Refusal::hazard(Hazard::ReplacedSecret, message, Vec::new(), next_step).into()
            );
        }
    }
    Ok(())
}

/// The commands that send `unsent`. They show no value. Each that may be a secret is read from stdin.
fn commands_for(unsent: &Unsent, stored: &StoredVariables) -> Vec<String> {
    let rows = stored.list();
    let mut commands = Vec::new();
    for name in &unsent.set {
        let is_plain = rows.iter().any(|row| row.name == *name && !row.is_secret);
        let value = if is_plain { "=VALUE" } else { "" };
        commands.push(format!("`levelhead env set {name}{value}`"));
    }
    for name in &unsent.removed {
        commands.push(format!("`levelhead env unset {name}`"));
    }
    commands
}

/// Fails unless the checkout's env files have the run's values. A driver on this machine reads only those.
pub(super) fn require_in_files(context: &Context, stored: &StoredVariables) -> Outcome {
    let files = context.resolved().map(|file| file.driver.wiring.files()).unwrap_or_default();
    let mut local = Variables::new(Variables::of_process());
    let mut offered = BTreeSet::new();
    for (path, format) in files {
        // A file that is missing has no values.
        for name in local.read_as(&context.base_dir(), path, format).unwrap_or_default() {
            let value = local.in_files(&name).and_then(|variable| variable.value.clone().ok());
            offered.extend(value.map(|value| (name, value)));
        }
    }

    let mut lacking = BTreeSet::new();
    for row in stored.list() {
        let overrides = !stored.wiring.overridden_in(&row.name, &stored.values).is_empty();
        if overrides || !offered.contains(&(row.name.clone(), row.value)) {
            lacking.insert(row.name);
        }
    }
    if lacking.is_empty() {
        return Ok(());
    }
    Err(VariablesError::NotInFiles(Vec::from_iter(lacking)).into())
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
    allowed: Allowed,
    next: &mut StoredVariables,
) -> SecretValues {
    let of_run = SecretValues::read_owned(&references, base, owner);
    references.retain(|secret| of_run.references().all(|owned| owned != secret));
    let mut secrets = SecretValues::read(references.clone(), base);
    // A command asks a secret manager, which is never out of date.
    for secret in references.into_iter().filter(|secret| secret.command().is_none()) {
        if let Some(value) = secrets.value_of(&secret)
            && !owner.deploy_secret(&secret.to_string(), value, allowed, &mut next.values)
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
