//! A task whose result the event loop collects.

use driver_api::mailbox::message::Message;
use tokio::{sync::oneshot, task::JoinSet};

use crate::context::Context;

/// Dropping it cancels the work.
pub(super) struct Task<T> {
    result: oneshot::Receiver<T>,
    _work: JoinSet<()>,
}

impl<T: Send + 'static> Task<T> {
    pub(super) fn start(cx: &Context, work: impl Future<Output = T> + Send + 'static) -> Self {
        let ((sender, result), mailbox, mut set) =
            (oneshot::channel(), cx.mailbox.clone(), JoinSet::new());
        set.spawn(async move {
            drop(sender.send(work.await));
            drop(mailbox.send(Message::Chores));
        });
        Self { result, _work: set }
    }

    pub(super) fn take(&mut self) -> Option<T> {
        self.result.try_recv().ok()
    }
}
