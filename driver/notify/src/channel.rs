//! The keys of `[notify]` that name a receiver.

use reconciler_core::desired::{Notify, Webhook};

/// A key of `[notify]` that names a receiver. Each has its own queue, so a failing one neither
/// delays nor repeats the deliveries of the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    Command,
    Url,
    /// It gets no notifications.
    Heartbeat,
}

/// The value of such a key.
#[derive(Clone, PartialEq, Eq)]
pub enum Receiver {
    Command(Vec<String>),
    Url(Webhook),
}

impl Channel {
    pub const ALL: [Self; 3] = [Self::Command, Self::Url, Self::Heartbeat];

    pub const fn key(self) -> &'static str {
        match self {
            Self::Command => "notify.command",
            Self::Url => "notify.url",
            Self::Heartbeat => "notify.heartbeat",
        }
    }

    /// The folder of its queue among the documents.
    pub const fn folder(self) -> &'static str {
        match self {
            Self::Command => "notify/command",
            Self::Url => "notify/url",
            Self::Heartbeat => "notify/heartbeat",
        }
    }

    pub fn receiver(self, settings: &Notify) -> Option<Receiver> {
        match self {
            Self::Command => settings.command.clone().map(Receiver::Command),
            Self::Url => settings.url.clone().map(Receiver::Url),
            Self::Heartbeat => None,
        }
    }
}
