//! The dispatcher's guarantees, tested on paused time.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, atomic::Ordering},
    time::Duration,
};

use executor_dispatch::Report;
use executor_plugin::{Provider, Rate};
use executor_testing::{FENCE, attempt, lease, name, slot};
use reconciler_core::{
    durable::Durable,
    effect::{
        Certainty, CommandKind, EffectFailure, EffectOutcome, EffectReport, FailureClass,
        Inspection,
    },
    id::{Fence, OperationId, StepId},
    observed::{ProviderMetadata, SessionStage},
    redact::Redacted,
    time::Millis,
};
use tokio::{sync::mpsc, time::Instant};

use crate::fake::{Behaviour, Fake, Fixture, create, destroy, durable, start};

fn failure(report: &EffectReport) -> (Certainty, FailureClass) {
    let failure = report.result.as_ref().expect_err("it failed");
    (failure.certainty, failure.class)
}

fn failing(certainty: Certainty, class: FailureClass) -> Behaviour {
    Behaviour::Fail(EffectFailure { certainty, class, message: Redacted::new("scripted failure") })
}

#[tokio::test(start_paused = true)]
async fn expired_deadline_is_ambiguous_and_the_late_result_is_dropped() {
    let fake = Fake::new(Behaviour::Take(Duration::from_mins(1)), None);
    let mut fx = Fixture::over(&fake, 4);
    let started = Instant::now();
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let report = fx.effect().await;
    assert_eq!(started.elapsed().as_secs(), 10);
    assert_eq!(failure(&report), (Certainty::Ambiguous, FailureClass::TimedOut));
    assert_eq!(report.look, Some(Inspection::Absent));
    assert!(fx.is_silent().await);
    assert_eq!(fake.finished.load(Ordering::SeqCst), 1, "the call ran to completion");
}

#[tokio::test(start_paused = true)]
async fn result_just_before_the_deadline_counts() {
    let fake = Fake::new(Behaviour::Take(Duration::from_millis(9_998)), None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    assert!(fx.effect().await.result.is_ok());
}

#[tokio::test(start_paused = true)]
async fn maximum_timeout_does_not_overflow() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    let mut intent = durable(1, &slot(0), create(&slot(0))).redeem();
    intent.timeout = Millis::new(u64::MAX);
    fx.dispatcher.dispatch(Durable::seal(intent, OperationId::new(1), StepId::new(1), FENCE));
    assert!(fx.effect().await.result.is_ok());
}

#[tokio::test(start_paused = true)]
async fn provider_panic_fails_only_its_effect() {
    let fake = Fake::new(Behaviour::Panic, None);
    let mut fx = Fixture::over(&fake, 1);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let report = fx.effect().await;
    assert_eq!(failure(&report), (Certainty::Definite, FailureClass::Crashed));
    assert!(report.result.unwrap_err().message.as_str().contains("scripted panic"));
    fake.behave(Behaviour::Succeed);
    fx.dispatcher.dispatch(durable(2, &slot(1), create(&slot(1))));
    assert!(fx.effect().await.result.is_ok());
}

