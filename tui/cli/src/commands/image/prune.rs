//! `levelhead image prune`: shows the plan, and has a driver carry it out once it is confirmed.

use std::time::Duration;

use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_protocol::{ImageView, ImagesView, PrunedView};
use reconciler_core::id::PlanHash;
use serde_json::json;
use tui_change::change::prompt;
use tui_session::{
    args::flags::ConfirmFlags,
    attach::Session,
    context::{Context, who},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};
use tui_volume::volume::size;

use super::list::{read, shortened, size_of_image};

pub(super) async fn run(context: &Context, how: &ConfirmFlags, yes: bool) -> Outcome {
    let view = read(context).await?;
    let unused: Vec<_> = view.unused().collect();
    let again = format!("levelhead image prune --confirm {}", view.hash.short());
    if unused.is_empty() {
        print::note("nothing to prune: no image that this run pulled is unused");
    }
    if how.dry_run {
        if context.global.json {
            print::json(
                &json!({ "hash": view.hash, "remove": unused, "unlisted": view.unlisted }),
            )?;
        } else if !unused.is_empty() {
            plan(&view).for_each(print::line);
            print::note(format!("next: {}", context.command(&again)));
        }
        return Ok(Exit::Done);
    }
    if unused.is_empty() {
        return report(context, &view, &PrunedView::default());
    }
    if how.confirm.is_none() {
        plan(&view).for_each(print::note);
        if !yes && !prompt::ask_yes("This removes images. Continue? Type yes: ").await? {
            let failure = Failure::new(Exit::Refused, "not confirmed; nothing was changed");
            return Err(failure.hint(again));
        }
    }
    let hash = how.confirm.map_or(view.hash, |prefix| prefix.expand(view.hash));
    report(context, &view, &Box::pin(apply(context, hash)).await?)
}

fn plan(view: &ImagesView) -> impl Iterator<Item = String> {
    let count = view.unused().count();
    let bytes = size(view.unused().filter_map(|image| image.stored.bytes).sum());
    let noun = if count == 1 { "image" } else { "images" };
    let end =
        [format!("Plan: remove {count} {noun}, up to {bytes}"), format!("plan {}", view.hash)];
    view.unused().map(|image| format!("- {}", describe(image))).chain(end)
}

fn describe(image: &ImageView) -> String {
    let (name, id, size) = (shortened(image.name()), image.short_id(), size_of_image(image));
    format!("{name} ({id}, {size}) on {}", image.place())
}

async fn apply(context: &Context, hash: PlanHash) -> Result<PrunedView, Failure> {
    let _guard = context.log()?;
    let mut session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let pruned = tokio::select! {
        pruned = session.link.prune_images(hash, who()) => pruned.map_err(Failure::from),
        failure = session.own.failed() => Err(failure),
    };
    let closed = session.close(StopReason::Done).await;
    let pruned = pruned?;
    closed.map(|_| pruned)
}

fn report(context: &Context, view: &ImagesView, pruned: &PrunedView) -> Outcome {
    if context.global.json {
        print::json(pruned)?;
    } else {
        pruned.removed.iter().for_each(|image| print::line(format!("removed {}", describe(image))));
    }
    pruned.failed.iter().for_each(print::note);
    let is_complete = pruned.failed.is_empty() && view.unlisted.is_empty();
    Ok(if is_complete { Exit::Done } else { Exit::Partial })
}
