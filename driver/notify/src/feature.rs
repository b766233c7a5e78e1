//! Connects `[notify]` to the event loop, which only adds to commits and never waits for a delivery.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::{
    model::document::DocumentWrite,
    store::{Commit, Committed, ResourceWrite, Ticket},
};
use driver_controller::snapshot::published::Snapshot;
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_mailbox::message::Message;
use driver_operations::notifications::Notification;
use driver_protocol::DriftView;
use reconciler_core::{
    desired::{ClusterShape, NotifyEvent},
    drift::{DriftKind, Repair, Severity},
    problem::is_isolated,
    release::migrations,
};
use tokio::task::JoinSet;

use crate::{Channel, Sender, notifier::Notifier, outbox::Outbox};

#[derive(Default)]
struct Notifications {
    notifier: Notifier,
    outbox: Outbox,
    /// True if the commit that has no ticket yet has notifications.
    is_submitting: bool,
    /// The last commit that has notifications, until it has a result.
    awaited: Option<Ticket>,
    /// The reason for each channel that fails, as far as the event loop has noticed.
    problems: BTreeMap<Channel, String>,
}

/// Makes the event loop journal notifications. [`Deliveries`] sends them.
pub fn register(event_loop: &mut EventLoop) {
    event_loop.cx.features.insert(Notifications::default());
    event_loop.cx.features.register(&Alerts);
}

/// The tasks that deliver notifications. Dropping it cancels them.
pub struct Deliveries(JoinSet<Channel>);

impl Deliveries {
    pub fn start(cx: &Context) -> Self {
        let shape = cx.controller.shape();
        let sender = Sender {
            run: shape.run.clone(),
            uuid: shape.uuid,
            base_dir: cx.work.options.base_dir.clone(),
            secrets: cx.secrets.clone(),
        };

        let mailbox = cx.mailbox.clone();
        let changed: Arc<dyn Fn() + Send + Sync> =
            Arc::new(move || drop(mailbox.send(Message::News)));
        Self(notifier(cx).start(&sender, cx.paths.dir(), &changed))
    }

    /// Waits briefly for the last deliveries, and journals the channels that have failed.
    pub async fn close(self, cx: &mut Context) {
        let notifier = notifier(cx);
        notifier.close(self.0).await;
        record_problems(cx);
    }
}

fn notifier(cx: &Context) -> &Notifier {
    &cx.features.get::<Notifications>().notifier
}

struct Alerts;

impl Feature for Alerts {
    fn take_news(&self, cx: &mut Context) {
        record_problems(cx);
    }

    /// Keeps the heartbeat going.
    fn before_survey(&self, cx: &mut Context) {
        if !is_isolated(cx.controller.cluster(), cx.controller.shape()) {
            notifier(cx).note_alive();
        }
    }

    /// Sends the notifications of the survey without the journal.
    fn report_while_paused(&self, cx: &mut Context) {
        let mut found = cx.controller.recorder.notifications.take();
        let Some(settings) = &cx.controller.shape().run_settings().notify else { return };
        found.retain(|one| settings.reports(one.event));

        let state = cx.features.get_mut::<Notifications>();
        state.outbox.number(&mut found, cx.controller.fence());
        state.notifier.send_unjournaled(&found);
    }

    fn publish(&self, cx: &Context, snapshot: &mut Snapshot) {
        snapshot.notify_warnings = cx.features.get::<Notifications>().warnings();

        let settings = cx.controller.shape().run_settings().notify.as_ref();
        notifier(cx).follow(settings, cx.controller.is_driving());
    }

    /// Journals the notifications in the commit that has their events.
    fn submitting(&self, cx: &mut Context, commit: &Commit) -> Option<ResourceWrite> {
        let mut found = cx.controller.recorder.notifications.take();
        let settings = cx.controller.shape().run_settings().notify.as_ref()?;
        name_migrations(&mut found, cx.controller.shape());

        let state = cx.features.get_mut::<Notifications>();
        let documents = state.outbox.documents(found, settings, cx.controller.fence());
        let write = |(name, content)| DocumentWrite { name, content: Some(content), at: commit.at };
        let writes: Vec<_> = documents.into_iter().map(write).collect();
        state.is_submitting = !writes.is_empty();
        state.is_submitting.then_some(ResourceWrite::Documents(writes))
    }

    fn submitted(&self, cx: &mut Context, ticket: Ticket) {
        let state = cx.features.get_mut::<Notifications>();
        if std::mem::take(&mut state.is_submitting) {
            state.awaited = Some(ticket);
        }
    }

    fn committed(&self, cx: &mut Context, committed: &Committed) {
        let state = cx.features.get_mut::<Notifications>();
        if let Some(awaited) = state.awaited {
            state.awaited = Some(awaited).filter(|awaited| *awaited > committed.ticket);
            state.notifier.wake();
        }
    }
}

impl Notifications {
    fn warnings(&self) -> Vec<DriftView> {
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

/// A migration is often called `release`, and "release-0 finished" alone would read like a deploy.
fn name_migrations(notifications: &mut [Notification], shape: &ClusterShape) {
    for one in notifications {
        if matches!(one.event, NotifyEvent::JobFinished | NotifyEvent::JobFailed)
            && let Some(job) = &one.group
            && migrations(shape, |_| true).contains(job)
            && let Some((release, _)) = shape.origin().releases.last_of(job)
        {
            one.detail = Some(format!("the migration of release {}", release.number));
        }
    }
}

/// Journals an event for each channel that has begun or ceased to fail.
fn record_problems(cx: &mut Context) {
    let new = notifier(cx).problems();
    let old = std::mem::replace(&mut cx.features.get_mut::<Notifications>().problems, new.clone());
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
