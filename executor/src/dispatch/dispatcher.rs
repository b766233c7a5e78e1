//! The dispatcher: admits durable intents, and starts each when its provider's turn, share and permit allow.
//!
//! It upholds: one effect per step (R66), at most `parallelism` effects at once (R98), exactly one report per
//! step and never silence (R65), a fence read anew before each effect (D11). What one effect does stands in
//! `perform`, what one look or listing does in `look`; how they and watches are asked for in `observe`. Nothing here decides what should happen.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use reconciler_core::{
    durable::Durable,
    effect::{EffectFailure, EffectReport, EffectResult, FailureClass, Inspection, Intent},
    id::{ProviderName, Uuid},
    limits,
};
use tokio::sync::{Notify, OwnedSemaphorePermit};

use super::{
    dedup::{Admission, Identity},
    inspect,
    job::{Job, LaneKind},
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
use crate::{plugin::Provider, secret::Secrets};

/// How a dispatcher works.
#[derive(Clone)]
pub struct Settings {
    /// The run.
    pub run: Uuid,
    /// Effects under way at once, at most; held between 1 and the specification's upper bound. Each provider can
    /// run one effect even if there are more providers than this; see [`AvailablePermits`].
    pub parallelism: usize,
    /// The secrets of nodes: there before an effect that needs them, and in no report.
    pub secrets: Secrets,
    /// The providers whose capacity is declared: they give no lease that was not admitted.
    pub metered: BTreeSet<ProviderName>,
    /// The time.
    pub now: Now,
}

/// Carries durable intents to providers; every method must be called from within the driver's runtime.
pub struct Dispatcher {
    pub(super) shared: Arc<Shared>,
}

/// The permit that a job holds while it runs: for an effect or for an inspection.
type Held = (Option<Permit>, Option<OwnedSemaphorePermit>);

impl Dispatcher {
    /// A dispatcher at rest.
    pub fn new(
        settings: Settings,
        providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
        fence: FenceReader,
        report: ReportSink,
    ) -> Self {
        // Cached now, before an upgrade can move the binary.
        drop(crate::program::path());
        let most = usize::try_from(limits::PARALLELISM_MAX).unwrap_or(usize::MAX);
        let parallelism = settings.parallelism.clamp(1, most);
        let permits = Permits::new(parallelism, providers.len());
        let grounds = providers
            .into_iter()
            .enumerate()
            .map(|(at, (name, provider))| {
                (name.clone(), Arc::new(ThrottledProvider::new(name, provider, at)))
            })
            .collect();
        let secrets = settings.secrets.clone();
        let shared = Shared {
            run: settings.run,
            fence,
            report: Arc::new(move |given| report(redact_report(&secrets, given))),
            preflights: built_in(settings.secrets, settings.metered, settings.now),
            grounds,
            watched: Mutex::default(),
            parallelism,
            permits,
            ledger: Mutex::default(),
            in_flight: AtomicUsize::new(0),
            notices: Arc::default(),
            settled: Notify::new(),
            closed: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Takes an intent whose record stands on disk; never blocks. What became of it is reported, once.
    pub fn dispatch(&self, intent: Durable<Intent>) {
        let proven = (intent.operation(), intent.step(), intent.fence());
        let intent = Arc::new(intent.redeem());
        let claimed = (intent.operation, intent.step, intent.fence);
        let identity = Identity::of(&intent);
        let shared = &self.shared;
        let admission = shared.ledger().admit(&identity);
        let refusal = match admission {
            Admission::UnderWay => return,
            Admission::Done(report) => {
                let shared = Arc::clone(shared);
                tokio::spawn(async move { (shared.report)(Report::Effect(*report)) });
                return;
            }
            Admission::Reused => definite(
                FailureClass::Invalid,
                &format!("step {} was dispatched for another request", identity.step),
            ),
            Admission::Forgotten => ambiguous(
                FailureClass::Unavailable,
                &format!("step {} is too old to tell whether it was performed", identity.step),
            ),
            Admission::Fresh if proven != claimed => {
                definite(FailureClass::Invalid, "the intent on disk is for another step")
            }
            Admission::Fresh => return shared.accept(intent),
        };
        shared.count_in(&identity.provider);
        shared.refuse(identity, refusal);
    }

    /// Effects that were dispatched and not yet reported.
    pub fn in_flight(&self) -> usize {
        self.shared.in_flight.load(Ordering::SeqCst)
    }

    /// How many more effects may go out now.
    pub fn room(&self) -> AvailablePermits {
        let grounds = self.shared.grounds.iter();
        let busy = grounds.map(|(name, at)| (name.clone(), at.in_flight.load(Ordering::SeqCst)));
        AvailablePermits::new(self.shared.parallelism, busy.collect())
    }

    /// Stops accepting, reports everything that has not begun as not done, and waits up to `bound` for what has.
    ///
    /// Returns how many effects were still under way at the end; their steps stay pending in the journal.
    /// Workloads are left alone.
    pub async fn shutdown(&self, bound: Duration) -> usize {
        self.shared.closed.store(true, Ordering::SeqCst);
        self.shared.refuse_waiting();
        let idle = async {
            loop {
                let mut settled = std::pin::pin!(self.shared.settled.notified());
                settled.as_mut().enable();
                if self.in_flight() == 0 {
                    return;
                }
                settled.await;
            }
        };
        let closed = async {
            idle.await;
            for ground in self.shared.grounds.values() {
                ground.provider.close().await;
            }
        };
        match tokio::time::timeout(bound, closed).await {
            Ok(()) => 0,
            Err(_elapsed) => self.in_flight(),
        }
    }
}

impl Shared {
    /// Queues `job` in its lane at `ground`.
    pub(super) fn queue(self: &Arc<Self>, ground: &Arc<ThrottledProvider>, job: Job) {
        let kind = job.lane();
        if ground.lane(kind).push(job) {
            let (shared, ground) = (Arc::clone(self), Arc::clone(ground));
            tokio::spawn(async move { shared.pump(&ground, kind).await });
        }
    }

    fn accept(self: &Arc<Self>, intent: Arc<Intent>) {
        self.count_in(&intent.provider);
        let Some(ground) = self.grounds.get(&intent.provider) else {
            let message = format!("there is no provider `{}`", intent.provider);
            let refusal = definite(FailureClass::Invalid, &message);
            return self.refuse(Identity::of(&intent), refusal);
        };
        self.queue(ground, Job::Effect(intent));
        if self.is_closed() {
            // Also right for one that was queued just after the shutdown emptied the lanes.
            self.refuse_waiting();
        }
    }

    /// Starts the jobs of one lane in order until none is left.
    async fn pump(self: &Arc<Self>, ground: &Arc<ThrottledProvider>, kind: LaneKind) {
        while ground.lane(kind).goes_on() {
            ground.rate_limit.take().await;
            let permits = self.permit(ground, kind).await;
            // The wait for a permit may have been long; a pause that began meanwhile holds.
            if ground.rate_limit.is_paused() {
                continue;
            }
            if let Some(job) = ground.lane(kind).pop() {
                Arc::clone(self).start(Arc::clone(ground), job, permits);
            }
        }
    }

    /// Waits for the permit that a job of this lane needs.
    async fn permit(&self, ground: &ThrottledProvider, kind: LaneKind) -> Held {
        match kind {
            LaneKind::Make | LaneKind::Tend => {
                (Some(self.permits.acquire(ground.index).await), None)
            }
            // The semaphore is never closed.
            LaneKind::Look => (None, Arc::clone(&ground.looks).acquire_owned().await.ok()),
        }
    }

    /// Starts a task for `job`, each kind with a future of its own: one for all would be as large as the largest.
    fn start(self: Arc<Self>, ground: Arc<ThrottledProvider>, job: Job, permits: Held) {
        match job {
            Job::Effect(intent) => tokio::spawn(async move {
                let _held = permits;
                let (result, look) = perform(&self, &ground, &intent).await;
                self.answer(&Identity::of(&intent), result, look);
            }),
            Job::List => tokio::spawn(async move {
                let _held = permits;
                inspect::list(&self, &ground).await;
            }),
            Job::Look { slot, attempt, lease } => tokio::spawn(async move {
                let _held = permits;
                inspect::look(&self, &ground, slot, attempt, lease).await;
            }),
            Job::LastLines { slot, attempt, session, lease } => tokio::spawn(async move {
                let _held = permits;
                inspect::last_lines(&self, &ground, (slot, attempt, session), lease).await;
            }),
        };
    }

    fn refuse_waiting(self: &Arc<Self>) {
        let jobs = self.grounds.values().flat_map(|ground| {
            LaneKind::ALL.into_iter().flat_map(|kind| ground.lane(kind).drain())
        });
        for job in jobs {
            if let Job::Effect(intent) = job {
                let refusal =
                    definite(FailureClass::Withdrawn, "the controller is stopping; not begun");
                self.refuse(Identity::of(&intent), refusal);
            }
        }
    }

    /// Answers a step without its effect; from a task of its own, as the caller may hold what the report needs.
    fn refuse(self: &Arc<Self>, identity: Identity, refusal: EffectFailure) {
        let shared = Arc::clone(self);
        tokio::spawn(async move { shared.answer(&identity, Err(refusal), None) });
    }

    fn count_in(&self, provider: &ProviderName) {
        self.in_flight.fetch_add(1, Ordering::SeqCst);
        if let Some(ground) = self.grounds.get(provider) {
            ground.in_flight.fetch_add(1, Ordering::SeqCst);
        }
    }

    fn answer(&self, identity: &Identity, result: EffectResult, look: Option<Inspection>) {
        let Identity { step, attempt, kind: command, .. } = *identity;
        let slot = identity.slot.clone();
        let report = EffectReport { step, slot, attempt, command, result, look };
        self.ledger().settle(identity, &report);
        // The place is free before anybody hears of it: nothing else would wake a pass that found it taken.
        if let Some(ground) = self.grounds.get(&identity.provider) {
            ground.in_flight.fetch_sub(1, Ordering::SeqCst);
        }
        (self.report)(Report::Effect(report));
        if self.in_flight.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.settled.notify_waiters();
        }
    }
}
