//! Does the chore that the core names for each node: a transfer of its outputs, or a claim, start or
//! stop of its machine.

use std::{fmt, sync::Arc, time::Duration};

use driver_controller::clock::millis;
use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{NodeRef, Provider, permit::Permit};
use reconciler_core::{
    effect::Inspection,
    id::{AttemptId, LogicalNodeId},
    job::{self, Chore, JobChange, JobDecision, Outputs},
    observed::NodeRecord,
    redact::Redacted,
    time::Timestamp,
};
use tokio::time::timeout;

use super::transfer::{Transfer, TransferError};
use crate::feature::Jobs;

const INSPECT_TIME_MAX: Duration = Duration::from_secs(30);
/// The longest start or stop of a machine. The built-in providers give up earlier.
const SWITCH_TIME_MAX: Duration = Duration::from_mins(10);

/// The attempt that a chore or a deadline is for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Attempt {
    slot: LogicalNodeId,
    id: AttemptId,
}

/// The way to a node.
pub(super) struct Target {
    pub(super) provider: Arc<dyn Provider>,
    pub(super) node: NodeRef,
}

impl Attempt {
    pub(super) fn of(record: &NodeRecord) -> Self {
        Self { slot: record.slot.clone(), id: record.attempt }
    }

    pub(super) fn record<'a>(&self, cx: &'a Context) -> Option<&'a NodeRecord> {
        cx.controller.cluster().record(&self.slot)?.of_attempt(self.id)
    }

    /// `None` if it has no lease, or its provider has left the file.
    pub(super) fn target(&self, cx: &Context) -> Option<Target> {
        let record = self.record(cx)?;
        let provider = cx.dispatcher.access().providers().remove(&record.spec.provider)?;
        Some(Target { provider, node: NodeRef::of(record, cx.controller.shape().uuid)? })
    }

    /// Folds `change` into its record. The next pass journals that.
    pub(super) fn fold(&self, cx: &mut Context, change: JobChange) {
        let Some(record) = self.record(cx) else { return };
        let results = vec![JobDecision::new(record, change)];
        let commit = cx.controller.end_chores(results, cx.now());
        if !commit.is_empty() {
            cx.submit(commit);
        }
        cx.facts.set_trigger("job");
        cx.facts.request_pass();
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.slot.fmt(f)
    }
}

pub(super) struct Chores;

#[derive(PartialEq)]
pub(super) struct Assignment {
    chore: Chore,
    /// The outputs that were declared when it began.
    outputs: Option<Outputs>,
    /// True if it waits for a time, like the stop of an idle machine.
    is_timed: bool,
}

#[derive(Debug, thiserror::Error)]
enum ChoreError {
    #[error(transparent)]
    Transfer(#[from] TransferError),
    #[error("its provider cannot stop and start machines")]
    Unsupported,
    #[error("its provider does not respond")]
    Silent,
    #[error("{0}")]
    Provider(Redacted),
}

/// A failure with the inspection that followed it, which shows whether the machine is gone.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub(super) struct Inspected {
    error: ChoreError,
    seen: Inspection,
}

impl Work<Context> for Chores {
    type Key = Attempt;
    type Item = Assignment;
    type Output = JobChange;
    type Error = Inspected;

    const NAME: &'static str = "chore";
    const BASIS: Basis = Basis::Records;
    // Each transfer has a thread.
    const RUNNING_MAX: usize = 32;
    const TIME_MAX: Option<Duration> = None;

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<Attempt, Assignment>> {
        let due = job::concerned(cx.controller.cluster()).filter_map(|record| {
            let (chore, at) = job::chore(record, cx.controller.shape())?;
            let item = Assignment {
                chore,
                outputs: record.outputs().cloned(),
                is_timed: at > Timestamp::ZERO,
            };
            Some(Due { key: Attempt::of(record), item, at })
        });
        due.collect()
    }

