//! Waits for the runs of scheduled jobs that `levelhead run` has asked for. Convergence says nothing
//! about those.

use std::time::Duration;

use driver_protocol::{
    query,
    status::{ScheduleView, ScheduledRunView},
};
use reconciler_core::{
    desired::{RunOutcome, Scheduled},
    id::GroupId,
};
use tui_session::{
    attach::Session,
    output::{
        escape,
        exit::{Exit, Failure},
        print,
    },
    signals::{StopSignals, exit_of},
};

use super::{request::ChangeRequest, wait::reconnect};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the command's exit code, or `None` if it still has to wait for jobs without a schedule.
pub(super) async fn wait(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    groups: &[GroupId],
    stops: &mut StopSignals,
) -> Result<Option<Exit>, Failure> {
    let (mut has_others, mut failed) = (false, None);
    let mut watched = Vec::new();
    let first = schedules(request, session).await?;
    for group in groups {
        let requested =
            of(&first, group).and_then(|it| it.runs.iter().find(|run| run.due_at.is_none()));
        has_others |= requested.is_none();
        watched.extend(requested.map(|run| (group, run.number)));
    }
    for (group, number) in watched {
        print::note(format!("{group}: run {number} has started"));
        let run = tokio::select! {
            run = ended(request, session, group, number) => run?,
            reason = stops.requested() => {
                print::note("interrupted; the job goes on running");
                return Ok(Some(exit_of(reason)));
            }
            () = tokio::time::sleep_until(request.deadline.until()) => {
                return Err(request.deadline.over(&format!("job `{group}` has not finished")));
            }
        };
        print::note(format!("{group}: {}", escape::line(&run.summary())));
        failed = failed.or((run.outcome != Some(RunOutcome::Succeeded)).then_some(group));
    }
    if has_others && failed.is_none() {
        return Ok(None);
    }
    if request.context.global.json {
        print::json(&session.link.query(query::Status).await?)?;
    }
    let Some(group) = failed else { return Ok(Some(Exit::Done)) };
    print::note(format!("next: {}", request.context.command(&format!("logs {group}"))));
    Ok(Some(Exit::Partial))
}

/// Returns run `number` once it has ended, and its nodes are gone or belong to a newer run.
async fn ended(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    group: &GroupId,
    number: u32,
) -> Result<ScheduledRunView, Failure> {
    loop {
        let all = schedules(request, session).await?;
        let found = of(&all, group)
            .and_then(|it| Some((it, it.runs.iter().position(|run| run.number == number)?)));
        let Some((schedule, newer)) = found else {
            let text = format!("the result of run {number} of job `{group}` is no longer known");
            return Err(Failure::new(Exit::NotConverged, text).hint("levelhead events"));
        };
        if schedule.idle || newer > 0 {
            return Ok(schedule.runs[newer].clone());
        }
        if let Some(held) = &schedule.blocked_by {
            let text =
                format!("run {number} of job `{group}` waits for `{held}`, which is on hold");
            return Err(Failure::new(Exit::Partial, text).hint(format!("levelhead release {held}")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn schedules(
    request: &ChangeRequest<'_>,
    session: &mut Session,
) -> Result<Vec<ScheduleView>, Failure> {
    loop {
        let features = tokio::select! {
            features = session.link.query(query::Features) => features,
            failure = session.own.failed() => return Err(failure),
        };
        match features {
            Ok(features) => return Ok(features.schedules),
            Err(error) => reconnect(request.context, session, request.flags, error).await?,
        }
    }
}

fn of<'a>(all: &'a [ScheduleView], group: &GroupId) -> Option<&'a ScheduleView> {
    all.iter().find(|it| matches!(&it.of, Scheduled::Job(name) if name == group))
}
