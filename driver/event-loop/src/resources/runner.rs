//! Runs the calls for resources as tasks, one at a time for each resource.
//!
//! An effect waits for an inspection in progress, and no inspection starts while an effect is
//! pending. An inspection that is older than an effect therefore reaches the fold before the
//! effect's result does, and the fold ignores it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use driver_mailbox::message::Message;
use executor_dispatch::FenceReader;
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    durable::Durable,
    id::ResourceId,
    resource::{ResourceFact, ResourceRecord, ResourceState},
    tree::CollectTree as _,
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::Instant,
};

use super::handlers::Handlers;
use crate::context::Context;

/// How often a resource is inspected.
const INSPECT_PERIOD: Duration = Duration::from_secs(10);
/// The least time between a call and an inspection that a watch asks for. It keeps a resource that
/// ends as soon as it is created from causing a busy loop.
const WATCH_DELAY: Duration = Duration::from_millis(250);

/// The calls for one resource.
struct Calls {
    running: Option<Running>,
    /// An effect that waits for the running call.
    queued: Option<Durable<Arc<ResourceRecord>>>,
    /// When the last call ended. `None` before the first one.
    ended_at: Option<Instant>,
    inspect_at: Instant,
    /// The watch that was started after the last effect, until it has fired.
    watch: Option<AbortHandle>,
    /// True once the watch has fired, until the next call ends.
    suspect: bool,
}

enum Running {
    Effect,
    Inspection(AbortHandle),
}

impl Default for Calls {
    fn default() -> Self {
        let inspect_at = Instant::now();
        Self {
            running: None,
            queued: None,
            ended_at: None,
            inspect_at,
            watch: None,
            suspect: false,
        }
    }
}

/// Calls the handlers of a run's resources. Dropping it cancels the calls.
pub(crate) struct ResourceRunner {
    handlers: Arc<Handlers>,
    fence: FenceReader,
    calls: BTreeMap<ResourceId, Calls>,
    tasks: JoinSet<()>,
    /// True once the resources from the journal have been inspected.
    has_observed: bool,
    is_stopping: bool,
}

impl ResourceRunner {
    /// Has no effect while a call is running.
    #[cfg(feature = "sim")]
    pub(crate) fn set_service_handler(
        &mut self,
        handler: Arc<dyn executor_plugin::ResourceHandler>,
    ) {
        if let Some(handlers) = Arc::get_mut(&mut self.handlers) {
            handlers.proxies = handler;
        }
    }

    /// `fence` reads the fence in force, which is checked before each effect.
    pub(crate) fn new(handlers: Handlers, fence: FenceReader) -> Self {
        let (handlers, calls, tasks) = (Arc::new(handlers), BTreeMap::new(), JoinSet::new());
        Self { handlers, fence, calls, tasks, has_observed: false, is_stopping: false }
    }

    pub(crate) const fn has_observed(&self) -> bool {
        self.has_observed
    }

    /// True while a call is running.
    #[cfg(feature = "sim")]
    pub(crate) fn is_busy(&self) -> bool {
        self.calls.values().any(|calls| calls.running.is_some())
    }

