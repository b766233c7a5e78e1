//! `levelhead wait`: blocks until a condition holds, or reports why it cannot.

use std::time::Duration;

use driver_api::Update;
use driver_client::DriverClient;
use driver_protocol::{OutstandingView, RunState, RunView, WaitsForView};
use reconciler_core::id::GroupId;
use tokio::time::{sleep, sleep_until, timeout_at};
use tui_change::change::{
    deadline::Deadline,
    wait::{check_release, show_jobs},
};
use tui_inspect::status;
use tui_session::{
    args::values::WaitCondition,
    context::Context,
    driver_gone::is_gone,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
        progress::Progress,
    },
    signals::{StopSignals, exit_of},
};

/// Interval between attempts to reach the driver.
const RETRY_PERIOD: Duration = Duration::from_millis(100);

pub(crate) async fn run(
    context: &Context,
    condition: &WaitCondition,
    timeout: Duration,
) -> Outcome {
    let deadline = Deadline::of(timeout);
    let mut stops = StopSignals::listen()?;
    tokio::select! {
        outcome = wait_for(context, condition, deadline) => outcome,
        reason = stops.requested() => Ok(exit_of(reason)),
    }
}

async fn wait_for(context: &Context, condition: &WaitCondition, deadline: Deadline) -> Outcome {
    let until = deadline.until();
    let link = match deadline.wait("the driver's response", context.attached()).await? {
        Ok(Some(link)) => link,
        _ if *condition == WaitCondition::Driver => {
            let found = timeout_at(until, driver(context)).await;
            found.map_err(|_late| timed_out("no driver started", None))?
        }
        Ok(None) => {
            context.check_may_lead()?;
            let view = status::journaled(context)?;
            let whole_run =
                matches!(condition, WaitCondition::Converged | WaitCondition::Generation(_));
            if whole_run && view.outstanding.iter().any(OutstandingView::is_rollback) {
                return Err(held(&view));
            }
            let failure = Failure::new(Exit::Unavailable, "no driver is running");
            return Err(failure.hint("levelhead driver -d"));
        }
        Err(failure) => return Err(failure),
    };
    let mut watcher = link.watch();
    let mut last = None;
    let mut has_lost_driver = false;
    let mut progress = Progress::new(&context.hints);
    loop {
        let seen = tokio::select! {
            seen = watcher.next_update() => seen,
            () = sleep_until(until) => {
                return Err(timed_out("the condition was not met", last.as_deref()));
            }
        };
        match seen {
            Ok(Update::View(view)) => {
                // Once progress is on screen, it also shows the final state.
                if last.is_some() {
                    progress.show(&view);
                }
                if let Some(verdict) = verdict(condition, &view) {
                    let outcome = match verdict {
                        Ok(()) => conclude(context, &link, condition, &view).await,
                        Err(failure) => Err(failure),
                    };
                    if *condition != WaitCondition::Driver && !context.global.json {
                        drop(timeout_at(until, show_jobs(context, &link, &view)).await);
                    }
                    return outcome;
                }
                if last.is_none() {
                    progress.show(&view);
                }
                last = Some(view);
            }
            // Only the latest view matters.
            Ok(Update::Gap(_) | Update::Failover | Update::Alive) => {
                if let Some(view) = &last {
                    progress.show(view);
                }
            }
            // The driver may be restarting.
            Err(error) if is_gone(&error) => {
                if !std::mem::replace(&mut has_lost_driver, true) {
                    let start = context.command("driver -d");
                    print::note(format!(
                        "lost the driver; waiting for one, which `{start}` starts"
                    ));
                }
                sleep(RETRY_PERIOD).await;
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// Waits for a driver to appear.
async fn driver(context: &Context) -> DriverClient {
    loop {
        // Connection errors are expected until the driver is up.
        if let Ok(Some(link)) = context.attached().await {
            return link;
        }
        sleep(RETRY_PERIOD).await;
    }
}

/// Whether `view` meets the condition or rules it out. `None` means to keep waiting.
fn verdict(condition: &WaitCondition, view: &RunView) -> Option<Result<(), Failure>> {
    let converged = view.state == RunState::Converged;
    let done = match condition {
        WaitCondition::Driver => view.driver.is_some(),
        WaitCondition::Converged => converged,
        WaitCondition::Generation(wanted) if view.generation > *wanted => {
            let text = format!("change {wanted} was superseded by {}", view.generation);
            return Some(Err(Failure::new(Exit::NotConverged, text).hint("levelhead status")));
        }
        WaitCondition::Generation(wanted) => converged && view.generation == *wanted,
        WaitCondition::Ready(names) => match are_ready(names, view) {
            Ok(are_ready) => are_ready,
            Err(failure) => return Some(Err(failure)),
        },
    };
    if done {
        return Some(Ok(()));
    }
    let old = matches!(condition, WaitCondition::Generation(wanted) if view.generation < *wanted);
    (view.state == RunState::Held && !old).then(|| Err(held(view)))
}

fn are_ready(names: &[GroupId], view: &RunView) -> Result<bool, Failure> {
    let mut are_ready = true;
    for name in names {
        let Some(group) = view.groups.iter().find(|group| group.group == *name) else {
            let text = format!("there is no group `{name}`");
            return Err(Failure::new(Exit::Invalid, text).hint("levelhead status"));
        };

        // Its nodes will not become ready by themselves.
        if group.want > 0 && group.off >= group.want {
            let text = format!("group `{name}` is stopped");
            return Err(Failure::new(Exit::Partial, text).hint(format!("levelhead start {name}")));
        }

        let done = group.ready.max(group.completed.unwrap_or(0));
        are_ready &= done >= group.want.saturating_sub(group.off) || view.awaits_schedule(group);

        let mut rechecks = view.outstanding.iter().filter(|one| one.is_recheck());
        are_ready &= rechecks.all(|one| one.group().as_ref() != Some(name));
    }
    Ok(are_ready)
}

/// Reports a condition that is met, unless the release of its nodes is failing.
async fn conclude(
    context: &Context,
    link: &DriverClient,
    condition: &WaitCondition,
    view: &RunView,
) -> Outcome {
    match condition {
        WaitCondition::Driver => {}
        WaitCondition::Ready(names) => check_release(link, names).await?,
        WaitCondition::Converged | WaitCondition::Generation(_) => check_release(link, &[]).await?,
    }
    report(context, condition, view)
}

fn report(context: &Context, condition: &WaitCondition, view: &RunView) -> Outcome {
    if context.global.json {
        print::json(&serde_json::json!({
            "state": view.state, "generation": view.generation, "pass": view.pass,
            "want": view.want, "ready": view.ready,
        }))?;
    } else if let WaitCondition::Ready(names) = condition {
        for group in view.groups.iter().filter(|group| names.contains(&group.group)) {
            let done = group.ready.max(group.completed.unwrap_or(0));
            print::line(format!("{}: {done} of {} nodes ready", group.group, group.want));
        }
    } else {
        print::line(format!("{} of {} nodes ready", view.ready, view.want));
    }
    Ok(Exit::Done)
}

/// The failure for a held run, with the command that ends the hold.
fn held(view: &RunView) -> Failure {
    let person = |one: &&OutstandingView| one.waits_for == WaitsForView::Person;
    let waiting: Vec<&OutstandingView> = view.outstanding.iter().filter(person).collect();
    let retries = view
        .holds
        .iter()
        .filter_map(|hold| tui_change::status_text::retry_line(view, &hold.subject));
    let details = waiting.iter().map(|one| one.line()).chain(retries).collect();
    let way_out = waiting.iter().find_map(|one| one.way_out.as_deref());
    let hint = way_out.unwrap_or("levelhead status").to_owned();
    let failure = Failure::new(Exit::Partial, "the run is held");
    Failure { details, ..failure }.hint(hint)
}

/// A timeout failure that lists the outstanding work.
fn timed_out(text: &str, last: Option<&RunView>) -> Failure {
    let outstanding = last.map(|view| view.outstanding.as_slice()).unwrap_or_default();
    let details = outstanding.iter().map(OutstandingView::line).collect();
    let failure = Failure::new(Exit::TimedOut, format!("{text} in time"));
    Failure { details, ..failure }.hint("levelhead status")
}
