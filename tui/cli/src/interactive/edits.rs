//! Reads the working copy for the console: finds edits that are not running yet, and prepares their
//! deploy. That takes other threads, so that a large folder or a build delays no key or signal.

use std::{
    convert::Infallible,
    io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use driver_config::stand_in;
use driver_protocol::history::PendingEdits;
use executor_util::task::spawn_blocking;
use tokio::{
    sync::{mpsc::UnboundedSender, watch::Receiver},
    time::{Instant, sleep, timeout},
};
use tui_model::model::{
    external::Finished,
    facts::{Fact, Interest},
};
use tui_release::Intent;
use tui_session::{
    context::Context,
    known_runs::KnownRun,
    output::{
        exit::{Exit, Failure},
        print,
    },
    remote_command,
};

const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// A pause is this many times as long as the search before it.
const PAUSE_FACTOR: u32 = 100;
/// The part of a pause that a change of the run does not cut short is one in this many.
const PAUSE_KEPT: u32 = 10;

/// Searches for edits while the console shows the present, and sooner after a change of the run.
pub(crate) async fn feed(
    context: &Arc<Context>,
    mut interest: Receiver<Option<Interest>>,
    messages: UnboundedSender<Finished>,
) -> Infallible {
    let phase_of = |interest: &Option<Interest>| interest.as_ref().map(|interest| interest.phase);
    let mut checked = SystemTime::now();
    while is_here(context) && interest.wait_for(Option::is_some).await.is_ok() {
        let phase = phase_of(&interest.borrow());
        let began = Instant::now();
        match find(context).await {
            Ok(edits) => drop(messages.send(Finished::Fact(Fact::Edits(edits)))),
            // The footer reports an invalid file.
            Err(failure) => tracing::debug!("cannot search for edits: {}", failure.message),
        }
        if let Some(report) = saved_source(context, checked) {
            checked = SystemTime::now();
            drop(messages.send(report));
        }

        let pause = (began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        sleep(pause / PAUSE_KEPT).await;
        drop(timeout(pause, interest.wait_for(|next| phase_of(next) != phase)).await);
    }
    std::future::pending().await
}

/// Reports a Procfile or a Compose file that was saved after `checked`. Only `dev` watches those.
fn saved_source(context: &Context, checked: SystemTime) -> Option<Finished> {
    if !stand_in::is_used(&context.file) {
        return None;
    }

    let is_saved = |source: &PathBuf| {
        let saved = source.metadata().and_then(|found| found.modified());
        saved.is_ok_and(|saved| (checked..SystemTime::now()).contains(&saved))
    };
    let source = driver_import::project_files(context.file.parent()?).into_iter().find(is_saved)?;
    if KnownRun::read(context.paths.dir())?.shape.origin().started_by_dev.is_some() {
        return None;
    }

    let advice = "`levelhead up` applies it, and `levelhead dev --console` loads every save.";
    let lines = vec![format!("{} has changed.", source.display()), context.hints.text(advice)];
    Some(Finished::Report { title: "Edit not applied".to_owned(), lines })
}

pub(super) async fn find(context: &Arc<Context>) -> Result<PendingEdits, Failure> {
    with_current(context, |current| {
        let undeployed = tui_release::undeployed(current);
        Ok(PendingEdits { undeployed, edited: tui_release::edited(current) })
    })
    .await
}

/// Prepares the edit of `up`. Builds write to the terminal.
pub(super) async fn ship(context: &Arc<Context>) -> Result<Finished, Failure> {
    let shipped = with_current(context, |current| {
        let edit = tui_release::file_edit(current, Intent::Deploy { message: None })?;
        let remarks = tui_release::source_remarks(current);
        Ok(Finished::Shipped { edit: Some(Box::new(edit)), remarks })
    })
    .await;
    if let Err(failure) = &shipped {
        print::note(format!("error: {}", failure.message));
        failure.details.iter().for_each(print::note);
        failure.hint.iter().map(|hint| context.hints.text(hint)).for_each(print::note);
        wait_for_enter().await;
    }
    shipped
}

/// Lets the user read an error before the console covers it.
pub(super) async fn wait_for_enter() {
    print::note("Press Enter to return to the console.");
    // The console notices a closed terminal by itself.
    drop(spawn_blocking(|| io::stdin().read_line(&mut String::new())).await);
}

/// True if the console runs beside the working copy.
pub(super) fn is_here(context: &Context) -> bool {
    context.remote.is_none() && remote_command::current().is_none()
}

async fn with_current<T: Send + 'static>(
    context: &Arc<Context>,
    read: fn(&Context) -> Result<T, Failure>,
) -> Result<T, Failure> {
    if !is_here(context) {
        let text = "this console cannot see your working copy; run `levelhead up` there";
        return Err(Failure::new(Exit::Refused, text));
    }
    let context = Arc::clone(context);
    let result = spawn_blocking(move || read(&context.reloaded()?)).await;
    result.map_err(|error| Failure::internal("cannot read the working copy", &error))?
}
