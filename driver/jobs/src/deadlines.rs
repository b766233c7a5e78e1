//! Keeps each rented machine informed of its deadline, and of the fact that a driver runs.

use std::time::Duration;

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{MachineLimit, permit::Permit};
use reconciler_core::{
    job::{self, Deadline, JobChange},
    observed::NodeRecord,
    redact::Redacted,
};

use super::chores::{Attempt, Target};

/// The pause after a machine could not be reached, as while it boots.
const RETRY: Duration = Duration::from_secs(5);
/// The pause for a machine that cannot end itself. Its script may only be late.
const UNWATCHED: Duration = Duration::from_secs(30);

pub(super) struct Deadlines;

#[derive(PartialEq)]
pub(super) struct Notice {
    deadline: Deadline,
    /// A machine that has just been set up gets its deadline without the pause of a retry.
    is_set_up: bool,
}

fn deadline_of(cx: &Context, record: &NodeRecord) -> Option<Deadline> {
    job::deadline(record, cx.controller.shape(), cx.controller.ledger())
}

impl Work<Context> for Deadlines {
    type Key = Attempt;
    type Item = Notice;
    /// The time until the next contact, or `None` if the machine cannot end itself.
    type Output = Option<Duration>;
    type Error = Redacted;

    const NAME: &'static str = "machine deadline";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(20));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<Attempt, Notice>> {
        let records = job::concerned(cx.controller.cluster()).flat_map(NodeRecord::attempts);
        let due = records.filter_map(|record| {
            let deadline = deadline_of(cx, record)?;
            let is_set_up = record.stage.endpoint().is_some();
            Some(Due::now(Attempt::of(record), Notice { deadline, is_set_up }))
        });
        due.collect()
    }

    fn start(
        cx: &mut Context,
        attempt: &Attempt,
        notice: &Notice,
        permit: Permit,
    ) -> Option<Task<Self::Output, Redacted>> {
        let Deadline { at, keeps_disk, is_job } = notice.deadline;
        let left = at.map(|at| Duration::from_millis(at.since(cx.now()).get()));
        let target = attempt.target(cx);
        Some(Box::pin(async move {
            let Some(Target { provider, node }) = target else { return Ok(None) };
            let Some(machines) = provider.abilities().machines else { return Ok(None) };
            machines.limit(&permit, &node, MachineLimit { left, keeps_disk, is_job }).await
        }))
    }

    fn fold(
        cx: &mut Context,
        attempt: &Attempt,
        notice: &Notice,
        result: Result<Self::Output, Failure<Redacted>>,
    ) -> Duration {
        let period = match result {
            Ok(Some(period)) => period,
            Ok(None) => return UNWATCHED,
            Err(_logged) => return RETRY,
        };
        let destroys_at = if notice.deadline.keeps_disk { None } else { notice.deadline.at };
        let known = attempt.record(cx).and_then(NodeRecord::job);
        if known.is_none_or(|job| job.destroys_at != destroys_at) {
            attempt.fold(cx, JobChange::Armed(destroys_at));
        }
        period
    }

    fn is_obsolete(cx: &Context, attempt: &Attempt, _: &Notice) -> bool {
        attempt.record(cx).and_then(|record| deadline_of(cx, record)).is_none()
    }

    /// A machine without its deadline could be billed for ever.
    fn delays_exit(_: &Notice) -> bool {
        true
    }
}
