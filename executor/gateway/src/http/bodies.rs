//! The bodies of requests and responses, which are passed on as they arrive.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::time::{Sleep, sleep};

use super::{access::Visit, upstream::Lent};

/// How long a client may send nothing in the middle of a body.
const PAUSE_MAX: Duration = Duration::from_mins(1);

type Next<E> = Poll<Option<Result<Frame<Bytes>, E>>>;

/// The body of a request.
#[derive(Default)]
pub(super) struct Upload {
    body: Option<Incoming>,
    /// True for a stream of gRPC, which may be silent for any time.
    may_pause: bool,
    pause: Option<Pin<Box<Sleep>>>,
}

/// The body of a response.
pub(crate) struct Download {
    own: Bytes,
    of_node: Option<(Incoming, Lent)>,
    /// Goes to the access log when the body is dropped.
    pub(super) visit: Option<Visit>,
}

impl Upload {
    pub(super) const fn new(body: Incoming, may_pause: bool) -> Self {
        Self { body: Some(body), may_pause, pause: None }
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Next<io::Error> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) {
            self.pause = None;
            return Poll::Ready(frame.map(|frame| frame.map_err(io::Error::other)));
        }
        if self.may_pause {
            return Poll::Pending;
        }
        ready!(self.pause.get_or_insert_with(|| Box::pin(sleep(PAUSE_MAX))).as_mut().poll(cx));
        Poll::Ready(Some(Err(io::ErrorKind::TimedOut.into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_else(|| SizeHint::with_exact(0), Body::size_hint)
    }
}

impl Download {
    pub(super) fn own(text: String) -> Self {
        Self { own: text.into(), of_node: None, visit: None }
    }

    pub(super) fn of_node(body: Incoming, lent: Lent) -> Self {
        let mut download = Self { own: Bytes::new(), of_node: Some((body, lent)), visit: None };
        download.release_if(Body::is_end_stream);
        download
    }

    fn release_if(&mut self, is_whole: impl FnOnce(&Incoming) -> bool) {
        if let Some((_, lent)) = self.of_node.take_if(|(body, _)| is_whole(body)) {
            lent.give_back();
        }
    }
}

impl Body for Download {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Next<hyper::Error> {
        let frame = match &mut self.of_node {
            Some((body, _)) => ready!(Pin::new(body).poll_frame(cx)).transpose()?,
            None => {
                Some(std::mem::take(&mut self.own)).filter(|it| !it.is_empty()).map(Frame::data)
            }
        };
        self.release_if(|body| frame.is_none() || body.is_end_stream());
        if let Some((visit, data)) =
            self.visit.as_mut().zip(frame.as_ref().and_then(Frame::data_ref))
        {
            visit.bytes += data.len() as u64;
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.of_node.is_none() && self.own.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        match &self.of_node {
            Some((body, _)) => body.size_hint(),
            None => SizeHint::with_exact(self.own.len() as u64),
        }
    }
}
