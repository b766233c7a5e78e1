//! The task that empties the queue of one channel.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex},
};

use executor_util::{documents::Documents, mutex::locked, task::spawn_blocking};
use reconciler_core::{desired::Notify, redact::Redacted};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

use crate::{
    channel::{Channel, Receiver},
    outbox::{self, Batch},
    pace::Pace,
    sender::Sender,
};

/// The state of the driver. Any change of it, even to the same value, wakes the workers.
#[derive(Clone, Default)]
pub(crate) struct Control {
    pub(crate) settings: Option<Notify>,
    /// False while the driver only observes.
    pub(crate) is_driving: bool,
    /// True once the driver stops. The rate limit no longer applies, and a failure is not retried.
    pub(crate) is_closing: bool,
}

pub(crate) type Problems = Arc<Mutex<BTreeMap<Channel, String>>>;

pub(crate) struct Worker {
    pub(crate) channel: Channel,
    pub(crate) queue: Documents,
    pub(crate) sender: Sender,
    pub(crate) problems: Problems,
    /// Is called when `problems` has changed.
    pub(crate) changed: Arc<dyn Fn() + Send + Sync>,
    /// The notifications that were dropped since the last delivery.
    pub(crate) dropped: usize,
}

impl Worker {
    pub(crate) async fn run(mut self, mut control: watch::Receiver<Control>) {
        let (mut known, mut pace) = (None, Pace::new(Instant::now()));
        loop {
            let Control { settings, is_driving, is_closing } = control.borrow_and_update().clone();
            let receiver = settings.and_then(|settings| self.channel.receiver(&settings));
            if receiver != known {
                (known, pace) = (receiver, Pace::new(Instant::now()));
                if known.is_none() {
                    self.forget().await;
                }
            }
            let mut retry_at = None;
            if let Some(receiver) = known.as_ref().filter(|_| is_driving) {
                if is_closing || Instant::now() >= pace.not_before() {
                    match self.deliver(receiver).await {
                        None => {}
                        Some(false) if is_closing => return,
                        Some(has_succeeded) => {
                            pace.note(has_succeeded, Instant::now());
                            continue;
                        }
                    }
                } else {
                    retry_at = Some(pace.not_before());
                }
            }
            if is_closing {
                return;
            }
            tokio::select! {
                changed = control.changed() => if changed.is_err() { return },
                () = sleep_until(retry_at.unwrap_or_else(Instant::now)), if retry_at.is_some() => {}
            }
        }
    }

    /// Sends one batch, and returns whether that succeeded. `None` if the queue is empty.
    async fn deliver(&mut self, receiver: &Receiver) -> Option<bool> {
        let result = self.try_to_deliver(receiver).await;
        self.report(result.as_ref().err().map(|why| Redacted::new(why).to_string()));
        result.map_or(Some(false), |has_sent| has_sent.then_some(true))
    }

    async fn try_to_deliver(&mut self, receiver: &Receiver) -> Result<bool, String> {
        let Batch { events, names, dropped } = self.in_journal(Batch::read).await?;
        if dropped > 0 {
            tracing::warn!("dropped the {dropped} oldest notifications for {}", self.channel.key());
            self.dropped += dropped;
        }
        if !events.is_empty() {
            self.sender.send(receiver, &events, self.dropped).await?;
            self.dropped = 0;
        }
        self.in_journal(move |queue| outbox::remove(queue, names)).await?;
        Ok(!events.is_empty())
    }

    /// Drops the queue of a receiver that is no longer declared, so that a later one starts empty.
    async fn forget(&self) {
        if let Err(why) = self.in_journal(outbox::clear).await {
            tracing::warn!("cannot drop the notifications for {}: {why}", self.channel.key());
        }
        self.report(None);
    }

    async fn in_journal<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Documents) -> io::Result<T> + Send + 'static,
    ) -> Result<T, String> {
        let queue = self.queue.clone();
        let done = spawn_blocking(move || work(&queue)).await;
        let done = done.unwrap_or_else(|crash| Err(crash.into()));
        done.map_err(|error| format!("the journal failed: {error}"))
    }

    pub(crate) fn report(&self, problem: Option<String>) {
        let mut all = locked(&self.problems);
        let before = all.remove(&self.channel);
        let has_changed = before != problem;
        all.extend(problem.map(|problem| (self.channel, problem)));
        drop(all);
        if has_changed {
            (self.changed)();
        }
    }
}
