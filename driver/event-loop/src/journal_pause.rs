//! The pause of a driver whose journal cannot be written. It ends when the journal recovers.

use std::{path::Path, time::Duration};

use checkpoint::store::{BackendError, BackendErrorKind};
use driver_controller::clock::millis;
use driver_protocol::{DriftView, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_util::error::chain;
use reconciler_core::{
    drift::{DriftKind, Repair, Severity},
    observed::conditions::ConditionFact,
};
use tokio::time::Instant;

use crate::context::Context;

/// The interval between steps during a pause.
pub(crate) const CHECK_PERIOD: Duration = Duration::from_millis(500);

/// A journal that cannot be written.
#[derive(Clone, PartialEq, Eq)]
pub struct Outage {
    cause: String,
    remedy: String,
}

impl Outage {
    fn of(error: &BackendError, dir: &Path) -> Self {
        if error.kind() == BackendErrorKind::Full {
            return Self::full_disk(dir);
        }
        let remedy = format!("check the disk and the permissions of {}", dir.display());
        Self { cause: chain(error), remedy }
    }

    pub fn full_disk(dir: &Path) -> Self {
        let remedy = format!("free space on the disk of {}", dir.display());
        Self { cause: "the disk is full".to_owned(), remedy }
    }

    /// The answer to a change that was not submitted.
    pub(crate) fn refusal(&self) -> Refusal {
        let text = format!("the driver is paused until it can write its journal ({})", self.cause);
        let hint = Some(format!("{}, then try again", self.remedy));
        Refusal { hint, ..refuse(RefusalKind::Journal, text) }
    }

    /// The answer to a change whose commit is being repeated.
    pub(crate) fn delay(&self) -> Refusal {
        let text = format!(
            "the change is not stored yet ({}); it takes effect once the journal can be written, \
             unless the driver stops first",
            self.cause
        );
        let refusal = refuse(RefusalKind::Busy, text).with_code(RefusalCode::OutcomeUnknown);
        refusal.with_hint(&self.remedy)
    }

    /// The entry for `status`.
    pub fn warning(&self) -> DriftView {
        DriftView {
            subject: "journal".to_owned(),
            kind: DriftKind::Unhealthy,
            severity: Severity::Error,
            repair: Repair::Person,
            expected: "a writable journal".to_owned(),
            found: self.cause.clone(),
            reason: format!(
                "no node is started or stopped until it can be written; {}",
                self.remedy
            ),
            detail: format!("desired=writable;observed={}", self.cause),
            way_out: None,
        }
    }
}

struct Paused {
    outage: Outage,
    since: Instant,
    /// The time up to which deadlines were extended.
    extended: Instant,
}

/// Follows the outages of the journal.
#[derive(Default)]
pub(crate) struct JournalPause(Option<Paused>);

impl JournalPause {
    pub(crate) fn outage(&self) -> Option<&Outage> {
        self.0.as_ref().map(|paused| &paused.outage)
    }

    /// Begins, continues or ends the pause. Returns true if the outage has changed.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        let outage = cx.journal.outage().map(|error| Outage::of(&error, cx.paths.dir()));
        let (has_changed, now) = (outage.as_ref() != self.outage(), Instant::now());
        if has_changed {
            let why =
                outage.as_ref().map(|outage| format!("{}; {}", outage.cause, outage.remedy).into());
            cx.controller.fold_condition(ConditionFact::JournalOutage(why));
        }
        // An update must not fail because the driver could not work on it.
        if let Some(paused) = self.0.as_mut().filter(|it| it.extended + CHECK_PERIOD <= now) {
            let lost = now - std::mem::replace(&mut paused.extended, now);
            cx.controller.skip_time(millis(lost), cx.now());
        }
        self.0 = match (self.0.take(), outage) {
            (Some(paused), Some(outage)) => Some(Paused { outage, ..paused }),
            (None, Some(outage)) => {
                tracing::error!("paused: {}; {}", outage.cause, outage.remedy);
                Some(Paused { outage, since: now, extended: now })
            }
            (Some(Paused { outage, since, .. }), None) => {
                let (seconds, cause) = ((now - since).as_secs(), outage.cause);
                let text =
                    format!("resumed after {seconds} s without a writable journal ({cause})");
                let commit = cx.controller.record_event("store", &text, cx.now());
                cx.submit(commit);
                cx.facts.request_pass();
                None
            }
            (None, None) => None,
        };
        has_changed
    }
}
