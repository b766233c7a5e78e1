//! The dispatcher, which queues durable intents and starts each when its provider's limits allow.
//!
//! ```text
//! dispatch ─▶ gate ─▶ provider's queue ─▶ rate limit ─▶ permit ─▶ perform ─▶ finish ─▶ Report
//! ```
//!
//! 1. `dispatch` looks the step up in `dedup`. Only a new step goes on.
//! 2. `gate` holds it back while its node drains, or while the nodes that it lists have no address.
//! 3. `run_queue` waits for the provider's rate limit and a permit, and spawns a task for it.
//! 4. `perform` calls the provider, and inspects the node afterwards.
//! 5. `finish` keeps the result for a repeated dispatch, and reports it.
//!
//! A step that is rejected on the way ends in `finish` too. The dispatcher never retries a failed
//! step: the reconciler decides what follows. It assumes that step ids rise, because it remembers only
//! the latest results.
//!
//! Inspections and listings have a queue of their own. `inspect` runs one, and `observe` has the
//! methods that request them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use executor_plugin::{Preflight, Provider};
use executor_secret::Secrets;
use executor_util::{mutex::locked, task};
use reconciler_model::{
    desired::EffectLimits,
    durable::Durable,
    effect::{EffectFailure, EffectReport, EffectResult, FailureClass, Inspection, Intent},
    id::{ProviderName, Uuid},
    limits,
    tree::CollectTree as _,
};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use super::{
    dedup::{Admission, Identity},
    gate, inspect,
    job::{Job, QueueKind},
    perform::{ambiguous, definite, perform},
    preflights::{Now, built_in},
    redact::redact_report,
    report::{Report, ReportSink},
    shared::{FenceReader, Shared},
    throttle::{
        available::AvailablePermits,
        permits::{Permit, Permits},
        provider::ThrottledProvider,
    },
};

/// Settings of a [`Dispatcher`].
#[derive(Clone)]
pub struct Settings {
    /// The run.
    pub run: Uuid,
    /// Maximum concurrent effects, clamped between 1 and 1,024. Each provider
    /// can run one effect even if there are more providers than this; see [`AvailablePermits`].
    pub parallelism: usize,
    /// The nodes' secrets. They are checked before an effect that needs them, and redacted from
    /// every report.
    pub secrets: Secrets,
    /// The providers with a declared capacity. Creating a lease there requires a valid admission.
    pub metered: BTreeSet<ProviderName>,
    /// The clock.
    pub now: Now,
}

/// Sends durable intents to providers and reports the results.
///
/// The dispatcher guarantees that:
///
/// - a step is performed at most once, however often it is dispatched;
/// - every step gets a report, even if its provider hangs or panics;
/// - concurrent effects stay within [`Settings::parallelism`];
/// - the fence is checked again immediately before each effect.
///
/// Call its methods from within a Tokio runtime.
pub struct Dispatcher {
    pub(super) shared: Arc<Shared>,
}

/// The permit that a job holds while it runs: for an effect or for an inspection.
type Held = (Option<Permit>, Option<OwnedSemaphorePermit>);

