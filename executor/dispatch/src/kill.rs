//! Cuts short the drain and the grace period of a stop. The stop itself is an ordinary intent.

use std::{collections::BTreeSet, time::Duration};

use executor_plugin::{BoxFuture, Stopped};
use reconciler_model::{effect::EffectFailure, id::GroupId};
use tokio::sync::watch;

use super::dispatcher::Dispatcher;

/// The groups that get no time to stop.
#[derive(Clone, Default)]
pub(crate) struct Kills(watch::Sender<BTreeSet<GroupId>>);

impl Dispatcher {
    /// Until the next call, every stop in `groups` kills at once, even if it has begun.
    #[doc(hidden)]
    pub fn stop_without_grace(&self, groups: BTreeSet<GroupId>) {
        if *self.shared.kills.0.borrow() != groups {
            self.shared.kills.0.send_replace(groups);
        }
    }
}

impl Kills {
    pub(crate) async fn requested(&self, group: &GroupId) {
        drop(self.0.subscribe().wait_for(|groups| groups.contains(group)).await);
    }

    /// Calls `stop` with `grace`, and on request once more without it. Returns the grace period of the
    /// call that has killed the workload, if one did.
    pub(crate) async fn stop<'a>(
        &self,
        group: &GroupId,
        grace: Duration,
        stop: impl Fn(Duration) -> BoxFuture<'a, Result<Stopped, EffectFailure>>,
    ) -> Result<Option<Duration>, EffectFailure> {
        let grace = if self.0.borrow().contains(group) { Duration::ZERO } else { grace };
        let mut graceful = stop(grace);
        tokio::select! {
            biased;
            stopped = &mut graceful => return Ok((stopped? == Stopped::Killed).then_some(grace)),
            () = self.requested(group), if !grace.is_zero() => {}
        }
        // Dropping the first call could leave it half done. It returns once the workload is gone.
        let (first, second) = tokio::join!(graceful, stop(Duration::ZERO));
        first.or(second).map(|_| Some(Duration::ZERO))
    }
}
