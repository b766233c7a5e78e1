//! Ends an HTTP/2 stream whose client has stopped reading it.
//!
//! Over HTTP/1 the kernel notices that. Over HTTP/2 the client keeps the connection alive and only
//! withholds the stream's window, for which hyper would wait for ever. Each stream has a task, and
//! dropping that resets the stream and frees the node.

use std::{cell::Cell, future::poll_fn, task::Poll, time::Duration};

use executor_util::task;
use hyper::rt::Executor;
use tokio::time::sleep;

/// The side that a stream's task waits for, as of its latest poll.
#[derive(Clone, Copy)]
pub(super) enum Awaited {
    Node,
    /// hyper has got a part of the response, and asks for the next once the client has taken it.
    Client,
}

tokio::task_local! {
    /// `None` if the poll in progress has not got as far as the response.
    static AWAITED: Cell<Option<Awaited>>;
}

/// Call it from the task of a stream whenever its response is polled.
pub(super) fn note(awaited: Awaited) {
    AWAITED.try_with(|cell| cell.set(Some(awaited))).unwrap_or_default();
}

#[derive(Clone)]
pub(super) struct WatchedStreams {
    pub(super) pause_max: Duration,
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for WatchedStreams {
    fn execute(&self, stream: F) {
        let pause_max = self.pause_max;
        // An `async` block would have room for the stream twice, and each move would copy both.
        let mut stream = Box::pin(stream);
        let mut pause = None;
        let watched = poll_fn(move |cx| {
            if stream.as_mut().poll(cx).is_ready() {
                return Poll::Ready(());
            }
            match AWAITED.with(Cell::take) {
                Some(Awaited::Node) => pause = None,
                Some(Awaited::Client) => pause = Some(Box::pin(sleep(pause_max))),
                None => {}
            }
            pause.as_mut().map_or(Poll::Pending, |pause| pause.as_mut().poll(cx))
        });
        task::spawn(AWAITED.scope(Cell::new(None), watched));
    }
}
