//! Delivers the notifications that cannot wait in the journal, because its disk is full.

use driver_operations::notifications::Notification;
use tokio::{
    sync::{
        broadcast::{self, error::RecvError},
        watch,
    },
    time::{Instant, sleep_until},
};

use crate::{Channel, Sender, pace::Pace, worker::Control};

/// Repeats each delivery until it succeeds or the driver stops.
pub(crate) async fn run(
    channel: Channel,
    sender: Sender,
    mut queue: broadcast::Receiver<Vec<Notification>>,
    control: watch::Receiver<Control>,
) {
    let mut pace = Pace::new(Instant::now());
    let receiver =
        || control.borrow().settings.as_ref().and_then(|settings| channel.receiver(settings));
    loop {
        let events = match queue.recv().await {
            Ok(events) => events,
            Err(RecvError::Lagged(count)) => {
                tracing::warn!("dropped {count} deliveries for {}", channel.key());
                continue;
            }
            Err(RecvError::Closed) => return std::future::pending().await,
        };
        while let Some(receiver) = receiver() {
            sleep_until(pace.not_before()).await;
            let result = sender.send(&receiver, &events, 0).await;
            pace.note(result.is_ok(), Instant::now());
            let Err(why) = result else { break };
            tracing::warn!("cannot deliver to {}: {why}", channel.key());
        }
    }
}
