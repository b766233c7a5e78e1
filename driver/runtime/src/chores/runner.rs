//! Starts the chore that the core names for each node, and passes its result back.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use driver_controller::clock::millis;
use executor_plugin::{NodeRef, Provider};
use reconciler_core::{
    effect::Inspection,
    id::Uuid,
    job::{self, Chore, JobChange, JobDecision, Outputs},
    observed::NodeRecord,
    redact::Redacted,
    time::Timestamp,
};
use tokio::time::{Instant, timeout};

use super::{
    limits::Limits,
    task::Task,
    transfer::{self, Transfer, Transport},
};
use crate::context::Context;

/// The most chores at a time. Each transfer has a thread.
const RUNNING_MAX: usize = 32;
const INSPECT_TIME_MAX: Duration = Duration::from_secs(30);

/// A failure comes with the inspection that followed it.
type Outcome = Result<JobChange, (String, Inspection)>;

pub(crate) struct Chores {
    base_dir: PathBuf,
    pub(crate) transport: Transport,
    /// By attempt, each with the outputs that were declared when it began.
    running: BTreeMap<Uuid, (Option<Outputs>, Task<Outcome>)>,
    next_at: Option<Timestamp>,
    is_stopping_machine: bool,
    limits: Limits,
}

impl Chores {
    pub(crate) fn new(base_dir: PathBuf) -> Self {
        let (running, limits) = Default::default();
        let transport: Transport = Arc::new(|transfer| Box::pin(transfer::run(transfer)));
        Self { base_dir, transport, running, next_at: None, is_stopping_machine: false, limits }
    }

    /// Records the chores that have ended, and starts those that are due.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        let (mut results, mut running) = (self.limits.poll(cx), std::mem::take(&mut self.running));
        for record in job::concerned(cx.controller.cluster()).filter(|record| record.may_own()) {
            let found = running
                .remove(&record.attempt.uuid)
                .filter(|(of, _)| of.as_ref() == record.outputs());
            let Some((outputs, mut task)) = found else { continue };
            let failed = |(why, seen): (String, _)| {
                job::after_failure(record, Redacted::new(&cx.secrets.cleaned(&why)), &seen)
            };
            match task.take() {
                Some(outcome) => {
                    results.push(JobDecision::new(record, outcome.unwrap_or_else(failed)));
                }
                None => drop(self.running.insert(record.attempt.uuid, (outputs, task))),
            }
        }
        if !results.is_empty() {
            let commit = cx.controller.end_chores(results, cx.now());
            if !commit.is_empty() {
                cx.submit(commit);
            }
            cx.facts.set_trigger("job");
            cx.facts.request_pass();
        }
        self.start_due(cx);
    }

    fn start_due(&mut self, cx: &Context) {
        (self.next_at, self.is_stopping_machine) = (self.limits.next_at(), false);
        for record in job::concerned(cx.controller.cluster()) {
            let Some((chore, due)) = job::chore(record, cx.controller.shape()) else { continue };
            self.is_stopping_machine |= chore == Chore::StopMachine;
            if self.running.contains_key(&record.attempt.uuid) || self.running.len() >= RUNNING_MAX
            {
                continue;
            }
            if due > cx.now() {
                self.next_at = Some(self.next_at.map_or(due, |at| at.min(due)));
            } else if let Some(task) = self.start(cx, record, chore) {
                self.running.insert(record.attempt.uuid, (record.outputs().cloned(), task));
            }
        }
    }

    fn start(&self, cx: &Context, record: &NodeRecord, chore: Chore) -> Option<Task<Outcome>> {
        let node = NodeRef::of(record, cx.controller.shape().uuid)?;
        let provider = cx.dispatcher.access().provider(&record.spec.provider).ok()?;
        let transfer = Transfer::of(cx, record, chore, &self.base_dir).map(&*self.transport);
        Some(Task::start(cx, async move {
            let result = match transfer {
                Some(transfer) => transfer.await,
                None => switch(provider.as_ref(), &node, chore == Chore::StartMachine).await,
            };
            let why = match result {
                Ok(change) => return Ok(change),
                Err(why) => why,
            };
            let request = &node.request;
            let seen =
                provider.inspect(request.run, &request.slot, request.attempt, Some(&node.lease));
            let unknown = Inspection::Unknown { why: Redacted::default() };
            Err((why, timeout(INSPECT_TIME_MAX, seen).await.unwrap_or(unknown)))
        }))
    }

    pub(crate) fn next_at(&self, now: Timestamp) -> Option<Instant> {
        Instant::now().checked_add(Duration::from_millis(self.next_at?.since(now).get()))
    }

    /// True while a command that exited now would leave a machine without its deadline, or running.
    pub(crate) fn must_finish(&self) -> bool {
        self.is_stopping_machine || self.limits.has_news()
    }
}

async fn switch(provider: &dyn Provider, node: &NodeRef, is_on: bool) -> Result<JobChange, String> {
    let machines =
        provider.abilities().machines.ok_or("its provider cannot stop and start machines")?;
    if is_on {
        let ago = machines.start(node).await.map_err(|why| why.to_string())?;
        return Ok(JobChange::Started(ago.map(millis)));
    }
    let stopped =
        machines.stop(node).await.inspect_err(|why| tracing::warn!("cannot stop a machine: {why}"));
    Ok(JobChange::Stopped(stopped.is_ok()))
}
