//! Asks the providers for readings and derives CPU rates from them.
//!
//! There is no background task. The caller that finds the readings too old takes new ones, while
//! the others wait for its result.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use driver_controller::snapshot::published::Snapshot;
use driver_protocol::UsageView;
use executor_plugin::{AccessError, NodeRef, Provider, UsageSample};
use futures_util::future::join_all;
use reconciler_core::{id::ProviderName, time::Timestamp};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};

use super::report::{Reading, Round, Workload, workload};

/// Readings are shared for this long. A client that asks every second gets new ones each time.
const SHARED_FOR: Duration = Duration::from_millis(800);
/// The longest interval over which a rate still describes the present.
pub const RECENT: Duration = Duration::from_secs(5);
/// The time between two readings when there is no earlier one to compare with.
const FIRST_INTERVAL: Duration = Duration::from_millis(500);
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(4);

/// Finds a provider by its name.
pub(crate) type Lookup<'a> =
    &'a (dyn Fn(&ProviderName) -> Result<Arc<dyn Provider>, AccessError> + Sync);

/// Keeps the last readings of a run, from which the next ones get their CPU rates.
#[derive(Debug, Default)]
pub struct UsageSampler(Mutex<Option<(Instant, Round)>>);

impl UsageSampler {
    /// The usage of the nodes in `snapshot`, with CPU rates over at most `longest`.
    #[doc(hidden)]
    pub async fn view(
        &self,
        snapshot: &Snapshot,
        providers: Lookup<'_>,
        longest: Duration,
        now: impl FnOnce() -> Timestamp,
    ) -> UsageView {
        let mut last = self.0.lock().await;
        if let Some((_, round)) = last.as_ref().filter(|(at, _)| at.elapsed() < SHARED_FOR) {
            return round.view(snapshot, now());
        }
        let round = if let Some((_, before)) = last.as_ref().filter(|it| it.0.elapsed() < longest) {
            measure(snapshot, providers, before).await
        } else {
            let first = measure(snapshot, providers, &Round::default()).await;
            if first.readings.values().any(Option::is_some) {
                sleep(FIRST_INTERVAL).await;
                measure(snapshot, providers, &first).await
            } else {
                first
            }
        };
        last.insert((Instant::now(), round)).1.view(snapshot, now())
    }
}

/// Asks all providers at the same time, each once.
async fn measure(snapshot: &Snapshot, providers: Lookup<'_>, before: &Round) -> Round {
    let calls = running(snapshot).into_iter().map(|(name, (workloads, nodes))| async move {
        let call = async { providers(&name)?.usage(&nodes).await };
        let late = |_| Err(AccessError::failed("the provider did not respond in time"));
        let samples = timeout(PROVIDER_TIMEOUT, call).await.unwrap_or_else(late);
        (name, workloads, samples, Instant::now())
    });
    let mut round = Round::default();
    for (name, workloads, samples, at) in join_all(calls).await {
        match samples {
            Ok(samples) => {
                for (workload, sample) in workloads.into_iter().zip(samples) {
                    let earlier = before.readings.get(&workload).and_then(Option::as_ref);
                    round.readings.insert(workload, sample.map(|it| reading(it, at, earlier)));
                }
            }
            Err(error) => drop(round.unavailable.insert(name, error.to_string())),
        }
    }
    round
}

/// The running workloads of each provider.
fn running(snapshot: &Snapshot) -> BTreeMap<ProviderName, (Vec<Workload>, Vec<NodeRef>)> {
    let mut all: BTreeMap<_, (Vec<_>, Vec<_>)> = BTreeMap::new();
    let records = snapshot.cluster.groups().flat_map(|(_, group)| group.records());
    for attempt in records.flat_map(|record| record.attempts()) {
        if let Some(found) = workload(attempt).zip(NodeRef::of(attempt, snapshot.shape.uuid)) {
            all.entry(attempt.spec.provider.clone()).or_default().extend([found]);
        }
    }
    all
}

/// Adds the CPU rate since the `earlier` reading or, without one, since the workload started.
fn reading(sample: UsageSample, at: Instant, earlier: Option<&Reading>) -> Reading {
    let (used, elapsed) = match earlier {
        Some(earlier) => {
            // Uptimes come from the provider's clock, so a slow response does not distort the rate.
            let elapsed = match sample.uptime.zip(earlier.sample.uptime) {
                Some((now, then)) => now.saturating_sub(then),
                None => at.duration_since(earlier.at),
            };
            (sample.cpu_time.saturating_sub(earlier.sample.cpu_time), elapsed)
        }
        None => (sample.cpu_time, sample.uptime.unwrap_or_default()),
    };
    let cpu_percent = (!elapsed.is_zero()).then(|| used.div_duration_f64(elapsed) * 100.0);
    Reading { sample, at, cpu_percent }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_use_the_providers_clock_and_are_never_negative() {
        let (secs, start) = (Duration::from_secs, Instant::now());
        let sample = |cpu| UsageSample::new(secs(cpu), 0);
        let first = reading(sample(1).with_uptime(secs(4)), start, None);
        assert_eq!(first.cpu_percent, Some(25.0));
        let next = |sample| reading(sample, start + secs(8), Some(&first)).cpu_percent;
        assert_eq!(next(sample(5).with_uptime(secs(6))), Some(200.0));
        assert_eq!(next(sample(5)), Some(50.0));
        assert_eq!(next(sample(0)), Some(0.0));
        assert_eq!(reading(sample(1), start, None).cpu_percent, None);
    }
}
