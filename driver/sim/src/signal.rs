//! Wakes tasks in a fixed order. The receivers of one `watch` channel wake in a random one.

use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct Signal(Vec<watch::Sender<()>>);

impl Signal {
    pub(crate) fn subscribe(&mut self) -> watch::Receiver<()> {
        self.0.retain(|sender| !sender.is_closed());
        let (sender, receiver) = watch::channel(());
        self.0.push(sender);
        receiver
    }

    /// Wakes the subscribers, oldest first.
    pub(crate) fn raise(&self) {
        for sender in &self.0 {
            sender.send_replace(());
        }
    }
}
