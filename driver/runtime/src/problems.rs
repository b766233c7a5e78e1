//! Has the controller report the run's problems, and keeps the heartbeat going.

use std::{collections::BTreeSet, time::Duration};

use reconciler_core::problem::Watch;
use tokio::time::Instant;

use crate::context::Context;

/// The least time between two surveys, unless something asks for one.
const PERIOD: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Problems {
    watch: Watch,
    surveyed_at: Option<Instant>,
}

impl Problems {
    /// Returns true if a problem has begun or ended.
    pub(crate) fn poll(&mut self, cx: &mut Context, is_paused: bool) -> bool {
        let is_asked =
            std::mem::take(&mut cx.work.has_new_condition) || cx.controller.shape().origin().down;
        if !is_asked && self.surveyed_at.is_some_and(|at| at.elapsed() < PERIOD) {
            return false;
        }
        self.surveyed_at = Some(Instant::now());
        if !is_paused && !is_isolated(cx) {
            cx.notifications.notifier.note_alive();
        }
        let Some(commit) = cx.controller.report_problems(&mut self.watch, cx.now()) else {
            return false;
        };
        if is_paused {
            cx.notifications.send_unjournaled(&mut cx.controller);
        }
        cx.submit(commit);
        true
    }

    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.watch.is_waiting().then(|| Instant::now() + PERIOD)
    }
}

/// True if the driver has lost several hosts, and reaches at most one, which is probably its own.
/// That is the view from a lost server that returns. Its heartbeat would hide the death of its successor.
fn is_isolated(cx: &Context) -> bool {
    let pools = cx.controller.shape().placement().pools.values();
    let hosts: BTreeSet<_> = pools.flat_map(|pool| pool.sites.keys()).collect();
    if hosts.len() < 2 {
        return false;
    }
    let outages = cx.controller.cluster().outages();
    let lost: BTreeSet<_> = outages.keys().map(|(_, host)| *host).collect();
    let reached = hosts.iter().filter(|host| !lost.contains(host.as_str())).count();
    reached <= 1 && hosts.len() - reached >= 2
}
