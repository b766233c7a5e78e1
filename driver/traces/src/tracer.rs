//! Builds the trace of each open operation from durable commits, and queues it when it closes.
//!
//! Reading the journal afterwards would miss steps, because the commit that closes an operation may
//! prune them. It keeps all steps of an open one, so the next driver continues the same trace.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Once,
};

use checkpoint::{
    model::{
        operation::{OpenOperation, OperationStatus, OperationWrite, Outcome},
        step::StepWrite,
    },
    store::{Commit, Committed, ResourceWrite, Ticket},
};
use driver_controller::options::Options;
use driver_event_loop::{
    EventLoop,
    context::Context,
    feature::{Feature, Features},
};
use driver_mailbox::traces::ExportState;
use driver_protocol::{TraceStepView, TraceView, trace::STEPS_MAX};
use opentelemetry::KeyValue;
use reconciler_core::{
    checkpoint::{Direction, StepMark},
    effect::Intent,
    id::{OperationId, Uuid},
    time::Timestamp,
};

use super::{export::Queue, settings::Settings};

/// One process may start many drivers, and warns about its settings once.
static WARNED: Once = Once::new();

pub struct Tracer {
    run: Uuid,
    state: ExportState,
    /// `None` if the settings are not usable.
    queue: Option<Queue>,
    /// The part of the commit that has no ticket yet.
    submitting: Option<Changes>,
    /// The parts of commits that are not durable yet.
    submitted: VecDeque<(Ticket, Changes)>,
    open: BTreeMap<OperationId, (TraceView, Direction)>,
}

/// The part of a commit that changes traces.
struct Changes {
    at: Timestamp,
    operations: Vec<OperationWrite>,
    started: Vec<(OperationId, TraceStepView)>,
    settled: Vec<StepWrite>,
}

impl Changes {
    fn of(commit: &Commit) -> Self {
        let started = |intent: &Intent| TraceStepView {
            step: intent.step,
            slot: intent.slot.clone(),
            attempt: intent.attempt.ordinal.get(),
            provider: intent.provider.clone(),
            action: intent.action.kind(),
            rollback: false,
            failure: None,
            result: String::new(),
            started_at: commit.at,
            finished_at: None,
            non_exhaustive: (),
        };
        Self {
            at: commit.at,
            operations: commit.operations.clone(),
            started: commit.intents.iter().map(|it| (it.operation, started(it))).collect(),
            settled: commit.steps.clone(),
        }
    }
}

impl Tracer {
    /// Returns `None` unless the environment names a collector.
    pub fn from_env(options: &Options, recovered: &[OpenOperation]) -> Option<Self> {
        let settings = Settings::read(|name| std::env::var(name).ok())?;
        let (run, state) = (options.uuid, ExportState::default());
        let names = [
            KeyValue::new("levelhead.run", options.run.to_string()),
            KeyValue::new("levelhead.run.uuid", run.to_string()),
        ];
        let queue = settings.and_then(|settings| {
            state.set_collector(settings.collector());
            Queue::start(settings, names, state.clone())
        });
        let queue = queue.inspect_err(|problem| {
            WARNED.call_once(|| tracing::warn!("cannot export traces: {problem}"));
            state.set_problem(problem.clone());
        });
        let (queue, submitted, open) = (queue.ok(), VecDeque::new(), BTreeMap::new());
        let mut tracer = Self { run, state, queue, submitting: None, submitted, open };
        for operation in recovered {
            tracer.begin(TraceView::of(run, operation), operation.row.direction);
        }
        Some(tracer)
    }

    /// Shows it every later commit. Handles that were made earlier do not report on it.
    pub fn register(self, event_loop: &mut EventLoop) {
        event_loop.report_traces(self.state.clone());
        event_loop.cx.features.insert(self);
        event_loop.cx.features.register(&Traces);
    }

    /// Applies a commit that is durable, and forgets one that was refused.
    fn committed(&mut self, committed: &Committed) {
        while let Some((ticket, changes)) = self.submitted.pop_front() {
            if ticket > committed.ticket {
                return self.submitted.push_front((ticket, changes));
            }
            if committed.result.is_ok() {
                self.apply(changes);
            }
        }
    }