impl Dispatcher {
    /// Creates an idle dispatcher.
    pub fn new(
        settings: Settings,
        providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
        fence: FenceReader,
        report: ReportSink,
    ) -> Self {
        // Cached now, before an upgrade can move the binary.
        drop(executor_kit::executable::path());

        let most = usize::try_from(limits::PROVIDER_PARALLELISM_MAX).unwrap_or(usize::MAX);
        let parallelism = settings.parallelism.clamp(1, most);
        let permits = Permits::new(parallelism, providers.len());
        let providers = providers
            .into_iter()
            .enumerate()
            .map(|(index, (name, provider))| {
                (name.clone(), Arc::new(ThrottledProvider::new(name, provider, index)))
            })
            .collect_tree();

        let secrets = settings.secrets.clone();
        let shared = Shared {
            run: settings.run,
            fence,
            report: Arc::new(move |given| report(redact_report(&secrets, given))),
            preflights: Mutex::new(
                built_in(settings.secrets, settings.metered, settings.now).into(),
            ),
            providers,
            watched: Mutex::default(),
            preparing: Mutex::default(),
            parallelism,
            permits,
            ledger: Mutex::default(),
            in_flight: AtomicUsize::new(0),
            notices: Arc::default(),
            kills: super::kill::Kills::default(),
            settled: Notify::new(),
            closed: AtomicBool::new(false),
            closing: Notify::new(),
            services: OnceLock::new(),
            uncounted: Arc::new(Semaphore::new(gate::UNCOUNTED_MAX)),
            has_freed_permit: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Adds a check that every later effect must pass, after those that are there.
    pub fn add_preflight(&self, check: Arc<dyn Preflight>) {
        let mut all = locked(&self.shared.preflights);
        *all = all.iter().cloned().chain([check]).collect();
    }

    /// Queues a durable intent without blocking. Its result arrives as a [`Report::Effect`].
    pub fn dispatch(&self, intent: Durable<Intent>) {
        let proven = (intent.operation(), intent.step(), intent.fence());
        let intent = Arc::new(intent.redeem());
        let claimed = (intent.operation, intent.step, intent.fence);

        let identity = Identity::of(&intent);
        let shared = &self.shared;
        let admission = shared.ledger().admit(&identity);
        let failure = match admission {
            // The first dispatch will report it.
            Admission::InFlight => {
                tracing::debug!(step = %identity.step, "not performing a step: it is in flight");
                return;
            }
            // Like `reject`, this reports from a new task.
            Admission::Done(report) => {
                tracing::debug!(step = %identity.step, "not performing a step: it has a result");
                let shared = Arc::clone(shared);
                task::spawn(async move { (shared.report)(Report::Effect(*report)) });
                return;
            }
            Admission::Reused => definite(
                FailureClass::Invalid,
                &format!("step {} was already dispatched with a different request", identity.step),
            ),
            // An ambiguous failure makes the driver inspect the node before it tries again.
            Admission::Forgotten => ambiguous(
                FailureClass::Unavailable,
                &format!("step {} is too old to tell whether it was performed", identity.step),
            ),
            // The journal vouches only for the step that it has sealed.
            Admission::Fresh if proven != claimed => {
                definite(FailureClass::Invalid, "the journaled intent belongs to a different step")
            }
            Admission::Fresh => {
                shared.count_in_flight(&intent.provider);
                return shared.queue_after_gate(intent);
            }
        };

        // A rejected step counts as in flight too, until `finish` has reported it.
        shared.count_in_flight(&identity.provider);
        shared.reject(identity, failure);
    }

    /// Effects that were dispatched and not yet reported.
    pub fn in_flight(&self) -> usize {
        self.shared.in_flight.load(Ordering::SeqCst)
    }

    /// A snapshot of how many more effects may start now.
    pub fn available_permits(&self) -> AvailablePermits {
        self.available_permits_under(&EffectLimits::default())
    }

    /// Like [`available_permits`](Self::available_permits), and puts `limits` in force.
    pub fn available_permits_under(&self, limits: &EffectLimits) -> AvailablePermits {
        let own = |name| limits.providers.get(name).map(|limit| *limit as usize);
        self.shared.permits.set_own(self.shared.providers.keys().map(own).collect());

        let providers = self.shared.providers.iter();
        let busy = providers.map(|(name, at)| (name.clone(), at.in_flight.load(Ordering::SeqCst)));
        AvailablePermits::with_limits(self.shared.parallelism, busy.collect_tree(), limits)
    }

    /// Stops accepting work, fails the queued effects, and waits up to `bound` for the running
    /// ones.
    ///
    /// Returns how many effects were still running; their steps stay pending in the journal.
    /// Workloads keep running.
    pub async fn shutdown(&self, bound: Duration) -> usize {
        self.shared.closed.store(true, Ordering::SeqCst);
        self.shared.closing.notify_waiters();
        self.shared.reject_queued();

        // No call may follow a provider's `close`, so the effects end first.
        let closed = async {
            self.until_idle().await;
            for throttled in self.shared.providers.values() {
                throttled.provider.close().await;
            }
        };
        match tokio::time::timeout(bound, closed).await {
            Ok(()) => 0,
            Err(_elapsed) => self.in_flight(),
        }
    }

    /// Waits until every effect has been reported.
    async fn until_idle(&self) {
        loop {
            // Register before the check, or the last effect could end unnoticed in between.
            let mut settled = std::pin::pin!(self.shared.settled.notified());
            settled.as_mut().enable();
            if self.in_flight() == 0 {
                return;
            }
            settled.await;
        }
    }
}

impl Shared {
    /// Adds `job` to the matching queue of `throttled`, and starts that queue's worker if it has none.
    pub(super) fn enqueue(self: &Arc<Self>, throttled: &Arc<ThrottledProvider>, job: Job) {
        let kind = job.queue_kind();
        if throttled.queue(kind).push(job) {
            let shared = Arc::clone(self);
            let throttled = Arc::clone(throttled);
            task::spawn(async move { shared.run_queue(&throttled, kind).await });
        }
    }

    /// Queues an effect that has passed the gate and counts as in flight.
    pub(super) fn queue_effect(self: &Arc<Self>, intent: Arc<Intent>) {
        let Some(throttled) = self.providers.get(&intent.provider) else {
            let message = format!("provider `{}` does not exist", intent.provider);
            let failure = definite(FailureClass::Invalid, &message);
            return self.reject(Identity::of(&intent), failure);
        };

        self.enqueue(throttled, Job::Effect(intent));
        if self.is_closed() {
            // This also covers a job that was queued just after shutdown drained the queues.
            self.reject_queued();
        }
    }

    /// Starts the jobs of one queue in order, until it is empty.
    async fn run_queue(self: &Arc<Self>, throttled: &Arc<ThrottledProvider>, kind: QueueKind) {
        while throttled.queue(kind).keep_working() {
            throttled.rate_limit.take().await;
            let permits = self.permit(throttled, kind).await;

            // The provider may have requested a pause while this waited for the permit.
            if throttled.rate_limit.is_paused() {
                tracing::debug!(provider = %throttled.name, "not starting a call during a pause");
                continue;
            }

            // The job stays queued until now, so that a shutdown can still withdraw it.
            if let Some(job) = throttled.queue(kind).pop() {
                Arc::clone(self).start(Arc::clone(throttled), job, permits);
            }
        }
    }

    /// Waits for the permit that a job of this queue needs.
    async fn permit(&self, throttled: &ThrottledProvider, kind: QueueKind) -> Held {
        match kind {
            QueueKind::Create | QueueKind::Other => {
                (Some(self.permits.acquire(throttled.index).await), None)
            }
            // The semaphore is never closed.
            QueueKind::Inspect => {
                (None, Arc::clone(&throttled.inspections).acquire_owned().await.ok())
            }
        }
    }

    /// Spawns a task for `job`. Each kind has its own future, because a shared one would be as
    /// large as the largest.
    fn start(self: Arc<Self>, throttled: Arc<ThrottledProvider>, job: Job, permits: Held) {
        match job {
            Job::Effect(intent) => task::spawn(async move {
                let _held = permits;
                let (result, look) = perform(&self, &throttled, &intent).await;
                self.finish(&Identity::of(&intent), result, look);
            }),
            Job::List => task::spawn(async move {
                let _held = permits;
                inspect::list(&self, &throttled).await;
            }),
            Job::Inspect { slot, attempt, lease } => task::spawn(async move {
                let _held = permits;
                inspect::attempt(&self, &throttled, slot, attempt, lease).await;
            }),
            Job::LastLines { slot, attempt, session, lease } => task::spawn(async move {
                let _held = permits;
                inspect::last_lines(&self, &throttled, slot, attempt, session, lease).await;
            }),
        };
    }

    /// Empties all queues. Only effects must be reported, so the other jobs are dropped.
    fn reject_queued(self: &Arc<Self>) {
        let jobs = self.providers.values().flat_map(|throttled| {
            QueueKind::ALL.into_iter().flat_map(|kind| throttled.queue(kind).drain())
        });
        for job in jobs {
            if let Job::Effect(intent) = job {
                self.withdraw(&intent);
            }
        }
    }

    /// Fails an effect that has not started, because of the shutdown.
    pub(super) fn withdraw(self: &Arc<Self>, intent: &Intent) {
        let message = "not started because the driver is shutting down";
        self.reject(Identity::of(intent), definite(FailureClass::Withdrawn, message));
    }

    /// Fails a step without performing it. The report is sent from a new task, because the caller
    /// may hold a lock that the sink needs.
    fn reject(self: &Arc<Self>, identity: Identity, failure: EffectFailure) {
        tracing::debug!(step = %identity.step, class = ?failure.class, "not performing a step");

        let shared = Arc::clone(self);
        task::spawn(async move { shared.finish(&identity, Err(failure), None) });
    }

    fn count_in_flight(&self, provider: &ProviderName) {
        self.in_flight.fetch_add(1, Ordering::SeqCst);
        if let Some(throttled) = self.providers.get(provider) {
            throttled.in_flight.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// Stores and reports the result of a step that counts as in flight.
    fn finish(&self, identity: &Identity, result: EffectResult, look: Option<Inspection>) {
        let Identity { step, attempt, kind: command, .. } = *identity;
        let slot = identity.slot.clone();
        let report = EffectReport { step, slot, attempt, command, result, look };
        self.ledger().settle(identity, &report);

        // Free the permit before reporting: the report wakes the next pass, which must see it as
        // free.
        if let Some(throttled) = self.providers.get(&identity.provider) {
            throttled.in_flight.fetch_sub(1, Ordering::SeqCst);
        }
        (self.report)(Report::Effect(report));

        // The total falls only after the report, so that a shutdown which sees zero has them all.
        if self.in_flight.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.settled.notify_waiters();
        }
    }
}
