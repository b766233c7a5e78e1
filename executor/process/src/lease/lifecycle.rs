//! Creates and destroys leases.
//!
//! A lease is built under a hidden name and appears, with its owner file, in one rename. It
//! disappears in one rename too. A driver that dies at any point leaves a whole lease, no lease, or
//! a leftover that the next create, destroy or listing deletes.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::Path,
};

use executor_kit::template::{self, Values};
use executor_plugin::{EffectContext, Leased};
use reconciler_model::{
    effect::{EffectFailure, LeaseRevision, NodeRequest},
    tree::CollectTree as _,
};

use super::{
    cleanup::remove_tree,
    files::{LeaseDir, Owner, lease_name},
    leftovers::clear_from_older_drivers,
};
use crate::{
    bootstrap::stop::{LEFTOVER_GRACE, stop_all},
    context::ProcessContext,
    data,
    error::Problem,
    logs::archive,
    os::exit_status::{KILL_TIMEOUT, deadline_in},
    source,
    tree::Tree,
    volume,
};

/// Creates the lease of `ctx`, or adopts the one that the same request created earlier.
pub(crate) fn create(
    provider: &ProcessContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<Leased, EffectFailure> {
    create_or_adopt(provider, ctx, request).map_err(|problem| problem.definite())
}

fn create_or_adopt(
    provider: &ProcessContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<Leased, Problem> {
    if !provider.fence.is_open() {
        create_state_dir(&provider.env.state_dir)?;
    }
    provider.fence.admit(ctx.fence, true)?;
    clear_from_older_drivers(provider);
    let attempt_lock = provider.attempt_lock(ctx.attempt.uuid);
    let _busy = attempt_lock.enter();
    let (dir, found) = provider.owned(ctx)?;
    let owner = match found {
        Some(owner) if owner.revision.is_some_and(|it| it.is_other_than(request.revision)) => {
            let text =
                format!("the lease {} was created for another revision", dir.path().display());
            return Err(Problem::Invalid(text));
        }
        Some(owner) if owner.request == ctx.key => owner,
        Some(_) => {
            let text = format!("the lease {} was created by another request", dir.path().display());
            return Err(Problem::Invalid(text));
        }
        None => make(provider, ctx, request, &dir)?,
    };
    Ok(Leased { lease: owner.lease(), endpoint: Some(owner.endpoint()) })
}

fn create_state_dir(path: &Path) -> Result<(), Problem> {
    DirBuilder::new().mode(0o700).recursive(true).create(path).map_err(Problem::io("create", path))
}

fn make(
    provider: &ProcessContext,
    ctx: &EffectContext,
    request: &NodeRequest,
    dir: &LeaseDir,
) -> Result<Owner, Problem> {
    let boot = &request.spec.boot;
    if boot.command.first().is_none_or(String::is_empty) {
        return Err(Problem::Invalid("the command is empty".to_owned()));
    }
    let names = template::port_names(boot)?;
    let unset = names.iter().map(|name| (name.clone(), 0)).collect_tree();
    let values = Values::new(&ctx.slot, ctx.attempt.uuid, boot, &unset);
    template::check(
        boot,
        &values.with_data(Some("")).with_volumes(template::mount_paths(&request.spec)),
    )?;
    let volumes = volume::attach(provider, ctx.run, &ctx.slot, &request.spec, None)?;
    if let Some(key) = source::key_of(&request.spec) {
        provider.sources.hold(ctx.attempt.uuid, &key).map_err(Problem::io("create", dir.path()))?;
    }
    // The setup must end in time for its own error to be reported.
    let deadline = ctx.deadline.checked_sub(KILL_TIMEOUT).unwrap_or(ctx.deadline);
    source::before_create(provider, request, &volumes, deadline)
        .inspect_err(|_| provider.sources.release(ctx.attempt.uuid))?;
    let ports = provider.ports.reserve(&names, &request.spec, &provider.env.state_dir)?;
    let mut owner = Owner {
        form: Owner::FORM,
        run: ctx.run,
        slot: ctx.slot.clone(),
        attempt: ctx.attempt.uuid,
        ordinal: ctx.attempt.ordinal,
        fence: ctx.fence,
        request: ctx.key,
        revision: Some(LeaseRevision::new(request.revision)),
        ports,
        data: None,
        has_files: false,
    };
    let placed = data::claim(provider, ctx, request.revision, |set| {
        owner.data = Some(set);
        owner.has_files = provider.data.has_files(&owner);
        publish(provider, dir, &owner)
    });
    placed.inspect_err(|_| provider.ports.free(&owner.ports))?;
    Ok(owner)
}

/// Builds the lease under its hidden name and renames it into place.
fn publish(provider: &ProcessContext, dir: &LeaseDir, owner: &Owner) -> Result<(), Problem> {
    let name = lease_name(&owner.slot, owner.ordinal);
    let hidden = provider.env.state_dir.join(format!(".new.{name}.{}", owner.fence));
    let hidden = LeaseDir::new(hidden);
    let built = match hidden.fill(owner) {
        // An interrupted create left this directory.
        Err(Problem::Io { source, .. }) if source.kind() == io::ErrorKind::AlreadyExists => {
            remove_tree(hidden.path())?;
            hidden.fill(owner)
        }
        other => other,
    };
    let rename = || {
        provider.unrelease(owner.attempt);
        fs::rename(hidden.path(), dir.path()).map_err(Problem::io("create", dir.path()))
    };
    built.and_then(|()| rename()).inspect_err(|_| {
        if let Err(problem) = remove_tree(hidden.path()) {
            tracing::warn!(problem = %problem.message(), "cannot remove a half-created lease");
        }
    })
}

/// Destroys the lease of `ctx`. Succeeds if there is none.
pub(crate) fn destroy(provider: &ProcessContext, ctx: &EffectContext) -> Result<(), EffectFailure> {
    destroy_or_finish(provider, ctx).map_err(|problem| problem.ambiguous())
}

fn destroy_or_finish(provider: &ProcessContext, ctx: &EffectContext) -> Result<(), Problem> {
    provider.admit(ctx.fence)?;
    clear_from_older_drivers(provider);
    let attempt_lock = provider.attempt_lock(ctx.attempt.uuid);
    let _busy = attempt_lock.preempt();
    let (dir, owner) = provider.owned(ctx)?;
    let gone = provider.gone_path(&lease_name(&ctx.slot, ctx.attempt.ordinal));
    let Some(owner) = owner else {
        // The directory of a running node may have been deleted from outside.
        if !provider.has_released(ctx.attempt.uuid) {
            Tree::new(&provider.process_table, &dir, ctx.attempt.uuid, None)
                .stop(deadline_in(LEFTOVER_GRACE), None)?;
            provider.release(ctx.attempt.uuid);
        }
        return remove_tree(&gone);
    };
    stop_all(provider, &dir, &owner, LEFTOVER_GRACE)?;
    if let Err(problem) = archive::keep(provider, &dir, &owner.slot, owner.ordinal) {
        // Failing to keep the logs, for example on a full disk, must not block the destroy.
        tracing::warn!(problem = %problem.message(), "cannot keep the output of an attempt");
    }
    if !data::release(provider, &dir, &owner)?
        && let Err(error) = fs::rename(dir.path(), &gone)
    {
        // A leftover of an earlier lease with this name may be in the way.
        tracing::debug!(%error, "cannot rename a destroyed lease; retrying");
        remove_tree(&gone)?;
        fs::rename(dir.path(), &gone).map_err(Problem::io("remove", dir.path()))?;
    }
    provider.release(owner.attempt);
    provider.sources.release(owner.attempt);
    provider.ports.free(&owner.ports);
    provider.sweeper.enqueue(gone);
    Ok(())
}
