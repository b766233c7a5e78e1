//! The event loop's end of the delivery tasks.

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use driver_operations::notifications::Notification;
use executor_util::{documents::Documents, mutex::locked};
use reconciler_core::desired::Notify;
use tokio::{
    sync::{broadcast, watch},
    task::JoinSet,
    time::Instant,
};

use crate::{
    channel::Channel,
    heartbeat,
    outbox::BATCH_MAX,
    sender::Sender,
    unjournaled,
    worker::{Control, Problems, Worker},
};

/// How long a stopping driver waits for its last deliveries.
const CLOSE_TIME: Duration = Duration::from_secs(5);
/// The most deliveries that wait in memory.
const UNJOURNALED_MAX: usize = 32;

/// Controls the deliveries of one driver. Only [`Self::close`] waits.
pub(crate) struct Notifier {
    control: watch::Sender<Control>,
    problems: Problems,
    alive: watch::Sender<Option<Instant>>,
    unjournaled: broadcast::Sender<Vec<Notification>>,
}

impl Default for Notifier {
    fn default() -> Self {
        Self {
            control: watch::Sender::default(),
            problems: Problems::default(),
            alive: watch::Sender::default(),
            unjournaled: broadcast::Sender::new(UNJOURNALED_MAX),
        }
    }
}

impl Notifier {
    /// Starts the tasks for the journal in `state_dir`. They call `changed` when
    /// [`Self::problems`] does, and end when the result is dropped.
    pub(crate) fn start(
        &self,
        sender: &Sender,
        state_dir: &Path,
        changed: &Arc<dyn Fn() + Send + Sync>,
    ) -> JoinSet<Channel> {
        let task = |channel: Channel| {
            let worker = Worker {
                channel,
                queue: Documents::of(state_dir).folder(channel.folder()),
                sender: sender.clone(),
                problems: Arc::clone(&self.problems),
                changed: Arc::clone(changed),
                dropped: 0,
            };
            let control = self.control.subscribe();
            let alive = self.alive.subscribe();
            let direct = unjournaled::run(
                channel,
                sender.clone(),
                self.unjournaled.subscribe(),
                control.clone(),
            );
            async move {
                if channel == Channel::Heartbeat {
                    heartbeat::run(worker, control, alive).await;
                } else {
                    tokio::select! {
                        () = worker.run(control) => {}
                        () = direct => {}
                    }
                }
                channel
            }
        };
        Channel::ALL.into_iter().map(task).collect()
    }

    /// Sets the live `[notify]`. Deliveries begin once the driver has been driving.
    pub(crate) fn follow(&self, settings: Option<&Notify>, is_driving: bool) {
        self.control.send_if_modified(|control| {
            // A driver ceases to drive only when it stops, and then makes its last deliveries.
            let is_driving = is_driving || control.is_driving;
            let differs = (control.settings.as_ref(), control.is_driving) != (settings, is_driving);
            if differs {
                (control.settings, control.is_driving) = (settings.cloned(), is_driving);
            }
            differs
        });
    }

    /// Keeps the heartbeat going for some seconds.
    pub(crate) fn note_alive(&self) {
        self.alive.send_replace(Some(Instant::now()));
    }

    /// Delivers `events` without the journal. They are lost if the driver ends first.
    pub(crate) fn send_unjournaled(&self, events: &[Notification]) {
        for batch in events.chunks(BATCH_MAX) {
            // There is no task in the simulator.
            drop(self.unjournaled.send(batch.to_vec()));
        }
    }

    /// Reports that the journal may have new notifications.
    pub(crate) fn wake(&self) {
        self.control.send_modify(|_| {});
    }

    /// The reason for each channel whose last delivery failed.
    pub(crate) fn problems(&self) -> BTreeMap<Channel, String> {
        locked(&self.problems).clone()
    }

    /// Gives `tasks` a short time to empty their queues. The rest stays for the next driver.
    pub(crate) async fn close(&self, mut tasks: JoinSet<Channel>) {
        self.control.send_modify(|control| control.is_closing = true);
        let mut open = Channel::ALL.to_vec();
        let finished = async {
            while let Some(ended) = tasks.join_next().await {
                open.retain(|channel| ended.as_ref().ok() != Some(channel));
            }
        };
        if tokio::time::timeout(CLOSE_TIME, finished).await.is_err() {
            let late = "it did not finish before the driver stopped";
            locked(&self.problems).extend(open.into_iter().map(|it| (it, late.to_owned())));
        }
    }
}
