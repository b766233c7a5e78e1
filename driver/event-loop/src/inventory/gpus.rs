//! Asks providers for their GPUs. A run whose groups need none never asks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use driver_controller::{Controller, options::Options};
use driver_mailbox::message::{Message, Request};
use driver_protocol::Edit;
use executor_plugin::Provider;
use executor_util::task::SpawnBoxed as _;
use futures_util::future::join_all;
use reconciler_core::{
    id::{ProviderName, Uuid},
    observed::{GpuMemory, GpuSurvey, GpuSurveys, NodeRecord, NodeStage},
    tree::CollectTree as _,
};
use tokio::{task::JoinSet, time::Instant};

use crate::context::Context;

/// The pause before a survey is repeated, because it has failed or a node still waits.
const RETRY_PAUSE: Duration = Duration::from_secs(15);

type Providers = BTreeMap<ProviderName, Arc<dyn Provider>>;
type Found = Vec<(ProviderName, GpuSurveys, GpuMemory)>;

/// The surveys of a driver. Dropping it cancels them.
pub(crate) struct Surveyor {
    tasks: JoinSet<()>,
    /// The number of surveys whose result has not arrived.
    running: usize,
    retry_at: Instant,
    /// The attempts that waited for a GPU at the last step.
    waiting: BTreeSet<Uuid>,
    /// The attempts that had one then.
    holding: BTreeSet<Uuid>,
}

impl Surveyor {
    pub(crate) fn new(options: &Options, cx: &mut Context) -> Self {
        expect(&mut cx.controller, options, &cx.dispatcher.access().providers());
        Self {
            tasks: JoinSet::new(),
            running: 0,
            retry_at: Instant::now(),
            waiting: BTreeSet::new(),
            holding: BTreeSet::new(),
        }
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.running > 0
    }

    /// Starts the surveys that the live shape lacks.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        if self.follow_attempts(cx) {
            let names = needed(&cx.controller, &Edit::None, |_| true);
            for name in &names {
                cx.controller.cluster.fold_gpu_memory(name, None);
            }
            return self.start(cx, names, None);
        }

        // Only a new reading shows that another program has left a device, or has taken one.
        let is_due = |survey: &GpuSurvey| {
            (matches!(survey, GpuSurvey::Failed(_)) || !self.waiting.is_empty())
                && self.retry_at <= Instant::now()
        };
        let names = needed(&cx.controller, &Edit::None, |known| {
            known.is_empty() || known.values().any(is_due)
        });
        if !names.is_empty() && !self.is_running() {
            self.start(cx, names, None);
        }
    }

    /// True if the next assignment needs a new reading, because an attempt has begun to wait, or one has
    /// given its memory back.
    fn follow_attempts(&mut self, cx: &Context) -> bool {
        let cluster = cx.controller.cluster();
        let groups = cx.controller.shape().groups().filter(|group| group.spec.shape.gpus.is_some());
        let records = groups
            .filter_map(|group| cluster.group(&group.group))
            .flat_map(|group| group.records());
        let mut attempts: Vec<&NodeRecord> = records.flat_map(|record| record.attempts()).collect();
        attempts.retain(|node| {
            !node.is_destroyed()
                && !node.is_completed()
                && cluster.gpu_surveys(&node.spec.provider).is_some()
        });

        let mut waiting = BTreeSet::new();
        let mut holding = BTreeSet::new();
        for node in attempts {
            let attempt = node.attempt.uuid;
            if !node.spec.assigned_gpus().is_empty() {
                holding.insert(attempt);
            } else if matches!(node.stage, NodeStage::New) {
                waiting.insert(attempt);
            }
        }

        let is_stale = !waiting.is_subset(&self.waiting) || !self.holding.is_subset(&holding);
        let needs_reading = is_stale && !waiting.is_empty();
        self.waiting = waiting;
        self.holding = holding;
        needs_reading
    }

    /// Returns `request`, unless its plan needs a survey first. It then comes back with the result.
    pub(crate) fn before(&mut self, cx: &Context, request: Request) -> Option<Request> {
        let Some(edit) = request.edit() else { return Some(request) };
        // A person who applies a file may just have added a GPU, or repaired its driver.
        let repeats = matches!((&request, edit), (Request::Plan(..), Edit::File { .. }));
        let names = needed(&cx.controller, edit, |known| repeats || known.is_empty());
        if names.is_empty() {
            return Some(request);
        }
        self.start(cx, names, Some(request));
        None
    }

    pub(crate) fn handle_result(&mut self, cx: &mut Context, found: Found) {
        (self.running, self.retry_at) =
            (self.running.saturating_sub(1), Instant::now() + RETRY_PAUSE);
        fold(&mut cx.controller, found);
        cx.facts.request_pass();
    }

    fn start(&mut self, cx: &Context, names: BTreeSet<ProviderName>, then: Option<Request>) {
        while self.tasks.try_join_next().is_some() {}
        let (providers, run) = (cx.dispatcher.access().providers(), cx.controller.shape().uuid);
        let mailbox = cx.mailbox.clone();
        self.running += 1;
        self.tasks.spawn_boxed(async move {
            drop(mailbox.send(Message::Surveyed(survey(&providers, names, run).await, then)));
        });
    }
}

/// Gives a plan without a driver the GPUs that a driver would know for `edit`.
pub async fn observe(
    state: &mut Controller,
    options: &Options,
    providers: &Providers,
    edit: &Edit,
) {
    expect(state, options, providers);
    let names = needed(state, edit, |_| true);
    fold(state, survey(providers, names, options.uuid).await);
}

fn expect(controller: &mut Controller, options: &Options, providers: &Providers) {
    let local = options.machine_local();
    for (name, _) in providers.iter().filter(|(_, provider)| provider.abilities().gpus.is_some()) {
        let capacity = options.providers.get(name).and_then(|decl| decl.capacity?.gpus);
        controller.cluster.expect_gpus(name.clone(), local.contains(name), capacity);
    }
}

/// The providers of the groups that need GPUs, now or after `edit`, whose surveys `is_due` selects.
fn needed(
    controller: &Controller,
    edit: &Edit,
    is_due: impl Fn(&GpuSurveys) -> bool,
) -> BTreeSet<ProviderName> {
    let file = if let Edit::File { shape, .. } = edit { Some(shape.as_ref()) } else { None };
    let names = file.into_iter().chain([controller.shape().as_ref()]).flat_map(|shape| {
        let groups = shape.groups().filter(|group| group.spec.shape.gpus.is_some());
        groups.flat_map(|group| shape.placement().providers_of(&group.group, &group.spec))
    });
    names
        .filter(|name| controller.cluster().gpu_surveys(name).is_some_and(&is_due))
        .cloned()
        .collect_tree()
}

async fn survey(providers: &Providers, names: BTreeSet<ProviderName>, run: Uuid) -> Found {
    let ask = |name: ProviderName| async move {
        let gpus = providers.get(&name)?.abilities().gpus?;
        Some((name, gpus.survey(run).await, gpus.memory(run).await))
    };
    join_all(names.into_iter().map(ask)).await.into_iter().flatten().collect()
}

fn fold(controller: &mut Controller, found: Found) {
    for (name, surveys, memory) in found {
        controller.cluster.fold_gpu_memory(&name, Some(memory));
        controller.cluster.fold_gpus(&name, surveys);
    }
}