    /// Waits briefly until the closed operations are exported, if `features` has a tracer.
    pub async fn flush(features: &mut Features) {
        if let Some(queue) = features.remove::<Self>().and_then(|tracer| tracer.queue) {
            queue.flush().await;
        }
    }

    fn begin(&mut self, trace: TraceView, direction: Direction) {
        if self.queue.is_some() {
            self.state.opened(&trace);
            self.open.insert(trace.operation, (trace, direction));
        }
    }

    fn apply(&mut self, Changes { at, operations, started, settled }: Changes) {
        let may_close = !operations.is_empty();
        for write in operations {
            self.write(write, at);
        }
        for (operation, step) in started {
            let Some((trace, direction)) = self.open.get_mut(&operation) else { continue };
            if trace.steps.len() >= STEPS_MAX {
                trace.steps.drain(..STEPS_MAX / 10);
            }
            trace.steps.push(TraceStepView { rollback: *direction == Direction::Rollback, ..step });
        }
        for write in &settled {
            self.settle(write);
        }
        let Some(queue) = self.queue.as_ref().filter(|_| may_close) else { return };
        let closed = self.open.extract_if(.., |_, (trace, _)| trace.closed_at.is_some());
        closed.for_each(|(_, (trace, _))| queue.push(trace));
    }

    fn write(&mut self, write: OperationWrite, at: Timestamp) {
        match write {
            OperationWrite::Open { id, group, plan, goals, .. } => {
                let trace = TraceView::opened(self.run, id, group, plan, at);
                self.begin(TraceView { goal: goals, ..trace }, Direction::Forward);
            }
            OperationWrite::TurnBack { id, .. } => {
                self.open.entry(id).and_modify(|(_, direction)| *direction = Direction::Rollback);
            }
            OperationWrite::Close { id, outcome, superseded_by } => {
                if let Some((trace, _)) = self.open.get_mut(&id) {
                    trace.superseded_by = superseded_by;
                    close(trace, outcome, at);
                }
            }
            OperationWrite::Break { id } => {
                self.open.entry(id).and_modify(|(trace, _)| close(trace, Outcome::Interrupted, at));
            }
            OperationWrite::Abandon { group } => {
                let all = self.open.values_mut().filter(|(trace, _)| trace.group == group);
                all.for_each(|(trace, _)| close(trace, Outcome::Interrupted, at));
            }
            OperationWrite::Restored { .. } | OperationWrite::GoOn { .. } => {}
        }
    }

    fn settle(&mut self, write: &StepWrite) {
        let found = self.open.values_mut().find_map(|(trace, _)| {
            let at = trace.steps.binary_search_by_key(&write.step, |it| it.step).ok()?;
            trace.steps.get_mut(at)
        });
        let Some(step) = found else { return };
        let succeeded = matches!(write.mark, StepMark::Verified | StepMark::VerifiedAfterResume);
        if succeeded || write.failure.is_some() {
            step.failure = write.failure.filter(|_| !succeeded).map(|kind| kind.to_string());
        }
        step.finished_at = write.finished_at;
    }
}

struct Traces;

impl Feature for Traces {
    fn submitting(&self, cx: &mut Context, commit: &Commit) -> Option<ResourceWrite> {
        cx.features.get_mut::<Tracer>().submitting = Some(Changes::of(commit));
        None
    }

    fn submitted(&self, cx: &mut Context, ticket: Ticket) {
        let tracer = cx.features.get_mut::<Tracer>();
        if let Some(changes) = tracer.submitting.take() {
            tracer.submitted.push_back((ticket, changes));
        }
    }

    fn committed(&self, cx: &mut Context, committed: &Committed) {
        cx.features.get_mut::<Tracer>().committed(committed);
    }
}

fn close(trace: &mut TraceView, outcome: Outcome, at: Timestamp) {
    if trace.closed_at.is_none() {
        OperationStatus::Closed(outcome).as_str().clone_into(&mut trace.status);
        trace.closed_at = Some(at);
    }
}
