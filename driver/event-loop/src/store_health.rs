//! Watches the space in etcd, and notices when commits wait for it.

use std::time::Duration;

use checkpoint::etcd::{Cluster, Space};
use driver_mailbox::message::Message;
use driver_protocol::{DriftView, Refusal, RefusalKind, refusal::refuse};
use executor_util::task::spawn_blocking;
use reconciler_core::drift::{DriftKind, Repair, Severity};
use tokio::time::Instant;

use crate::context::Context;

/// The interval between checks of the space, each of which downloads etcd's metrics.
const CHECK_PERIOD: Duration = Duration::from_mins(1);
/// The same while there is a problem, or a commit is slow.
const URGENT_PERIOD: Duration = Duration::from_secs(2);
/// How long commits may wait before requests are refused.
const STALL: Duration = Duration::from_secs(10);
const REMEDY: &str = "run `etcdctl compact`, `etcdctl defrag` and `etcdctl alarm disarm`, or raise \
                      etcd's --quota-backend-bytes";

/// The state of the etcd cluster, as its leader sees it. Does nothing for any other store.
#[derive(Default)]
pub(crate) struct StoreHealth {
    cluster: Option<Cluster>,
    /// When the last check began.
    checked: Option<Instant>,
    is_checking: bool,
    space: Space,
    is_stalled: bool,
}

impl StoreHealth {
    pub(crate) fn of(cluster: Cluster) -> Self {
        Self { cluster: Some(cluster), ..Self::default() }
    }

    /// Starts a check if one is due. Returns true if the warning has changed.
    pub(crate) fn poll(&mut self, cx: &Context) -> bool {
        let Some(cluster) = &self.cluster else { return false };
        let waited = cx.journal.waited();
        let is_urgent = self.is_low() || waited >= URGENT_PERIOD;
        let period = if is_urgent { URGENT_PERIOD } else { CHECK_PERIOD };
        if !self.is_checking && self.checked.is_none_or(|at| at.elapsed() >= period) {
            (self.checked, self.is_checking) = (Some(Instant::now()), true);
            let (cluster, mailbox) = (cluster.clone(), cx.mailbox.clone());
            let check = move || drop(mailbox.send(Message::Space(cluster.space().ok())));
            drop(spawn_blocking(check));
        }
        std::mem::replace(&mut self.is_stalled, waited >= STALL) != self.is_stalled
    }

    /// Takes the result of a check, and reports a problem that is new.
    pub(crate) fn handle_space(&mut self, cx: &mut Context, space: Option<Space>) {
        self.is_checking = false;
        let before = self.space_problem();
        self.space = space.unwrap_or(self.space);
        if let Some(problem) = self.space_problem().filter(|now| Some(*now) != before) {
            let text = format!("{problem} ({}); {REMEDY}", self.usage());
            tracing::warn!("{text}");
            let commit = cx.controller.record_event("store", &text, cx.now());
            cx.submit(commit);
        }
    }

    pub(crate) const fn is_etcd(&self) -> bool {
        self.cluster.is_some()
    }

    /// The answer to a change while etcd does not store commits.
    pub(crate) fn refusal(&self) -> Option<Refusal> {
        let problem = self.problem().filter(|_| self.is_stalled || self.space.is_full)?;
        // Clients take `Unavailable` for an exiting driver, and would repeat the change.
        let refusal = refuse(RefusalKind::Busy, problem);
        Some(Refusal { hint: Some(self.remedy().to_owned()), ..refusal })
    }

    /// The warning for `status`.
    pub(crate) fn warning(&self) -> Option<DriftView> {
        let (problem, found) = (self.problem()?, self.usage());
        Some(DriftView {
            subject: "etcd".to_owned(),
            kind: DriftKind::Unhealthy,
            severity: Severity::Warning,
            repair: Repair::Person,
            expected: "writes, and under 80% of the quota".to_owned(),
            reason: format!("{problem}; {}", self.remedy()),
            detail: format!("desired=writable;observed={found}"),
            found,
            way_out: None,
        })
    }

    fn is_low(&self) -> bool {
        self.space.quota > 0 && self.space.is_low()
    }

    fn space_problem(&self) -> Option<&'static str> {
        self.is_low().then_some(if self.space.is_full {
            "etcd is out of space, so no action can start"
        } else {
            "etcd is nearly out of space"
        })
    }

    fn problem(&self) -> Option<&'static str> {
        let is_unexplained = self.is_stalled && !self.space.is_full;
        let stall = is_unexplained.then_some("etcd does not accept writes, so no action can start");
        stall.or_else(|| self.space_problem())
    }

    fn remedy(&self) -> &'static str {
        if self.is_low() { REMEDY } else { "see the driver's log and `etcdctl endpoint health`" }
    }

    fn usage(&self) -> String {
        format!("{} of {} MiB used", self.space.used >> 20, self.space.quota >> 20)
    }
}
