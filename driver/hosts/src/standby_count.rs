//! Counts the standbys of `driver.standby` that can take over.

use std::{io, time::Duration};

use checkpoint::etcd::{Cluster, Peer};
use driver_config::delivered::Delivered;
use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;
use reconciler_core::{
    leadership::Obstacle,
    observed::conditions::{ConditionFact, StandbyCount},
    problem,
};

const PERIOD: Duration = Duration::from_secs(5);

pub fn can_lead(peer: &Peer) -> bool {
    !peer.obstacles().into_iter().flatten().any(Obstacle::is_total)
}

fn has_secrets(peer: &Peer) -> bool {
    !peer
        .obstacles()
        .into_iter()
        .flatten()
        .any(|obstacle| matches!(obstacle, Obstacle::Secret { .. }))
}

pub(crate) struct CountStandbys;

impl Work<Context> for CountStandbys {
    type Key = &'static str;
    type Item = ();
    type Output = StandbyCount;
    type Error = io::Error;

    const NAME: &'static str = "standby check";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(20));

    /// `up` starts the standbys only after its deploy.
    fn due(cx: &Context) -> Vec<Due<Self::Key, ()>> {
        let is_deploying =
            reconciler_core::release::busy(cx.controller.cluster(), cx.controller.shape())
                .is_some_and(|busy| busy.unreachable_host.is_none());
        if cx.work.etcd.is_none() || !cx.work.is_supervising || is_deploying {
            return Vec::new();
        }
        vec![Due::now("standbys", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        _: Permit,
    ) -> Option<Task<StandbyCount, io::Error>> {
        let cluster: Cluster = cx.work.etcd.clone()?;
        let file = cx.work.options.base_dir.join("cluster.toml");
        let at = cx.now();
        let count = move || {
            let delivered = Delivered::beside(&file).map_err(io::Error::other)?;
            let declared = delivered.map_or(0, |file| file.standbys);
            if declared == 0 {
                return Ok(StandbyCount { declared, ready: 0, at });
            }
            let standbys = cluster.peers().map_err(io::Error::other)?.standbys;
            let ready = standbys.iter().filter(|peer| can_lead(peer) && has_secrets(peer)).count();
            Ok(StandbyCount { declared, ready, at })
        };
        Some(Box::pin(async { spawn_blocking(count).await? }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<StandbyCount, Failure<io::Error>>,
    ) -> Duration {
        if let Ok(count) = result {
            let problems = |cx: &Context| {
                problem::present(cx.controller.cluster(), cx.controller.shape(), count.at)
            };
            let before = problems(cx);
            cx.controller.fold_condition(ConditionFact::Standbys(count));
            cx.work.has_news |= problems(cx) != before;
        }
        PERIOD
    }
}
