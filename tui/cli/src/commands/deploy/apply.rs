//! `levelhead apply`: applies a reviewed plan unless it has become stale, or else plans and asks.

use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use driver_protocol::{Plan, VIEW_SCHEMA};
use reconciler_core::hazard::Allowed;
use tui_change::change::{apply, entry, request::ChangeRequest};
use tui_release::Intent;
use tui_session::{
    args::{
        flags::{ApplyFlags, ConfirmFlags},
        hash::HashPrefix,
    },
    context::Context,
    output::exit::{Exit, Failure, Outcome, chain},
};

use super::supervision::{self, Supervision};

/// Size limit for a saved plan, enough for several hundred thousand steps.
const PLAN_BYTES_MAX: u64 = 256 << 20;

/// Identifies the plan to apply: by hash, or by the path of a saved plan. Both are optional.
pub(crate) struct Confirm {
    pub(crate) hash: Option<HashPrefix>,
    pub(crate) plan: Option<PathBuf>,
}

pub(crate) async fn run(
    mut context: Context,
    confirm: Confirm,
    supervision: Supervision,
    allowed: Allowed,
    flags: &ApplyFlags,
) -> Outcome {
    if let Some(exit) = Box::pin(supervision.prepare(&mut context, allowed, flags)).await? {
        return Ok(exit);
    }

    let outcome = match Box::pin(apply(&context, confirm, &supervision.words("apply"), flags)).await
    {
        Ok(applied) => Box::pin(supervision.conclude(&context, applied, flags)).await,
        Err(failure) => Err(failure),
    };
    supervision::release(&context).await;
    outcome
}

async fn apply(context: &Context, confirm: Confirm, words: &str, flags: &ApplyFlags) -> Outcome {
    let file_edit = || tui_release::file_edit(context, Intent::Deploy { message: None });
    tui_systemd::add_host_binaries(context);
    let request = ChangeRequest::new(context, flags);
    let Some(path) = confirm.plan else {
        let how = ConfirmFlags { dry_run: false, confirm: confirm.hash };
        return entry::run_request(request, file_edit()?, words, &how).await;
    };
    let saved = read_saved(&path)?;
    let (hash, edit) = (saved.hash, file_edit()?);
    context.migrate_journal()?;
    let present = request.planned(&edit).await?;
    if present.hash == hash && !saved.is_shown_as(&present) {
        return Err(invalid_saved_plan(format!(
            "{}: the plan's contents do not match its hash",
            path.display()
        )));
    }
    let outcome = apply::confirmed(&request, edit, hash).await;
    outcome.map_err(|failure| {
        if failure.exit != Exit::Stale || present.hash == hash {
            return failure;
        }
        // The saved plan shows exactly what has changed, where a hash alone leaves a guess.
        let moved = saved.basis().moved(&present.basis());
        if moved.is_empty() { failure } else { Failure { details: moved, ..failure } }
    })
}

/// The failure for a saved plan that cannot be used.
fn invalid_saved_plan(message: String) -> Failure {
    let hint = "save a new plan with `levelhead plan --json`, and do not edit it";
    Failure::new(Exit::Invalid, message).hint(hint)
}

/// Reads a saved plan and checks it against its hash.
fn read_saved(path: &Path) -> Result<Plan, Failure> {
    let shown = path.display();
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(PLAN_BYTES_MAX).read_to_string(&mut text));
    if let Err(error) = read {
        let failure = Failure::new(Exit::Invalid, format!("cannot read {shown}: {error}"));
        return Err(failure.hint("save the output of `levelhead plan --json` to a file"));
    }
    let plan: Plan = serde_json::from_str(&text).map_err(|error| {
        invalid_saved_plan(format!("{shown} is not a plan that this version can read: {error}"))
    })?;
    if plan.schema != VIEW_SCHEMA {
        return Err(invalid_saved_plan(format!(
            "{shown} has schema {}, not {VIEW_SCHEMA}",
            plan.schema
        )));
    }
    if plan.offline {
        return Err(invalid_saved_plan(format!(
            "{shown} was made with --offline and cannot be applied"
        )));
    }
    plan.check().map_err(|error| invalid_saved_plan(format!("{shown}: {}", chain(&error))))?;
    Ok(plan)
}
