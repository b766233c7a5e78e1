//! Stops what `dev` has started.
//!
//! If nothing else runs, the run goes down, so that its ports are free and no helper process stays.
//! Unlike with `down`, the logs are kept and no volume is reclaimed.

use std::{ops::ControlFlow, time::Duration};

use driver_api::Update;
use driver_client::DriverClient;
use driver_controller::StartMode;
use driver_protocol::{Change, DevEnd, Edit, RunState, WaitsForView};
use reconciler_core::id::Generation;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tui_change::change::wait::problem_lines;
use tui_session::{
    context::Context,
    driver_gone::DRIVERS_TRIED,
    output::{
        exit::{Exit, Failure},
        print,
    },
    signals::{StopSignals, exit_of},
};
use tui_text::node_status::NodeStatus;

use super::session::{RECONNECT_PAUSE, Session, confirm};
use crate::selection::{Groups, names};

/// Time for the last lines of the nodes. Logs are read five times a second.
const LAST_OUTPUT: Duration = Duration::from_millis(400);

pub(super) struct Signals {
    stops: StopSignals,
    hangup: Signal,
}

impl Signals {
    pub(super) fn listen() -> Result<Self, Failure> {
        let hangup = signal(SignalKind::hangup());
        let hangup =
            hangup.map_err(|error| Failure::internal("cannot listen for signals", &error))?;
        Ok(Self { stops: StopSignals::listen()?, hangup })
    }

    pub(super) async fn next(&mut self) -> Exit {
        tokio::select! {
            reason = self.stops.requested() => exit_of(reason),
            _ = self.hangup.recv() => Exit::Terminated,
        }
    }

    /// Does `work`, unless a signal comes first.
    pub(super) async fn interrupting<T>(
        &mut self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<ControlFlow<Exit, T>, Failure> {
        let outcome = tokio::select! {
            biased;
            exit = self.next() => return Ok(ControlFlow::Break(exit)),
            outcome = work => outcome,
        };

        match outcome {
            // A setup has seen the signal first. It must not count again, as a second Ctrl-C.
            Err(failure) if matches!(failure.exit, Exit::Interrupted | Exit::Terminated) => {
                Ok(ControlFlow::Break(self.next().await))
            }
            outcome => outcome.map(ControlFlow::Continue),
        }
    }
}

pub(super) async fn end(session: &mut Session<'_>, signals: &mut Signals) -> Result<(), Failure> {
    if session.is_taken_down {
        print::note("the run was taken down by another command");
    }

    // A closed terminal sends several hangups, which must not kill.
    let stops = &mut signals.stops;
    let ended = tokio::select! {
        ended = Box::pin(stop(session, DevEnd::Stop)) => ended,
        _ = stops.requested() => tokio::select! {
            ended = Box::pin(stop(session, DevEnd::Kill)) => ended,
            reason = stops.requested() => Err(Failure::new(exit_of(reason), "interrupted")),
        },
    };
    if let Some(launcher) = &session.context().launcher {
        launcher.release().await;
    }
    ended.map_err(|failure| {
        let message = format!("some nodes may still be running: {}", failure.message);
        let is_full = checkpoint::local::is_disk_full(session.context().paths.dir());
        let hint = if is_full {
            "free some space, and then run `levelhead down`"
        } else {
            "levelhead down"
        };
        Failure { message, ..failure }.hint(hint)
    })
}

/// Goes on with another driver if this one exits, as one does whose start was interrupted.
async fn stop(session: &mut Session<'_>, how: DevEnd) -> Result<(), Failure> {
    for _ in 1..DRIVERS_TRIED {
        match try_stop(session, how).await {
            Err(failure) if failure.exit == Exit::Unavailable => {
                tokio::time::sleep(RECONNECT_PAUSE).await;
            }
            ended => return ended,
        }
    }
    try_stop(session, how).await
}

async fn try_stop(session: &mut Session<'_>, how: DevEnd) -> Result<(), Failure> {
    if let Some(link) = session.context().attached().await? {
        // The driver answers in order, so a start that was interrupted is in the journal after this.
        drop(link.propose(Edit::None.into()).await);
    }
    let Some(live) = session.live() else { return Ok(()) };
    session.started.extend(live.origin().started_by_dev.iter().flatten().cloned());
    session.started.retain(|name| live.group(name).is_some());
    let started = &session.started;
    if started.is_empty() && live.origin().started_by_dev.is_none() {
        return Ok(());
    }
    let others = live.groups().filter(|group| {
        group.count > 0 && !group.spec.is_one_off() && !started.contains(&group.group)
    });
    let others = names(others.map(|group| &group.group));
    if how == DevEnd::Kill {
        print::note("killing");
    } else if !started.is_empty() {
        print::note("stopping; press Ctrl-C again to kill");
    }
    let context = session.context();
    let link = session.connect(StartMode::Waiting).await?;
    let change = |edit: Edit| Change { ends_dev: Some(how), ..edit.into() };
    if others.is_empty() {
        match confirm(&link, change(Edit::Down)).await {
            Ok(generation) => return until_stopped(context, &link, generation, None).await,
            // A guardrail may forbid destroying a node, and still allow stopping it.
            Err(failure) if failure.exit == Exit::Refused => {
                print::note(format!("note: {}", failure.message));
            }
            Err(failure) => return Err(failure),
        }
    }
    let generation = confirm(&link, change(Edit::Stop { subjects: names(started) })).await?;
    if !started.is_empty() {
        until_stopped(context, &link, generation, Some(started)).await?;
    }
    if !others.is_empty() {
        print::note(format!("left alone, because `dev` did not start them: {}", others.join(", ")));
    }
    print::note(format!("to take the whole run down: {}", context.command("down")));
    Ok(())
}

/// Waits until `groups` are stopped, or without them, until the run is down.
async fn until_stopped(
    context: &Context,
    link: &DriverClient,
    generation: Generation,
    groups: Option<&Groups>,
) -> Result<(), Failure> {
    let mut states = link.watch();
    loop {
        let Update::View(view) = states.next_update().await? else { continue };
        if view.generation < generation {
            continue;
        }
        let at_rest =
            [NodeStatus::Stopped, NodeStatus::Completed, NodeStatus::Backoff, NodeStatus::Held];
        let is_done = match groups {
            None => {
                view.nodes.is_empty()
                    && view.outstanding.iter().all(|open| open.waits_for == WaitsForView::Person)
            }
            Some(groups) => {
                let mut nodes = view.nodes.iter().filter(|node| groups.contains(&node.slot.group));
                nodes.all(|node| !node.deleting && at_rest.contains(&NodeStatus::of(node)))
            }
        };
        if is_done {
            tokio::time::sleep(LAST_OUTPUT).await;
            print::note(format!(
                "stopped; the data is kept, and `{}` has the output",
                context.command("logs")
            ));
            return Ok(());
        }
        if view.requested.unwrap_or(view.generation) > generation
            && view.state == RunState::Converged
        {
            return Err(Failure::new(Exit::NotConverged, "another command has started them again"));
        }
        if view.state == RunState::Held {
            let details = problem_lines(context, &view);
            return Err(Failure {
                details,
                ..Failure::new(Exit::Partial, "they cannot be stopped")
            });
        }
    }
}
