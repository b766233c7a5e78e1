//! Entry point of the verbs that change a run. Chooses between `--dry-run`, `--confirm` and the
//! prompt.

use driver_protocol::Edit;
use reconciler_core::plan::DeleteVolumes;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags, Volumes},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
};

use super::{apply, request::ChangeRequest};
use crate::{plan, volumes::Deletion};

/// Shows or applies `edit`. `words` is the verb with its arguments, for hints.
pub async fn run(
    context: &Context,
    edit: Edit,
    words: &str,
    how: &ConfirmFlags,
    flags: &ApplyFlags,
) -> Outcome {
    run_request(ChangeRequest::new(context, flags), edit, words, how).await
}

/// Like [`run`], for a request with options.
pub async fn run_request(
    request: ChangeRequest<'_>,
    edit: Edit,
    words: &str,
    how: &ConfirmFlags,
) -> Outcome {
    let (context, words) = (request.context, &request.words(words));
    super::gateways::check_logins(context, &edit)?;
    if how.dry_run {
        let found = request.planned(&edit).await?;
        let next = context.command(&format!("{words} {}", plan_text::confirmation(&found)));
        plan::show(context, &found, &next)?;
        return Ok(Exit::Done);
    }
    match how.confirm {
        Some(prefix) => apply::confirmed_by_prefix(&request, edit, prefix).await,
        None => apply::change(request, edit, words, None).await,
    }
}

/// Like [`run`], for an edit that removes slots, whose data `--volumes` deletes.
pub async fn removing(
    context: &Context,
    edit: Edit,
    words: &str,
    data: Volumes,
    how: &ConfirmFlags,
    flags: &ApplyFlags,
) -> Outcome {
    if !data.volumes {
        return run(context, edit, words, how, flags).await;
    }
    let mut request = ChangeRequest::new(context, flags);
    let words = request.words(&format!("{words} --volumes"));
    if edit == Edit::Down {
        request.delete_volumes = &DeleteVolumes::All;
    }
    let (removal, edit) = (edit.clone(), without_former_groups(&request, edit).await?);
    if !how.dry_run && how.confirm.is_none() {
        return apply::change(request, edit, &words, Some(&removal)).await;
    }
    let deletion = Deletion::of(context, &removal).await?;
    let plan = request.planned(&edit).await?;
    let (of_nodes, plan) = (plan.hash, deletion.bind(plan));
    match how.confirm {
        None => {
            let next = context.command(&format!("{words} {}", plan_text::confirmation(&plan)));
            deletion.show(context, &plan, &next)
        }
        Some(prefix) if prefix.matches(plan.hash) => {
            apply::confirmed_deleting(&request, edit, of_nodes, &deletion).await
        }
        Some(_) if plan.empty => {
            print::note("nothing to do: the nodes and their data are gone already");
            Ok(Exit::Done)
        }
        Some(_) => {
            let text = "the nodes or their data have changed since that plan; nothing was deleted";
            Err(Failure::new(Exit::Stale, text)
                .hint(context.command(&format!("{words} --dry-run"))))
        }
    }
}

/// Leaves out of `rm` the groups that were removed earlier and only have data left. The driver no
/// longer knows them.
async fn without_former_groups(request: &ChangeRequest<'_>, edit: Edit) -> Result<Edit, Failure> {
    let Edit::Remove { groups } = &edit else { return Ok(edit) };
    request.context.migrate_journal()?;
    let deletion = Deletion::of(request.context, &edit).await?;
    let mut left = Vec::new();
    for group in groups {
        let alone = Edit::Counts { counts: [(group.clone(), 0)].into() };
        let is_former = deletion.has_only_unused_data_of(group)
            && request.planned(&alone).await.is_err_and(|failure| failure.exit == Exit::Invalid);
        left.extend((!is_former).then(|| group.clone()));
    }
    Ok(Edit::Remove { groups: left })
}
