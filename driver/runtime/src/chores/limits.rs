//! Keeps each rented machine informed of its deadline, and of the fact that a driver runs.

use std::{collections::BTreeMap, time::Duration};

use driver_controller::clock::millis;
use executor_plugin::{MachineLimit, NodeRef};
use reconciler_core::{
    id::Uuid,
    job::{self, Deadline, JobChange, JobDecision},
    observed::NodeRecord,
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::task::Task;
use crate::context::Context;

const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// The pause after a machine could not be reached, as while it boots.
const RETRY: Millis = Millis::from_secs(5);
/// The pause for a machine that cannot end itself. Its script may only be late.
const UNWATCHED: Millis = Millis::from_secs(30);

#[derive(Default)]
pub(super) struct Limits(BTreeMap<Uuid, Contact>);

#[derive(Default)]
struct Contact {
    /// The last deadline that was sent, and whether the machine was set up by then.
    sent: Option<(Deadline, bool)>,
    call: Option<Task<Result<Option<Duration>, Redacted>>>,
    /// True until a new deadline has had its first try.
    is_news: bool,
    next_at: Timestamp,
    is_noted: bool,
}

impl Limits {
    /// Makes the calls that are due. Returns what the records must learn from those that have ended.
    pub(super) fn poll(&mut self, cx: &Context) -> Vec<JobDecision> {
        let (controller, mut known, mut results) =
            (&cx.controller, std::mem::take(&mut self.0), Vec::new());
        for record in job::concerned(controller.cluster()).flat_map(NodeRecord::attempts) {
            let Some(deadline) = job::deadline(record, controller.shape(), controller.ledger())
            else {
                continue;
            };
            let mut contact = known.remove(&record.attempt.uuid).unwrap_or_default();
            results.extend(contact.finish(cx.now()).map(|change| JobDecision::new(record, change)));
            contact.begin(cx, record, deadline);
            self.0.insert(record.attempt.uuid, contact);
        }
        results
    }

    pub(super) fn next_at(&self) -> Option<Timestamp> {
        self.0.values().filter(|it| it.call.is_none()).map(|it| it.next_at).min()
    }

    pub(super) fn has_news(&self) -> bool {
        self.0.values().any(|contact| contact.is_news)
    }
}

impl Contact {
    fn finish(&mut self, now: Timestamp) -> Option<JobChange> {
        let result = self.call.as_mut()?.take()?;
        (self.call, self.is_news) = (None, false);
        self.next_at =
            now.after(result.as_ref().map_or(RETRY, |period| period.map_or(UNWATCHED, millis)));
        let (_, (deadline, _)) = result.ok()?.zip(self.sent)?;
        let destroys_at = deadline.at.filter(|_| !deadline.keeps_disk);
        (!std::mem::replace(&mut self.is_noted, true)).then_some(JobChange::Armed(destroys_at))
    }

    fn begin(&mut self, cx: &Context, record: &NodeRecord, deadline: Deadline) {
        let (now, current) = (cx.now(), Some((deadline, record.stage.endpoint().is_some())));
        self.is_news |= self.sent != current;
        if self.call.is_some() || (self.sent == current && now < self.next_at) {
            return;
        }
        self.is_noted &= self.sent == current;
        self.sent = current;
        let Deadline { at, keeps_disk, is_job } = deadline;
        let limit = MachineLimit {
            left: at.map(|at| Duration::from_millis(at.since(now).get())),
            keeps_disk,
            is_job,
        };
        let provider = cx.dispatcher.access().provider(&record.spec.provider).ok();
        let node = NodeRef::of(record, cx.controller.shape().uuid);
        self.call = Some(Task::start(cx, async move {
            let machines = provider.as_ref().and_then(|it| it.abilities().machines);
            let Some((machines, node)) = machines.zip(node) else { return Ok(None) };
            let called = tokio::time::timeout(CALL_TIME_MAX, machines.limit(&node, limit)).await;
            called.unwrap_or_else(|_elapsed| Err(Redacted::default()))
        }));
    }
}
