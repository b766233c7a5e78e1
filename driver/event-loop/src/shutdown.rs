//! Follows the shutdown of the machine, and tells when the driver may exit.

use std::time::Duration;

use reconciler_core::{id::ProviderName, observed::NodeRecord, reconcile::Shutdown};
use tokio::time::Instant;

use crate::context::Context;

/// How often every slot is decided again. This replaces the usual timers, because nothing acts on
/// most of them, and one that stayed due would keep the event loop busy.
const TICK: Duration = Duration::from_millis(500);
/// The driver gives up when no step was in flight for this long, as when its journal hangs.
const STALL: Duration = Duration::from_secs(25);

pub(crate) struct MachineShutdown {
    /// The providers whose nodes run on this machine.
    providers: Vec<ProviderName>,
    timers: Option<Timers>,
}

struct Timers {
    tick: Instant,
    stall: Instant,
}

impl MachineShutdown {
    pub(crate) const fn new(providers: Vec<ProviderName>) -> Self {
        Self { providers, timers: None }
    }

    pub(crate) const fn has_begun(&self) -> bool {
        self.timers.is_some()
    }

    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.timers.as_ref().map(|timers| timers.tick)
    }

    pub(crate) fn begin(&mut self, cx: &mut Context) {
        if self.has_begun() {
            return;
        }
        let now = Instant::now();
        self.timers = Some(Timers { tick: now, stall: now + STALL });
        cx.controller.begin_shutdown(Shutdown::new(self.providers.iter().cloned()));
        let text = "systemd is shutting down; the nodes on this machine stop until the next start";
        let commit = cx.controller.record_event("shutdown", text, cx.now());
        cx.submit(commit);
    }

    /// Returns true once the driver should exit.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        let (Some(timers), Some(shutdown)) = (&mut self.timers, cx.controller.shutdown()) else {
            return false;
        };
        let (now, time, run) = (Instant::now(), cx.now(), cx.controller.shape().uuid);
        if now < timers.tick {
            return false;
        }
        let remaining: Vec<_> = shutdown.remaining(cx.controller.cluster(), run, time).collect();
        let is_in_flight =
            |one: &&NodeRecord| one.pending.as_ref().is_some_and(|it| time < it.deadline);
        if remaining.iter().any(is_in_flight) {
            timers.stall = now + STALL;
        } else if now >= timers.stall {
            tracing::error!(n = remaining.len(), "cannot stop every node before the shutdown");
            return true;
        }
        if remaining.is_empty() || !cx.controller.is_driving() {
            return true;
        }
        timers.tick = now + TICK;
        cx.controller.mark_all();
        false
    }
}