    /// When the next periodic inspection is due.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        let idle = self.calls.values().filter(|calls| calls.running.is_none());
        idle.map(|calls| calls.inspect_at).min()
    }

    /// Starts the inspections that are due, and watches the resources that are ready.
    pub(crate) fn poll(&mut self, cx: &Context) {
        while self.tasks.try_join_next().is_some() {}
        let cluster = cx.controller.cluster();
        self.calls.retain(|id, calls| calls.running.is_some() || cluster.resource(id).is_some());
        let now = Instant::now();
        for record in cluster.resources() {
            let calls = self.calls.entry(record.id.clone()).or_default();
            if calls.running.is_some() {
                continue;
            }
            if calls.inspect_at <= now {
                calls.inspect_at = now + INSPECT_PERIOD;
                self.inspect(cx, &record.id);
            } else if calls.watch.is_none() && !calls.suspect && cx.controller.is_driving() {
                self.watch(cx, record);
            }
        }
        self.note_first_round();
    }

    fn note_first_round(&mut self) {
        let is_first = |calls: &Calls| calls.ended_at.is_none() && calls.running.is_some();
        self.has_observed = self.has_observed || !self.calls.values().any(is_first);
    }

    /// Inspects a resource, unless a call is running or the result could not count.
    pub(crate) fn inspect(&mut self, cx: &Context, id: &ResourceId) {
        let record = cx.controller.cluster().resource(id);
        let Some(record) = record.filter(|record| needs_inspections(record)).cloned() else {
            return;
        };
        let calls = self.calls.entry(id.clone()).or_default();
        if calls.running.is_some() || self.is_stopping {
            return;
        }
        let (handlers, mailbox) = (Arc::clone(&self.handlers), cx.mailbox.clone());
        let fence = cx.controller.fence();
        calls.running = Some(Running::Inspection(self.tasks.spawn_boxed(async move {
            let fact = ResourceFact::Inspected(handlers.inspect(&record, fence).await);
            drop(mailbox.send(Message::Resource(record.id.clone(), fact)));
        })));
    }

    /// Inspects what an operator may just have changed: the lost volumes, and the services that a
    /// cluster has. Returns those whose result is to be awaited.
    pub(crate) fn inspect_before_plan(&mut self, cx: &Context) -> BTreeSet<ResourceId> {
        let shape = cx.controller.shape();
        let due =
            cx.controller.cluster().resources().filter(|record| match record.spec.as_service() {
                Some(service) => shape.is_on_cluster(&service.group),
                None => record.state == ResourceState::Lost && record.holds_data(),
            });

        let is_awaited = |id: &ResourceId| {
            self.inspect(cx, id);
            matches!(self.calls.get(id), Some(Calls { running: Some(Running::Inspection(_)), .. }))
        };
        due.map(|record| record.id.clone()).filter(is_awaited).collect_tree()
    }

    /// Performs an effect. If this driver is stopping or was replaced, the next one takes over.
    pub(crate) fn dispatch(&mut self, cx: &Context, intent: Durable<Arc<ResourceRecord>>) {
        if self.is_stopping || (self.fence)() != intent.fence() {
            return;
        }
        let id = intent.get().id.clone();
        let calls = self.calls.entry(id.clone()).or_default();
        if let Some(watch) = calls.watch.take() {
            watch.abort();
        }
        if calls.running.is_some() {
            calls.queued = Some(intent);
            return;
        }
        calls.running = Some(Running::Effect);
        let (handlers, mailbox) = (Arc::clone(&self.handlers), cx.mailbox.clone());
        self.tasks.spawn_boxed(async move {
            let fact = ResourceFact::Finished(handlers.perform(intent).await);
            drop(mailbox.send(Message::Resource(id, fact)));
        });
    }

    /// Queues the result of a call for the next pass, and starts the effect that waited for it.
    pub(crate) fn handle_result(&mut self, cx: &mut Context, id: ResourceId, fact: ResourceFact) {
        let (calls, now) = (self.calls.entry(id.clone()).or_default(), Instant::now());
        (calls.running, calls.ended_at) = (None, Some(now));
        // A watch that fired during the call may report something that the call did not see.
        let is_stale = std::mem::take(&mut calls.suspect) && calls.inspect_at <= now + WATCH_DELAY;
        calls.inspect_at = now + if is_stale { WATCH_DELAY } else { INSPECT_PERIOD };
        if let Some(intent) = calls.queued.take() {
            self.dispatch(cx, intent);
        }
        self.note_first_round();
        // Most inspections confirm the record, and need no pass.
        let confirms = cx.controller.cluster().resource(&id).is_some_and(|known| {
            let mut record = ResourceRecord::clone(known);
            record.apply(fact.clone(), cx.now());
            record == **known
        });
        if !confirms || !cx.facts.is_empty() {
            cx.facts.set_trigger("resource");
            cx.facts.push_resource(id, fact);
        }
    }

    /// Brings the next inspection of a resource forward, because its watch has fired.
    pub(crate) fn handle_watch(&mut self, id: &ResourceId) {
        if let Some(calls) = self.calls.get_mut(id) {
            let earliest = calls.ended_at.map_or_else(Instant::now, |at| at + WATCH_DELAY);
            (calls.watch, calls.suspect) = (None, true);
            calls.inspect_at = calls.inspect_at.min(earliest);
        }
    }

    /// Waits up to `timeout` for the effects in flight. Returns the number that did not end.
    pub(crate) async fn shutdown(&mut self, timeout: Duration) -> usize {
        self.is_stopping = true;
        for calls in self.calls.values() {
            calls.watch.iter().for_each(AbortHandle::abort);
            if let Some(Running::Inspection(inspection)) = &calls.running {
                inspection.abort();
            }
        }
        let all = async { while self.tasks.join_next().await.is_some() {} };
        let _late = tokio::time::timeout(timeout, all).await;
        let unfinished = self.tasks.len();
        self.tasks.abort_all();
        unfinished
    }

    fn watch(&mut self, cx: &Context, record: &ResourceRecord) {
        // A queued fact may say that it is gone.
        if !record.is_ready(&record.spec) || !cx.facts.is_empty() {
            return;
        }
        let Some(calls) = self.calls.get_mut(&record.id) else { return };
        let watch = self.handlers.watch(record, cx.controller.fence());
        let (id, mailbox) = (record.id.clone(), cx.mailbox.clone());
        // Without a watch the task ends at once, and its handle keeps the handler from being asked
        // again.
        calls.watch = Some(self.tasks.spawn_boxed(async move {
            if let Some(watch) = watch {
                watch.await;
                drop(mailbox.send(Message::ResourceSuspect(id)));
            }
        }));
    }
}

/// False while an effect is in flight, and for a resource that was never created.
pub fn needs_inspections(record: &ResourceRecord) -> bool {
    record.pending.as_ref().map_or(record.state != ResourceState::Absent, |intent| intent.unknown)
}
