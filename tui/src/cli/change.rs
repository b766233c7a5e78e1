//! The verbs that change a run by an edit of its live shape: shown, confirmed by a hash, or asked for.

use driver::view::Edit;

use super::{
    context::Context,
    converge,
    exit::{Exit, Outcome},
    flags::{Confirming, Going},
    plan, plan_text,
    way::Way,
};

/// Shows `edit` or carries it out. `words` are the verb and what it names.
pub(crate) async fn run(
    context: &Context,
    edit: Edit,
    words: &str,
    how: &Confirming,
    going: &Going,
) -> Outcome {
    let way = Way::new(context, going);
    if how.dry_run {
        let found = way.planned(&edit).await?;
        let next = context.command(&format!("{words} {}", plan_text::confirmation(&found)));
        plan::show(context, &found, &next)?;
        return Ok(Exit::Done);
    }
    match how.confirm {
        Some(hash) => converge::confirmed(&way, edit, hash).await,
        None => converge::change(way, edit, words).await,
    }
}
