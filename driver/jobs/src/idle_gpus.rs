//! Reads the use of the GPUs of each job that has an `idle_limit`.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{AccessError, NodeRef, Provider, permit::Permit};
use reconciler_core::{id::SessionId, job, tree::CollectTree as _};

use super::chores::Attempt;
use crate::feature::Jobs;

/// Gives the use in percent, if it is known. The simulator has its own.
pub type GpuReader =
    Arc<dyn Fn(Arc<dyn Provider>, NodeRef) -> Task<Option<u32>, AccessError> + Send + Sync>;

pub(super) fn read(provider: Arc<dyn Provider>, node: NodeRef) -> Task<Option<u32>, AccessError> {
    Box::pin(async move {
        let sample = provider.usage(&[node]).await?.pop().flatten();
        Ok(sample.and_then(|sample| sample.gpu_percent))
    })
}

pub(super) struct IdleGpus;

impl Work<Context> for IdleGpus {
    type Key = Attempt;
    /// The next session.
    type Item = SessionId;
    type Output = Option<u32>;
    type Error = AccessError;

    const NAME: &'static str = "GPU reading";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 32;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(20));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<Attempt, SessionId>> {
        let watched = job::concerned(cx.controller.cluster());
        let watched = watched.filter(|record| job::reading_period(record).is_some());
        watched.map(|record| Due::now(Attempt::of(record), record.next_session)).collect()
    }

    fn start(
        cx: &mut Context,
        attempt: &Attempt,
        _: &SessionId,
        _: Permit,
    ) -> Option<Task<Option<u32>, AccessError>> {
        let target = attempt.target(cx)?;
        Some((cx.features.get::<Jobs>().gpu_reader)(target.provider, target.node))
    }

    fn fold(
        cx: &mut Context,
        attempt: &Attempt,
        session: &SessionId,
        result: Result<Option<u32>, Failure<AccessError>>,
    ) -> Duration {
        let Some(record) =
            attempt.record(cx).filter(|record| record.next_session == *session).cloned()
        else {
            return Duration::ZERO;
        };
        let all: BTreeSet<_> = job::concerned(cx.controller.cluster())
            .map(|record| record.attempt.uuid)
            .collect_tree();
        cx.features.get_mut::<Jobs>().idle_gpus.retain(|attempt| all.contains(&attempt));
        // The runner has logged a failure.
        let percent = result.unwrap_or(None);
        let now = cx.now();
        if let Some(change) = cx.features.get_mut::<Jobs>().idle_gpus.read(&record, percent, now) {
            attempt.fold(cx, change);
        }
        Duration::from_millis(job::reading_period(&record).unwrap_or_default().get())
    }
}
