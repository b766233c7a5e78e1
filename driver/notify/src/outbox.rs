//! The notifications that wait in the journal.

use std::io;

use driver_operations::notifications::Notification;
use executor_util::documents::Documents;
use reconciler_core::{
    desired::{Notify, NotifyEvent},
    id::Fence,
};

use crate::channel::Channel;

/// The most notifications in a document, and in a delivery.
pub(crate) const BATCH_MAX: usize = 100;
/// The most documents that wait for one receiver. Beyond it, the oldest are dropped.
const DOCUMENTS_MAX: usize = 1_000;

/// Numbers the notifications of one driver.
#[derive(Default)]
pub(crate) struct Outbox {
    count: u64,
}

impl Outbox {
    /// Gives each of `all` its id.
    pub(crate) fn number(&mut self, all: &mut [Notification], fence: Fence) {
        for one in all {
            self.count += 1;
            one.id = format!("{}-{}", fence.get(), self.count);
        }
    }

    /// The names and contents of the documents for those of `all` that `settings` asks for. The
    /// names sort by age, whatever the clock does.
    pub(crate) fn documents(
        &mut self,
        mut all: Vec<Notification>,
        settings: &Notify,
        fence: Fence,
    ) -> Vec<(String, Vec<u8>)> {
        all.retain(|one| {
            settings.reports(one.event)
                && (one.hold.is_none() || settings.reports(NotifyEvent::Hold))
        });
        let mut documents = Vec::new();
        for chunk in all.chunks_mut(BATCH_MAX) {
            let name = format!("{:012}-{:012}.json", fence.get(), self.count);
            self.number(chunk, fence);
            // Strings and numbers always serialise.
            let content = serde_json::to_vec(chunk).unwrap_or_default();
            let channels = Channel::ALL.into_iter().filter(|it| it.receiver(settings).is_some());
            documents
                .extend(channels.map(|it| (format!("{}/{name}", it.folder()), content.clone())));
        }
        documents
    }
}

/// The oldest notifications of a queue.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) events: Vec<Notification>,
    /// The documents to remove once the events are delivered.
    pub(crate) names: Vec<String>,
    /// The number of notifications that were just dropped from a full queue.
    pub(crate) dropped: usize,
}

impl Batch {
    pub(crate) fn read(queue: &Documents) -> io::Result<Self> {
        let mut all = queue.list()?;
        all.sort_by(|a, b| a.name.cmp(&b.name));
        let parse = |content: &[u8]| -> Vec<Notification> {
            let skip = |error: &_| tracing::warn!(%error, "skipping an unreadable notification");
            serde_json::from_slice(content).inspect_err(skip).unwrap_or_default()
        };
        let (excess, kept) = all.split_at(all.len().saturating_sub(DOCUMENTS_MAX));
        remove(queue, excess.iter().map(|it| it.name.clone()).collect())?;
        let dropped = excess.iter().map(|it| parse(&it.content).len()).sum();
        let mut batch = Self { dropped, ..Self::default() };
        for document in kept {
            let events = parse(&document.content);
            if !batch.events.is_empty() && batch.events.len() + events.len() > BATCH_MAX {
                break;
            }
            batch.events.extend(events);
            batch.names.push(document.name.clone());
        }
        Ok(batch)
    }
}

pub(crate) fn remove(queue: &Documents, names: Vec<String>) -> io::Result<()> {
    if names.is_empty() { Ok(()) } else { queue.write(names.into_iter().map(|it| (it, None))) }
}

pub(crate) fn clear(queue: &Documents) -> io::Result<()> {
    remove(queue, queue.list()?.into_iter().map(|it| it.name).collect())
}

#[cfg(test)]
mod tests {
    use reconciler_core::{desired::NotifyEvent, time::Timestamp};

    use super::*;

    fn event(event: NotifyEvent) -> Notification {
        let (id, subject, message) = Default::default();
        Notification {
            id,
            event,
            at: Timestamp::ZERO,
            subject,
            group: None,
            hold: None,
            problem: None,
            detail: None,
            message,
        }
    }

    #[test]
    fn chosen_events_are_read_back_in_order_and_in_batches() {
        let dir = tempfile::tempdir().unwrap();
        let (root, mut settings) = (Documents::files(dir.path()), Notify::default());
        (settings.command, settings.on) = (Some(Vec::new()), [NotifyEvent::Hold].into());
        for (fence, count) in [(10, 3), (9, 150)] {
            let mut all = vec![event(NotifyEvent::Hold); count];
            all.push(event(NotifyEvent::JobFinished));
            for (name, content) in Outbox::default().documents(all, &settings, Fence::new(fence)) {
                root.put(&name, &content).unwrap();
            }
        }
        let queue = root.folder(Channel::Command.folder());
        for expected in [(100, "9-1", "9-100"), (53, "9-101", "10-3")] {
            let Batch { events, names, .. } = Batch::read(&queue).unwrap();
            assert_eq!((events.len(), &*events[0].id, &*events[events.len() - 1].id), expected);
            remove(&queue, names).unwrap();
        }
        assert!(Batch::read(&queue).unwrap().events.is_empty());
        assert!(root.folder(Channel::Url.folder()).list().unwrap().is_empty());
    }
}
