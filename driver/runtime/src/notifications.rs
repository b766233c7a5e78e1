//! Connects `[notify]` to the event loop, which only adds to commits and never waits for a delivery.

use std::collections::BTreeMap;

use checkpoint::{
    model::document::DocumentWrite,
    store::{ResourceWrite, Ticket},
};
use driver_controller::Controller;
use driver_notify::{Channel, Notifier, Outbox};
use driver_protocol::DriftView;
use reconciler_core::{
    drift::{DriftKind, Repair, Severity},
    time::Timestamp,
};

use crate::context::Context;

#[derive(Default)]
pub(crate) struct Notifications {
    pub(crate) notifier: Notifier,
    outbox: Outbox,
    /// The last commit that has notifications, until it has a result.
    awaited: Option<Ticket>,
    /// The reason for each channel that fails, as far as the event loop has noticed.
    problems: BTreeMap<Channel, String>,
}

impl Notifications {
    /// Takes the notifications of the commit that `controller` has just built.
    pub(crate) fn take_write(
        &mut self,
        controller: &mut Controller,
        at: Timestamp,
    ) -> Option<ResourceWrite> {
        let found = controller.recorder.notifications.take();
        let settings = controller.shape().run_settings().notify.as_ref()?;
        let documents = self.outbox.documents(found, settings, controller.fence());
        let write = |(name, content)| DocumentWrite { name, content: Some(content), at };
        let writes: Vec<_> = documents.into_iter().map(write).collect();
        (!writes.is_empty()).then_some(ResourceWrite::Documents(writes))
    }

    /// Sends the notifications of the commit that `controller` has just built, which cannot be written now.
    pub(crate) fn send_unjournaled(&mut self, controller: &mut Controller) {
        let mut found = controller.recorder.notifications.take();
        let Some(settings) = &controller.shape().run_settings().notify else { return };
        found.retain(|one| settings.reports(one.event));
        self.outbox.number(&mut found, controller.fence());
        self.notifier.send_unjournaled(&found);
    }

    pub(crate) const fn note_submitted(&mut self, ticket: Ticket) {
        self.awaited = Some(ticket);
    }

    pub(crate) fn note_committed(&mut self, ticket: Ticket) {
        if let Some(awaited) = self.awaited {
            self.awaited = Some(awaited).filter(|awaited| *awaited > ticket);
            self.notifier.wake();
        }
    }

    pub(crate) fn warnings(&self) -> Vec<DriftView> {
        let warning = |(channel, problem): (&Channel, &String)| DriftView {
            subject: channel.key().to_owned(),
            kind: DriftKind::Unhealthy,
            severity: Severity::Warning,
            repair: Repair::Person,
            expected: "a delivery".to_owned(),
            found: problem.clone(),
            reason: match channel {
                Channel::Command | Channel::Url => {
                    "notifications wait in the journal, and are retried"
                }
                Channel::Heartbeat => "the monitor gets no heartbeat, and the request is retried",
            }
            .to_owned(),
            detail: format!("desired=delivered;observed={problem}"),
            way_out: None,
        };
        self.problems.iter().map(warning).collect()
    }
}

/// Journals an event for each channel that has begun or ceased to fail.
pub(crate) fn record_problems(cx: &mut Context) {
    let new = cx.notifications.notifier.problems();
    let old = std::mem::replace(&mut cx.notifications.problems, new.clone());
    for channel in Channel::ALL {
        let text = match (old.get(&channel), new.get(&channel)) {
            (None, Some(problem)) => format!("cannot deliver to {} ({problem})", channel.key()),
            (Some(_), None) => format!("{} no longer fails", channel.key()),
            (None, None) | (Some(_), Some(_)) => continue,
        };
        let commit = cx.controller.record_event("notify", &text, cx.now());
        cx.submit(commit);
    }
}
