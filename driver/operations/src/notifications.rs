//! Collects the events that `[notify]` reports, while their commit is built.

use driver_protocol::{Edit, RecoveryVerb};
use reconciler_core::{
    desired::{GroupKind, NotifyEvent},
    fold::{About, Event, EventKind},
    hold::HoldCode,
    id::{GroupId, ResourceName},
    observed::{ClusterState, StageName},
    problem::{Problem, ProblemKind},
    redact::Redacted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// One event, as it waits in the journal and as a receiver gets it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// Unique within the run, and the same in every delivery.
    pub id: String,
    pub event: NotifyEvent,
    pub at: Timestamp,
    /// A slot, a group, a provider or a backup, or else `run`.
    pub subject: String,
    pub group: Option<GroupId>,
    pub hold: Option<HoldCode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<ProblemKind>,
    /// The release and the reason in names, numbers and fixed words, for the line that people read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The reason, redacted. It may contain a node's output, as no other field does.
    pub message: String,
}

/// The notifications of the commit that is being built. They get their ids when they are stored.
#[derive(Default)]
pub struct Notifications(Vec<Notification>);

impl Notifications {
    pub fn take(&mut self) -> Vec<Notification> {
        std::mem::take(&mut self.0)
    }

    /// Adds an event about `group`, or else about the whole run.
    pub fn add(
        &mut self,
        event: NotifyEvent,
        group: Option<&GroupId>,
        message: &str,
        at: Timestamp,
    ) {
        let subject = group.map_or("run", GroupId::as_str).to_owned();
        let (group, message) = (group.cloned(), Redacted::new(message).to_string());
        self.0.push(Notification {
            id: String::new(),
            event,
            at,
            subject,
            group,
            hold: None,
            problem: None,
            detail: None,
            message,
        });
    }

    pub fn add_problem(&mut self, event: NotifyEvent, problem: &Problem, at: Timestamp) {
        self.add(event, problem.group.as_ref(), problem.message.as_str(), at);
        if let Some(added) = self.0.last_mut() {
            added.subject.clone_from(&problem.subject);
            added.problem = Some(problem.kind);
            if event == NotifyEvent::Problem && problem.kind == ProblemKind::ReleaseFailing {
                added.detail = Some(added.message.clone());
            }
        }
    }

    /// Gives the rollbacks that the driver has just started their `cause`.
    pub fn explain_rollbacks(&mut self, cause: &str) {
        for rollback in self.0.iter_mut().filter(|one| one.event == NotifyEvent::Rollback) {
            rollback.detail = Some(cause.to_owned());
        }
    }

    /// A scheduled backup counts as a job.
    pub fn add_failed_backup(&mut self, volume: &ResourceName, message: &str, at: Timestamp) {
        self.add(NotifyEvent::JobFailed, None, message, at);
        if let Some(added) = self.0.last_mut() {
            added.subject = format!("backup of volume.{volume}");
        }
    }

    pub fn add_failed_order(&mut self, domain: &str, message: &str, at: Timestamp) {
        self.add(NotifyEvent::Certificate, None, message, at);
        if let Some(added) = self.0.last_mut() {
            domain.clone_into(&mut added.subject);
        }
    }

    /// Adds the rollbacks of `edit`, which `who` has confirmed.
    pub fn add_edit(&mut self, edit: &Edit, who: &str, at: Timestamp) {
        if let Edit::Rollback { groups } = edit {
            for group in groups {
                self.add(NotifyEvent::Rollback, Some(group), &format!("started by {who}"), at);
            }
        } else if let Edit::Restore { groups, to } = edit {
            let release = to.map_or("an earlier release".to_owned(), |it| format!("release {it}"));
            let message = format!("to {release}, started by {who}");
            for group in groups.iter().map(Some).chain(groups.is_empty().then_some(None)) {
                self.add(NotifyEvent::Rollback, group, &message, at);
            }
        } else if let Edit::Recover { operation, verb: RecoveryVerb::Rollback } = edit {
            let message = format!("of operation {operation}, started by {who}");
            self.add(NotifyEvent::Rollback, None, &message, at);
        }
    }

    /// Adds the holds and the ends of jobs among `events`. `cluster` is the state after them.
    pub(crate) fn add_events(&mut self, events: &[Event], cluster: &ClusterState, at: Timestamp) {
        // The failure of an attempt is reported just before its change of stage.
        let mut failure = "";
        for Event { about, what } in events {
            let what = if let EventKind::Beside(_, what) = what { what } else { what };
            let (event, hold, message) = if let EventKind::Held(code, text) = what {
                (NotifyEvent::Hold, Some(*code), text.as_str())
            } else if let EventKind::Released(
                code @ (HoldCode::MassUnhealthy | HoldCode::Implausible),
            ) = what
            {
                // These end by themselves, so nobody else would know.
                (NotifyEvent::Resolved, Some(*code), "the hold has ended")
            } else if matches!(what, EventKind::Stage { to: StageName::Failed, .. }) {
                (NotifyEvent::JobFailed, None, std::mem::take(&mut failure))
            } else if matches!(what, EventKind::Completed) {
                (NotifyEvent::JobFinished, None, "exited with status 0")
            } else {
                if let EventKind::Failure { message, .. } = what {
                    failure = message.as_str();
                }
                continue;
            };
            let (subject, group, record) = match about {
                About::Slot(slot) => (slot.to_string(), Some(&slot.group), cluster.record(slot)),
                About::Group(group) => (group.to_string(), Some(group), None),
                About::Provider(provider) => (provider.to_string(), None, None),
            };
            let is_job = record.is_some_and(|it| it.policy.kind == GroupKind::Job);
            // The end of a scheduled run has released its hold already.
            if is_job && event == NotifyEvent::Hold && record.is_some_and(|it| it.hold.is_none()) {
                continue;
            }
            // The person who runs a one-off command sees its failure.
            if is_job || (hold.is_some() && !record.is_some_and(|it| it.spec.is_one_off())) {
                let (id, group, message) = (String::new(), group.cloned(), message.to_owned());
                self.0.push(Notification {
                    id,
                    event,
                    at,
                    subject,
                    group,
                    hold,
                    problem: None,
                    detail: None,
                    message,
                });
            }
        }
    }
}
