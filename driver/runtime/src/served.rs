//! Runs the event loop next to the API server and the deliveries, and shuts them down in order.

use std::{sync::Arc, time::Duration};

use checkpoint::local::paths::StatePaths;
use driver_api::{Listen, Serving};
use driver_event_loop::{DriveError, Ended, EventLoop, work_state::EarlyEnd};
use driver_hosts::{
    replaced::{self, Obstacle, Question},
    reverted,
};
use driver_mailbox::message::StopReason;
use driver_notify::feature::Deliveries;
use driver_traces::tracer::Tracer;
use executor_util::{documents::Documents, task::SpawnBoxed as _};
use tokio::{sync::oneshot, task::JoinSet};

use crate::wiring;

/// How long clients may take to read their last response before the socket is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until the driver is stopped, while serving the API and watching the config file.
///
/// # Errors
/// Fails if the journal does. A failure of the socket or the watcher is only logged, because
/// supervising the nodes matters more.
pub(crate) async fn run(
    mut event_loop: EventLoop,
    paths: StatePaths,
    listen: Option<Listen>,
) -> Result<Ended, DriveError> {
    let options = Arc::clone(&event_loop.cx.work.options);
    let fence = event_loop.cx.controller.fence();
    if let Some(question) = question_for_hosts(&event_loop)
        && let Some(obstacle) = replaced::ask_at_start(&options, fence, question).await
    {
        Box::pin(give_way(event_loop, obstacle)).await;
        return Ok(Ended { reason: StopReason::Done, unfinished: 0 });
    }

    let socket = paths.socket();
    let documents = Documents::of(paths.dir());
    let (closing, closed) = oneshot::channel::<()>();
    let mut server = spawn_server(&mut event_loop, paths, listen, closed);
    let mut watchers = event_loop.spawn_watchers();
    let deliveries = Deliveries::start(&event_loop.cx);
    wiring::register_local_work(&mut event_loop);

    let ended = event_loop.run().await;

    event_loop.work.stop();
    if ended.is_ok() && event_loop.cx.work.replaced_by.is_none() {
        deliveries.close(&mut event_loop.cx).await;
        event_loop.cx.journal.flush();
        event_loop.publish();
    } else {
        drop(deliveries);
    }
    watchers.shutdown().await;
    event_loop.close(ended.as_ref().err());

    drop(closing);
    if tokio::time::timeout(CLOSE_TIMEOUT, server.join_next()).await.is_err() {
        tracing::debug!("a client did not read its last response");
    }
    server.shutdown().await;
    // After a takeover, the socket belongs to the new driver.
    if ended.is_ok()
        && let Err(error) = std::fs::remove_file(&socket)
    {
        tracing::debug!(%error, "cannot remove the control socket");
    }
    documents.flush().await;

    // The run lock is released last, so that no other driver creates a socket before this
    // point.
    drop(event_loop.cx.journal);
    Tracer::flush(&mut event_loop.cx.features).await;
    if let Some(list) = &event_loop.cx.work.replaced_by {
        replaced::stand_down(&options, list).await;
    }
    ended
}

fn question_for_hosts(event_loop: &EventLoop) -> Option<Question> {
    let controller = &event_loop.cx.controller;
    // A recovery has just chosen this journal.
    if reconciler_core::expulsion::is_recovering(controller.cluster(), controller.fence()) {
        return None;
    }
    Some(if controller.is_driving() { Question::CopiesAndSuccessor } else { Question::Copies })
}

/// Ends a driver that has not begun.
async fn give_way(mut event_loop: EventLoop, obstacle: Obstacle) {
    let options = Arc::clone(&event_loop.cx.work.options);
    Tracer::flush(&mut event_loop.cx.features).await;

    let end = match obstacle {
        Obstacle::Replaced(list) => {
            drop(event_loop.cx.journal);
            return replaced::stand_down(&options, &list).await;
        }
        Obstacle::Twin(address) => EarlyEnd::Refuse(format!(
            "this server is a duplicate of {address}, which still runs; shut that one down to use the duplicate"
        )),
        Obstacle::Reverted(copies) => {
            let replacement = reverted::prepare(&options, copies).await;
            drop(event_loop.cx.journal);
            match replacement.and_then(|replacement| replacement.install(&options)) {
                Ok(()) => EarlyEnd::Restart,
                Err(error) => EarlyEnd::Refuse(format!(
                    "this server has returned from a snapshot, and cannot recover its journal: {error}"
                )),
            }
        }
    };

    if let EarlyEnd::Refuse(why) = &end {
        tracing::error!("{why}");
    }
    event_loop.cx.work.early_end.get_or_init(|| end);
}

/// Serves the API until the sender of `closed` is dropped.
fn spawn_server(
    event_loop: &mut EventLoop,
    paths: StatePaths,
    listen: Option<Listen>,
    closed: oneshot::Receiver<()>,
) -> JoinSet<()> {
    let socket = paths.socket();
    let serving = Serving {
        listen_requests: event_loop.listen_requests(),
        handle: event_loop.handle(),
        clock: Arc::clone(&event_loop.cx.clock),
        inbox: event_loop.cx.mailbox.clone(),
        paths,
        listen,
    };

    let mut server = JoinSet::new();
    server.spawn_boxed(async move {
        if let Err(error) = driver_api::serve(serving, closed).await {
            tracing::error!(%error, socket = %socket.display(), "cannot serve the control socket");
        }
    });
    server
}
