//! `levelhead plan`, and the planning helpers that other verbs use.

use std::path::Path;

use checkpoint::{read_journal, store::OpenError};
use driver_client::Offline;
use driver_controller::StartMode;
use driver_protocol::{Change, Edit, Plan, Refusal, RefusalCode};
use reconciler_core::id::PlanHash;
use serde::Serialize;
use tui_release::Intent;
use tui_session::{
    args::hash::HashPrefix,
    context::Context,
    output::{
        deploy_text,
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
    remote_command, renewal,
};

/// Shows the plan for the file. With `offline`, no provider is contacted.
pub async fn run(context: &Context, offline: bool, detailed: bool) -> Outcome {
    let intent = if offline { Intent::OfflinePlan } else { Intent::Plan };
    let edit = tui_release::file_edit(context, intent)?;
    let plan = if offline {
        plan_offline(context, &edit.into())?
    } else {
        dry_run(context, &edit.into()).await?
    };
    let next = if offline {
        context.command("plan")
    } else if plan.outside_window.is_some() {
        context.command("maintenance status")
    } else if tui_session::remote_command::current().is_some_and(|command| command.moves_driver) {
        context.command("up")
    } else {
        context.command(&format!("up {}", plan_text::confirmation(&plan)))
    };
    show(context, &plan, &next)?;
    if !offline {
        Box::pin(crate::offers::warn_if_none(context, &plan)).await;
    }
    Ok(if detailed && !plan.empty { Exit::Changes } else { Exit::Done })
}

/// Plans `change` from the journal alone.
fn plan_offline(context: &Context, change: &Change) -> Result<Plan, Failure> {
    let options = context.options(StartMode::Waiting, std::time::Duration::ZERO);
    let plan = Offline::open(&context.paths)?.propose_from_journal(&options, change)?;
    Ok(context.hints.proposed(plan))
}

/// Plans `change` without changing anything: through the running driver, or else by inspecting the
/// providers directly.
pub(crate) async fn dry_run(context: &Context, change: &Change) -> Result<Plan, Failure> {
    // Without a driver, the plan below makes this check.
    if context.is_driven()? {
        crate::provider::check(context).await?;
    }
    if let Some(plan) = plan_by_driver(context, change).await? {
        return Ok(context.hints.proposed(plan));
    }
    let options = context.options(StartMode::Waiting, std::time::Duration::ZERO);
    let offline = Offline::open(&context.paths)?;
    Ok(context.hints.proposed(Box::pin(offline.propose(&options, change.clone())).await?))
}

/// The plan of the running driver. `None` if there is none, or if it lacks providers or secrets
/// that it gets once the plan is confirmed.
async fn plan_by_driver(context: &Context, change: &Change) -> Result<Option<Plan>, Failure> {
    let is_file = matches!(change.edit, Edit::File { .. });
    // The driver that carries the plan out will be this program.
    if is_file && remote_command::current().is_some_and(|command| command.upgrades) {
        return Ok(None);
    }
    let outdated = if is_file { Some(renewal::client::differences(context).await?) } else { None };
    let outdated = outdated.filter(|found| !found.is_empty());
    if outdated.as_ref().is_some_and(renewal::Differences::affects_plans) {
        return Ok(None);
    }
    let answer = context.query_driver(async |link| link.propose(change.clone()).await).await?;
    // A listing fails if the driver still has a key that was revoked.
    let lacks_secret = |failure: &Failure| {
        let code = failure.refusal.as_deref();
        matches!(code, Some(RefusalCode::SecretUnavailable | RefusalCode::NotListed { .. }))
    };
    let brings_secrets = outdated.is_some() || (is_file && remote_command::current().is_some());
    match answer.transpose().map_err(Failure::from) {
        Err(failure) if brings_secrets && lacks_secret(&failure) => Ok(None),
        answer => answer,
    }
}

/// True if the plan `hash` has succeeded and `change` has nothing left to do, which makes repeating a
/// confirmation idempotent.
pub(crate) async fn is_done(
    context: &Context,
    change: &Change,
    hash: PlanHash,
) -> Result<bool, Failure> {
    // A remote driver's journal is not readable here. That driver refuses a used plan itself.
    if context.remote.is_some() || !Offline::has_succeeded(&context.paths, hash)? {
        return Ok(false);
    }
    Ok(dry_run(context, change).await.is_ok_and(|present| present.empty))
}

/// The hash of an already confirmed plan that starts with `prefix`. Finds none with `--attach`.
pub(crate) fn find_used(
    context: &Context,
    prefix: HashPrefix,
) -> Result<Option<PlanHash>, Failure> {
    if context.remote.is_some() {
        return Ok(None);
    }
    match read_journal(context.paths.dir()).and_then(|reader| reader.used_plans()) {
        Ok(used) => Ok(used.into_iter().find(|hash| prefix.matches(*hash))),
        Err(OpenError::Missing { .. }) => Ok(None),
        Err(error) => Err(driver_event_loop::providers::StartError::Journal(error).into()),
    }
}

/// Returns the current plan for `change` if its hash is `hash`. Does not lock the run.
pub(crate) async fn check_current(
    context: &Context,
    change: &Change,
    hash: PlanHash,
) -> Result<Plan, Failure> {
    let present = dry_run(context, change).await?;
    if present.hash == hash {
        return Ok(present);
    }
    if Offline::was_used(&context.paths, hash)? {
        return Err(Refusal::plan_used().into());
    }

    // A dry run stores nothing, so only the likely causes are known.
    let mut moved = Vec::from_iter(file_age(context, &change.edit));
    moved.extend(Offline::open(&context.paths)?.likely_causes(&present));
    Err(Refusal::plan_stale(moved).into())
}

/// Says when the file was last modified, if the plan is made from it.
fn file_age(context: &Context, edit: &Edit) -> Option<String> {
    if !matches!(edit, Edit::File { .. }) {
        return None;
    }
    let age = context.file.metadata().ok()?.modified().ok()?.elapsed().ok()?;
    Some(format!("{} was written {} s ago", context.file.display(), age.as_secs()))
}

/// The file that the run was last applied from, if it is not the one that was named now.
pub(crate) fn applied_elsewhere(context: &Context) -> Option<String> {
    // Each machine of a run in etcd has a copy of its own, and so has each checkout.
    if context.remote.is_some() || context.is_in_etcd() || remote_command::current().is_some() {
        return None;
    }
    let path = Offline::open(&context.paths).ok()?.applied_from()?.to_owned();
    // Relative paths start at the file's directory, so a link to the same file from another
    // directory differs.
    let locate = |file: &Path| {
        let file = std::path::absolute(file).ok()?;
        Some(file.parent()?.canonicalize().ok()?.join(file.file_name()?))
    };
    (locate(Path::new(&path)) != locate(&context.file)).then_some(path)
}

/// Tells the user that the run was last applied from `path`.
pub(crate) fn path_note(context: &Context, path: &str) -> String {
    let file = std::path::absolute(&context.file).unwrap_or_else(|_| context.file.clone());
    let file = tui_session::project_file::shown(&file);
    let last = tui_session::project_file::shown(Path::new(path));
    format!("note: this run was last applied from {}, not from {}", last.display(), file.display())
}

/// A plan as `--json` prints it.
#[derive(Serialize)]
struct PlanJson<'a> {
    #[serde(flatten)]
    plan: &'a Plan,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_applied_from: Option<String>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    checkout_notes: &'a [String],
}

/// Prints a plan on stdout, with the command that applies it.
pub(crate) fn show(context: &Context, plan: &Plan, next: &str) -> Result<(), Failure> {
    let applied_from = applied_elsewhere(context);
    if context.global.json {
        return print::json(&PlanJson {
            plan,
            last_applied_from: applied_from,
            checkout_notes: remote_command::notes(),
        });
    }
    print::note(deploy_text::heading(context));
    applied_from.iter().map(|path| path_note(context, path)).for_each(print::line);
    remote_command::notes().iter().for_each(print::line);
    for line in plan_text::lines(plan) {
        print::line(line);
    }
    // A pause has no steps but is not an empty plan.
    if !plan.empty {
        print::line(format!("next: {next}"));
    }
    Ok(())
}
