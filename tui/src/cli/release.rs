//! `levelhead release`: the way out of a hold.

use driver::{Begin, Offline, StopReason, view::ReleaseView};
use reconciler_core::id::PlanHash;

use super::{
    attach::Session,
    context::Context,
    exit::{Exit, Failure, Outcome},
    out,
};

/// Looks anew at `subject`, and ends its holds if `confirm` is their hash.
pub(crate) async fn run(context: &Context, subject: &str, confirm: Option<PlanHash>) -> Outcome {
    if confirm.is_some() {
        context.bring_up()?;
    }
    if !context.is_driven()? {
        // Taking the run raises the fence and takes the leases; what is only shown, or refused, does neither.
        let options = context.options(Begin::Waiting, std::time::Duration::ZERO);
        let tried = Offline::open(&context.paths)?.try_release(&options, subject, confirm).await?;
        if let Some(view) = tried.filter(|view| !view.released) {
            return answer(context, &view, true);
        }
    }
    let _guard = context.log()?;
    let mut session = Session::open(context, Begin::Waiting, std::time::Duration::ZERO).await?;
    let released = tokio::select! {
        released = session.link.release(subject.to_owned(), confirm) => released.map_err(Failure::from),
        failure = session.own.failed() => Err(failure),
    };
    let own = session.is_own();
    let closed = session.close(StopReason::Done).await;
    let view = released?;
    closed?;
    answer(context, &view, own)
}

fn answer(context: &Context, view: &ReleaseView, own: bool) -> Outcome {
    if context.global.json {
        out::json(view)?;
    } else {
        show(context, view, own);
    }
    Ok(Exit::Done)
}

fn show(context: &Context, view: &ReleaseView, own: bool) {
    for hold in &view.holds {
        out::line(context.place.text(&format!("hold {hold}")));
    }
    for seen in &view.seen {
        out::line(format!("seen {seen}"));
    }
    if !view.released {
        let words = format!("release {} --confirm {}", view.subject, view.hash);
        out::line(format!("next: {}", context.command(&words)));
    } else if own {
        out::line(format!("released {}", view.subject));
        out::line(format!("next: {}", context.command("driver")));
    } else {
        out::line(format!("released {}; the driver goes on with it", view.subject));
    }
}