/// A repeat replays the result, and the step ID cannot be reused for another command.
#[tokio::test(start_paused = true)]
async fn step_dispatched_twice_has_one_effect() {
    let fake = Fake::new(Behaviour::Take(Duration::from_secs(1)), None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let first = fx.effect().await;
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    assert_eq!(fx.effect().await, first);
    fx.dispatcher.dispatch(durable(1, &slot(0), destroy()));
    let reused = fx.effect().await;
    assert_eq!(reused.command, CommandKind::DestroyLease);
    assert_eq!(failure(&reused), (Certainty::Definite, FailureClass::Invalid));
    assert!(fx.is_silent().await);
    assert_eq!(fake.count(), 1);
}

#[tokio::test(start_paused = true)]
async fn parallelism_limits_effects_in_flight() {
    let fake = Fake::new(Behaviour::Take(Duration::from_secs(1)), None);
    let mut fx = Fixture::over(&fake, 3);
    for n in 0..20 {
        fx.dispatcher.dispatch(durable(u64::from(n) + 1, &slot(n), create(&slot(n))));
    }
    assert_eq!(fx.dispatcher.in_flight(), 20);
    for _ in 0..20 {
        assert!(fx.effect().await.result.is_ok());
    }
    assert_eq!(fake.max_in_flight.load(Ordering::SeqCst), 3);
    assert_eq!(fx.dispatcher.in_flight(), 0);
    let order = fake.order.lock().unwrap();
    assert!(order.is_sorted(), "first come, first served");
}

#[tokio::test(start_paused = true)]
async fn hanging_provider_does_not_delay_another() {
    let stuck = Fake::new(Behaviour::Take(Duration::from_hours(2)), None);
    let healthy = Fake::new(Behaviour::Succeed, None);
    let providers: BTreeMap<_, Arc<dyn Provider>> =
        BTreeMap::from([(name("stuck"), stuck as Arc<dyn Provider>), (name("fake"), healthy as _)]);
    let mut fx = Fixture::over_all(providers, 4);
    for n in 0..10 {
        let mut intent = durable(u64::from(n) + 1, &slot(n), create(&slot(n))).redeem();
        intent.provider = name("stuck");
        let step = intent.step;
        fx.dispatcher.dispatch(Durable::seal(intent, OperationId::new(1), step, FENCE));
    }
    fx.dispatcher.dispatch(durable(11, &slot(11), create(&slot(11))));
    let started = Instant::now();
    let report = fx.effect().await;
    assert_eq!(report.step, StepId::new(11));
    assert!(started.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn changed_fence_refuses_the_effect() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    fx.fence.store(FENCE.get() + 1, Ordering::SeqCst);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let report = fx.effect().await;
    assert_eq!(failure(&report), (Certainty::Definite, FailureClass::Fenced));
    assert_eq!(fake.count(), 0);
}

/// Otherwise the next effect would have to wait for an unrelated wake-up.
#[tokio::test(start_paused = true)]
async fn permit_is_free_when_the_report_arrives() {
    let (own, (free, mut permits)) =
        (Arc::new(OnceLock::<Fixture>::new()), mpsc::unbounded_channel());
    let fx = Arc::clone(&own);
    let on_report =
        move || free.send(fx.wait().dispatcher.available_permits().left(&name("fake"))).unwrap();
    let fake: Arc<dyn Provider> = Fake::new(Behaviour::Succeed, None);
    let fx = own.get_or_init(|| {
        Fixture::with_callback(BTreeMap::from([(name("fake"), fake)]), 1, on_report)
    });
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    assert_eq!(permits.recv().await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn intent_sealed_for_another_step_is_refused() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    let intent = durable(1, &slot(0), create(&slot(0))).redeem();
    let foreign = Durable::seal(intent, OperationId::new(1), StepId::new(2), Fence::new(9));
    fx.dispatcher.dispatch(foreign);
    let report = fx.effect().await;
    assert_eq!(failure(&report), (Certainty::Definite, FailureClass::Invalid));
    assert_eq!(fake.count(), 0);
}

#[tokio::test(start_paused = true)]
async fn unknown_provider_is_a_definite_failure() {
    let mut fx = Fixture::over_all(BTreeMap::new(), 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let report = fx.effect().await;
    assert_eq!(failure(&report), (Certainty::Definite, FailureClass::Invalid));
}

#[tokio::test(start_paused = true)]
async fn rate_limit_allows_a_burst_and_then_the_steady_rate() {
    let fake = Fake::new(Behaviour::Succeed, Some(Rate { per_second: 5, burst: 10 }));
    let mut fx = Fixture::over(&fake, 32);
    let started = Instant::now();
    for n in 0..30 {
        fx.dispatcher.dispatch(durable(u64::from(n) + 1, &slot(n), create(&slot(n))));
    }
    let mut times = Vec::new();
    for _ in 0..30 {
        fx.effect().await;
        times.push(started.elapsed());
    }
    let at_once = times.iter().filter(|time| **time < Duration::from_millis(100)).count();
    assert_eq!(at_once, 10);
    let last = times.last().unwrap().as_millis();
    // Each create is followed by an inspection, and both count.
    assert!((9_800..9_900).contains(&last), "49 more calls at 5 per second took {last} ms");
}

#[tokio::test(start_paused = true)]
async fn destroy_does_not_queue_behind_creates() {
    let fake = Fake::new(Behaviour::Succeed, Some(Rate { per_second: 5, burst: 1 }));
    let mut fx = Fixture::over(&fake, 32);
    for n in 0..200 {
        fx.dispatcher.dispatch(durable(u64::from(n) + 1, &slot(n), create(&slot(n))));
    }
    let started = Instant::now();
    fx.dispatcher.dispatch(durable(500, &slot(500), destroy()));
    while fx.effect().await.command != CommandKind::DestroyLease {}
    assert!(started.elapsed() <= Duration::from_secs(1), "took {:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn rate_limited_response_pauses_the_provider() {
    let limited = FailureClass::RateLimited { retry_after: Millis::from_secs(30) };
    let fake = Fake::new(failing(Certainty::Definite, limited), None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    assert_eq!(failure(&fx.effect().await), (Certainty::Definite, limited));
    fake.behave(Behaviour::Succeed);
    let started = Instant::now();
    fx.dispatcher.dispatch(durable(2, &slot(1), create(&slot(1))));
    assert!(fx.effect().await.result.is_ok());
    assert_eq!(started.elapsed().as_secs(), 30);
}

#[tokio::test(start_paused = true)]
async fn dispatch_after_shutdown_reports_a_failure() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    assert_eq!(fx.dispatcher.shutdown(Duration::from_secs(1)).await, 0);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    let report = fx.effect().await;
    assert_eq!(failure(&report), (Certainty::Definite, FailureClass::Withdrawn));
    assert_eq!(fake.count(), 0);
}

#[tokio::test(start_paused = true)]
async fn shutdown_finishes_running_effects_and_withdraws_queued_ones() {
    let fake = Fake::new(Behaviour::Take(Duration::from_secs(2)), None);
    let mut fx = Fixture::over(&fake, 1);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    fx.dispatcher.dispatch(durable(2, &slot(1), create(&slot(1))));
    while fake.count() == 0 {
        tokio::task::yield_now().await;
    }
    assert_eq!(fx.dispatcher.shutdown(Duration::from_secs(5)).await, 0);
    let waiting = fx.effect().await;
    assert_eq!(failure(&waiting), (Certainty::Definite, FailureClass::Withdrawn));
    assert!(fx.effect().await.result.is_ok());
    assert_eq!(fake.count(), 1);
}

#[tokio::test(start_paused = true)]
async fn shutdown_times_out_and_counts_unfinished_effects() {
    let fake = Fake::new(Behaviour::Take(Duration::from_secs(9)), None);
    let fx = Fixture::over(&fake, 1);
    fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
    while fake.count() == 0 {
        tokio::task::yield_now().await;
    }
    assert_eq!(fx.dispatcher.shutdown(Duration::from_secs(1)).await, 1);
}

#[tokio::test(start_paused = true)]
async fn destroying_an_absent_lease_succeeds_and_is_verified() {
    let fake = Fake::new(failing(Certainty::Definite, FailureClass::NotFound), None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), destroy()));
    let report = fx.effect().await;
    assert_eq!(report.result, Ok(EffectOutcome::Released));
    assert_eq!(report.look, Some(Inspection::Absent));
}

#[tokio::test(start_paused = true)]
async fn only_ambiguous_failures_are_inspected() {
    for (certainty, look) in
        [(Certainty::Ambiguous, Some(Inspection::Absent)), (Certainty::Definite, None)]
    {
        let fake = Fake::new(failing(certainty, FailureClass::Unavailable), None);
        let mut fx = Fixture::over(&fake, 4);
        fx.dispatcher.dispatch(durable(1, &slot(0), create(&slot(0))));
        assert_eq!(fx.effect().await.look, look);
    }
}

#[tokio::test(start_paused = true)]
async fn session_reports_carry_their_session() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.dispatch(durable(1, &slot(0), start(&slot(0))));
    let Report::Session { session, observation, .. } = fx.next().await else {
        panic!("a session's report comes first");
    };
    assert_eq!((session.get(), observation.stage), (1, SessionStage::SwactorStarting));
    let started = EffectOutcome::Started { workload: ProviderMetadata::default() };
    assert_eq!(fx.effect().await.result, Ok(started));
}

#[tokio::test(start_paused = true)]
async fn listings_of_one_provider_coalesce() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    for _ in 0..5 {
        fx.dispatcher.observe_listing(&name("fake"));
    }
    let Report::Listed { visibility, .. } = fx.next().await else {
        panic!("expected a listing");
    };
    assert_eq!(visibility, Duration::from_secs(5));
    assert!(fx.is_silent().await);
    assert_eq!(fake.listings.load(Ordering::SeqCst), 1);
    fx.dispatcher.observe_listing(&name("fake"));
    assert!(matches!(fx.next().await, Report::Listed { .. }));
}

#[tokio::test(start_paused = true)]
async fn workload_has_one_watch_at_a_time() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    let watch = |fx: &Fixture| {
        let (slot, attempt) = (slot(0), attempt(&slot(0)));
        fx.dispatcher.watch(&slot, attempt, &name("fake"), &lease(), &ProviderMetadata::default());
    };
    watch(&fx);
    watch(&fx);
    assert!(matches!(fx.next().await, Report::Exited { .. }));
    assert!(fx.is_silent().await);
    watch(&fx);
    assert!(matches!(fx.next().await, Report::Exited { .. }));
}

#[tokio::test(start_paused = true)]
async fn inspection_is_reported() {
    let fake = Fake::new(Behaviour::Succeed, None);
    let mut fx = Fixture::over(&fake, 4);
    fx.dispatcher.inspect(slot(0), attempt(&slot(0)), &name("fake"), None);
    let Report::Looked { look, .. } = fx.next().await else { panic!("expected an inspection") };
    assert_eq!(look, Inspection::Absent);
}