    fn start(
        cx: &mut Context,
        attempt: &Attempt,
        assignment: &Assignment,
        permit: Permit,
    ) -> Option<Task<JobChange, Inspected>> {
        let target = attempt.target(cx)?;
        let chore = assignment.chore;
        let transfer = match chore {
            Chore::Prepare | Chore::Fetch(_) => {
                Some(Transfer::of(cx, attempt.record(cx)?, &target, chore)?)
            }
            Chore::CheckCommands | Chore::Claim | Chore::StartMachine | Chore::StopMachine => None,
        };
        if let Some(transfer) = transfer.as_ref().filter(|transfer| !transfer.inputs.is_empty()) {
            cx.features.get_mut::<Jobs>().uploads.retain(|_, progress| progress.strong_count() > 0);
            cx.features
                .get_mut::<Jobs>()
                .uploads
                .insert(attempt.clone(), Arc::downgrade(&transfer.progress));
        }
        let transport = Arc::clone(&cx.features.get::<Jobs>().transport);
        Some(Box::pin(async move {
            let result = if let Some(transfer) = transfer {
                transport(permit, transfer).await.map_err(ChoreError::Transfer)
            } else {
                let switched = timeout(SWITCH_TIME_MAX, target.switch(&permit, chore)).await;
                switched.unwrap_or(Err(ChoreError::Silent))
            };
            match result {
                Ok(change) => Ok(change),
                Err(error) => Err(Inspected { error, seen: target.inspect().await }),
            }
        }))
    }

    fn fold(
        cx: &mut Context,
        attempt: &Attempt,
        assignment: &Assignment,
        result: Result<JobChange, Failure<Inspected>>,
    ) -> Duration {
        let Some(record) = attempt.record(cx) else { return Duration::ZERO };
        let change = result.unwrap_or_else(|failure| {
            let why = Redacted::new(&cx.secrets.cleaned(&failure.to_string()));
            if assignment.chore == Chore::StopMachine {
                tracing::warn!("cannot stop the machine of {attempt}: {why}");
                JobChange::StopFailed(why)
            } else if assignment.chore == Chore::CheckCommands {
                JobChange::Checked(None)
            } else if let Failure::Failed(Inspected { seen, .. }) = &failure {
                job::after_failure(record, why, seen)
            } else {
                JobChange::Failed(why)
            }
        });
        attempt.fold(cx, change);
        // The core has the pause, because it must outlast this driver.
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, attempt: &Attempt, assignment: &Assignment) -> bool {
        let Some(record) = attempt.record(cx) else { return true };
        !record.may_own() || record.outputs() != assignment.outputs.as_ref()
    }

    /// The machine would be billed until the next driver runs. An idle one stops itself.
    fn delays_exit(assignment: &Assignment) -> bool {
        assignment.chore == Chore::StopMachine && !assignment.is_timed
    }
}

impl Target {
    async fn switch(&self, permit: &Permit, chore: Chore) -> Result<JobChange, ChoreError> {
        let machines = self.provider.abilities().machines.ok_or(ChoreError::Unsupported)?;
        if chore == Chore::CheckCommands {
            let found = timeout(INSPECT_TIME_MAX, machines.has_commands(&self.node)).await;
            let found =
                found.map_err(|_elapsed| ChoreError::Silent)?.map_err(ChoreError::Provider)?;
            return Ok(JobChange::Checked(Some(found)));
        }
        if chore == Chore::Claim {
            machines.claim(permit, &self.node).await.map_err(ChoreError::Provider)?;
            return Ok(JobChange::Claimed);
        }
        if chore == Chore::StopMachine {
            machines.stop(permit, &self.node).await.map_err(ChoreError::Provider)?;
            return Ok(JobChange::Stopped);
        }
        let stopped_for = machines.start(permit, &self.node).await.map_err(ChoreError::Provider)?;
        Ok(JobChange::Started(stopped_for.map(millis)))
    }

    async fn inspect(&self) -> Inspection {
        let NodeRef { request, lease, .. } = &self.node;
        let seen = self.provider.inspect(request.run, &request.slot, request.attempt, Some(lease));
        timeout(INSPECT_TIME_MAX, seen).await.unwrap_or_else(|_elapsed| {
            tracing::debug!(slot = %request.slot, "the inspection after a failed chore timed out");
            Inspection::Unknown { why: Redacted::default() }
        })
    }
}

/// Keeps the machine of `slot` for a command that a person opens.
pub(crate) fn note_command(cx: &mut Context, slot: &LogicalNodeId) {
    if let Some(record) = cx.controller.cluster().record(slot).filter(|record| record.has_machine())
    {
        Attempt::of(record).fold(cx, JobChange::Opened);
    }
}
