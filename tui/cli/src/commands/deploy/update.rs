//! `levelhead update`, `resume` and `rollback`: control a rolling update.

use driver_protocol::Edit;
use reconciler_core::id::GroupId;
use tui_session::{
    args::{flags::UpdateArgs, values::UpdateAction},
    context::Context,
    output::exit::Outcome,
};

use crate::change::entry;

pub(crate) async fn run(
    context: &Context,
    action: UpdateAction,
    UpdateArgs { groups, change }: UpdateArgs,
) -> Outcome {
    let names: Vec<&str> = groups.iter().map(GroupId::as_str).collect();
    let names = names.join(" ");
    let (edit, flag) = if action.rollback {
        (Edit::Rollback { groups }, "--rollback")
    } else if action.pause {
        (Edit::Pause { groups }, "--pause")
    } else {
        (Edit::Resume { groups }, "--resume")
    };
    let words = format!("update {names} {flag}");
    entry::run(context, edit, &words, &change.how, &change.flags).await
}
