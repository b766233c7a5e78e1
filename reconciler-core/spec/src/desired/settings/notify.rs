//! The `[notify]` table: where a driver reports the events that a person should know about.

use alloc::{
    collections::BTreeSet,
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{desired::SecretRef, id::PlanHash, redact::arguments};

/// The receivers of notifications, and the events that they get.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Notify {
    /// A program with its arguments, which reads the notification from its input.
    pub command: Option<Vec<String>>,
    /// The address to which the notification is posted.
    pub url: Option<Webhook>,
    /// The events to report, among [`NotifyEvent::ALL`].
    pub on: BTreeSet<NotifyEvent>,
    /// Whether problems are reported. With `None` they are if `on` has every event, as in the journal
    /// of a release up to 0.1.2. Such a release could not read them in `on`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problems: Option<bool>,
    /// The address that a driver requests every minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<Webhook>,
}

/// The address of a webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Webhook {
    /// The URL itself.
    Url(String),
    /// A secret whose value is the URL.
    Secret(SecretRef),
}

/// A kind of event that can be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotifyEvent {
    /// A slot or a group was put on hold.
    Hold,
    /// A rollback began.
    Rollback,
    /// An attempt of a job failed.
    JobFailed,
    /// A node of a job completed.
    JobFinished,
    /// A `ttl` or `max_total` was reached.
    Expired,
    /// A certificate could not be obtained or renewed.
    Certificate,
    /// A problem has begun.
    Problem,
    /// A problem has ended.
    Resolved,
}

impl NotifyEvent {
    /// Every kind but those of problems.
    pub const ALL: [Self; 6] = [
        Self::Hold,
        Self::Rollback,
        Self::JobFailed,
        Self::JobFinished,
        Self::Expired,
        Self::Certificate,
    ];

    /// The word in the config file and in a notification.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Hold => "hold",
            Self::Rollback => "rollback",
            Self::JobFailed => "job-failed",
            Self::JobFinished => "job-finished",
            Self::Expired => "expired",
            Self::Certificate => "certificate",
            Self::Problem => "problem",
            Self::Resolved => "resolved",
        }
    }
}

impl Webhook {
    /// The path of a URL is often its credential, so a digest stands for all but the host.
    fn shown(&self) -> String {
        match self {
            Self::Secret(reference) => format!("\"{reference}\""),
            Self::Url(url) => {
                let authority = url.split(['/', '?', '#']).nth(2).unwrap_or_default();
                let host = authority.rsplit('@').next().unwrap_or_default();
                format!("{host}, with the digest {}", PlanHash::of(url.as_bytes()).short())
            }
        }
    }
}

impl Notify {
    /// True if the receivers get `event`.
    pub fn reports(&self, event: NotifyEvent) -> bool {
        if matches!(event, NotifyEvent::Problem | NotifyEvent::Resolved) {
            return self.problems.unwrap_or(self.on.len() == NotifyEvent::ALL.len());
        }
        self.on.contains(&event)
    }

    /// The keys whose URL is a secret, with its reference.
    pub fn secrets(&self) -> impl Iterator<Item = (&'static str, &SecretRef)> {
        let webhooks = [("notify.url", &self.url), ("notify.heartbeat", &self.heartbeat)];
        webhooks.into_iter().filter_map(|(key, webhook)| match webhook {
            Some(Webhook::Secret(reference)) => Some((key, reference)),
            Some(Webhook::Url(_)) | None => None,
        })
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = (String, String)> {
        let Self { command, url, on, problems, heartbeat } = self;
        let mut events: Vec<_> = on.iter().map(|event| event.as_str().to_string()).collect();
        events.extend(
            problems.map(|is_on| if is_on { "problem" } else { "not problem" }.to_string()),
        );
        let list = |words: Vec<String>| format!("{words:?}");
        let command = command.as_ref().map(|it| arguments(it.iter().map(String::as_str)).collect());
        let keys = [
            ("notify.command", command.map(list)),
            ("notify.url", url.as_ref().map(Webhook::shown)),
            ("notify.on", Some(list(events))),
            ("notify.heartbeat", heartbeat.as_ref().map(Webhook::shown)),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((key.to_string(), value?)))
    }
}
