//! Multiplexes calls and their streams on one channel. Both sides use this.
//!
//! Streams cannot delay other calls: their items are written only when nothing else is waiting, and
//! a sender may be only `WINDOW` items ahead, so the reader never waits for a consumer.

use std::{
    collections::HashMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufWriter},
    sync::{Semaphore, mpsc, oneshot},
    time::MissedTickBehavior,
};

use super::frame::{self, Header, Refusal};

/// The size of the items in which files are sent.
pub const CHUNK: usize = 64 * 1024;
const WINDOW: usize = 16;
/// Credits are returned this many at a time, because each write wakes up `ssh`, sshd and the sender.
const CREDIT_BATCH: usize = WINDOW / 4;
/// The most unread items of a call. Notes need no credit, so this exceeds the window.
const BACKLOG_MAX: usize = 1_024;
const PING_INTERVAL: Duration = Duration::from_secs(2);

/// One side of a channel.
pub struct Peer {
    urgent: mpsc::UnboundedSender<Vec<u8>>,
    bulk: mpsc::Sender<Vec<u8>>,
    /// The open calls. `None` once the channel has ended.
    routes: Mutex<Option<HashMap<u64, Route>>>,
    next_call: AtomicU64,
    /// The pings sent since the last frame arrived.
    unanswered: AtomicU32,
}

/// The frames that wait to be written.
pub struct Outbox {
    urgent: mpsc::UnboundedReceiver<Vec<u8>>,
    bulk: mpsc::Receiver<Vec<u8>>,
}

struct Route {
    incoming: mpsc::Sender<Incoming>,
    credit: Arc<Semaphore>,
    _open: oneshot::Sender<()>,
}

impl Drop for Route {
    fn drop(&mut self) {
        self.credit.close();
    }
}

/// A message of one call.
pub enum Incoming {
    Item(Value, Vec<u8>),
    End(Result<Value, Refusal>),
}

/// The ends of one call.
pub struct Ends {
    pub sender: Sender,
    pub receiver: Receiver,
    /// Resolves when the call is cancelled or the channel ends.
    pub closed: oneshot::Receiver<()>,
}

/// Sends the messages of one call.
#[derive(Clone)]
pub struct Sender {
    call: u64,
    peer: Arc<Peer>,
    credit: Arc<Semaphore>,
    has_streamed: Arc<AtomicBool>,
}

/// Receives the messages of one call. If the caller drops it before the end, the call is cancelled.
pub struct Receiver {
    call: u64,
    peer: Arc<Peer>,
    incoming: mpsc::Receiver<Incoming>,
    cancels: bool,
    /// The items that were consumed, and for which the sender has no credit yet.
    consumed: usize,
    /// The result of a call that has ended in the middle of a transfer.
    pub(super) early_end: Option<Result<Value, Refusal>>,
}

pub(crate) fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the connection was lost")
}

pub fn parse<T: DeserializeOwned>(value: Value) -> io::Result<T> {
    serde_json::from_value(value).map_err(|_may_quote_a_secret| frame::malformed())
}

impl Peer {
    pub fn new() -> (Arc<Self>, Outbox) {
        let (urgent, bulk) = (mpsc::unbounded_channel(), mpsc::channel(4));
        let peer = Self {
            urgent: urgent.0,
            bulk: bulk.0,
            routes: Mutex::new(Some(HashMap::new())),
            next_call: AtomicU64::new(0),
            unanswered: AtomicU32::new(0),
        };
        (Arc::new(peer), Outbox { urgent: urgent.1, bulk: bulk.1 })
    }

    /// Begins a call. After an error, nothing was sent.
    pub fn call(self: &Arc<Self>, request: &impl Serialize) -> io::Result<Ends> {
        let call = self.next_call.fetch_add(1, Ordering::Relaxed);
        let ends = self.open(call, true)?;
        self.post(&Header::Call(call, serde_json::to_value(request)?))?;
        Ok(ends)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.routes().is_some()
    }

    /// Ends all calls.
    pub fn close(&self) {
        *self.routes() = None;
    }

    /// Moves frames until the channel breaks or is silent for `patience`, and returns the reason.
    /// Without that limit it sends no pings, so the other side must have none either.
    pub async fn run(
        self: &Arc<Self>,
        (from, to): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
        outbox: Outbox,
        patience: Option<Duration>,
        on_call: impl FnMut(Value, Ends),
    ) -> io::Error {
        let ended = tokio::select! {
            ended = self.read(from, on_call) => ended,
            ended = write(outbox, to) => ended,
            ended = self.ping(patience) => ended,
        };
        self.close();
        ended.err().filter(|it| it.kind() != io::ErrorKind::UnexpectedEof).unwrap_or_else(lost)
    }

    async fn read(
        self: &Arc<Self>,
        mut from: impl AsyncRead + Unpin,
        mut on_call: impl FnMut(Value, Ends),
    ) -> io::Result<()> {
        loop {
            let (header, payload) =
                frame::read(&mut from, || self.unanswered.store(0, Ordering::Relaxed)).await?;
            match header {
                Header::Call(call, request) => on_call(request, self.open(call, false)?),
                Header::Item(call, item) => self.deliver(call, Incoming::Item(item, payload))?,
                Header::End(call, result) => self.deliver(call, Incoming::End(result))?,
                Header::Credit(call) => drop(self.route(call, |it| it.credit.add_permits(1))),
                Header::Cancel(call) => self.remove(call),
                Header::Ping => {}
            }
        }
    }

    /// Counts pings instead of time, so that a pause of this process is not taken for silence.
    async fn ping(&self, patience: Option<Duration>) -> io::Result<()> {
        let Some(patience) = patience else { return std::future::pending().await };
        let mut ticks = tokio::time::interval(PING_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            if PING_INTERVAL * self.unanswered.fetch_add(1, Ordering::Relaxed) >= patience {
                let text = format!("no response for {} s", patience.as_secs());
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
            self.post(&Header::Ping)?;
        }
    }

    fn open(self: &Arc<Self>, call: u64, cancels: bool) -> io::Result<Ends> {
        let ((to, incoming), (open, closed)) = (mpsc::channel(BACKLOG_MAX), oneshot::channel());
        let credit = Arc::new(Semaphore::new(WINDOW));
        let route = Route { incoming: to, credit: Arc::clone(&credit), _open: open };
        self.routes().as_mut().ok_or_else(lost)?.insert(call, route);
        Ok(Ends {
            sender: Sender { call, peer: Arc::clone(self), credit, has_streamed: Arc::default() },
            receiver: Receiver {
                call,
                peer: Arc::clone(self),
                incoming,
                cancels,
                consumed: 0,
                early_end: None,
            },
            closed,
        })
    }

    fn deliver(&self, call: u64, message: Incoming) -> io::Result<()> {
        match self.route(call, |route| route.incoming.try_send(message)) {
            Some(Err(mpsc::error::TrySendError::Full(_))) => Err(frame::malformed()),
            Some(_) | None => Ok(()),
        }
    }

    fn route<T>(&self, call: u64, act: impl FnOnce(&Route) -> T) -> Option<T> {
        self.routes().as_ref()?.get(&call).map(act)
    }

    fn remove(&self, call: u64) {
        drop(self.routes().as_mut().and_then(|routes| routes.remove(&call)));
    }

    fn post(&self, header: &Header) -> io::Result<()> {
        self.urgent.send(frame::encode(header, &[])?).map_err(|_closed| lost())
    }

    fn routes(&self) -> MutexGuard<'_, Option<HashMap<u64, Route>>> {
        self.routes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn write(mut outbox: Outbox, to: impl AsyncWrite + Unpin) -> io::Result<()> {
    // Large items pass the buffer without a copy.
    let mut to = BufWriter::with_capacity(CHUNK / 2, to);
    loop {
        let frame = tokio::select! {
            biased;
            frame = outbox.urgent.recv() => frame,
            frame = outbox.bulk.recv() => frame,
        };
        to.write_all(&frame.ok_or_else(lost)?).await?;
        if outbox.urgent.is_empty() && outbox.bulk.is_empty() {
            to.flush().await?;
        }
    }
}

impl Sender {
    /// Sends an item once the receiver has room for it.
    pub async fn item(&self, item: impl Serialize + Send, payload: &[u8]) -> io::Result<()> {
        let frame = frame::encode(&Header::Item(self.call, serde_json::to_value(item)?), payload)?;
        self.credit.acquire().await.map_err(|_closed| lost())?.forget();
        self.has_streamed.store(true, Ordering::Relaxed);
        self.peer.bulk.send(frame).await.map_err(|_closed| lost())
    }

    /// Sends a small item at once. A call may send only a few.
    pub fn note(&self, item: &impl Serialize) -> io::Result<()> {
        self.peer.post(&Header::Item(self.call, serde_json::to_value(item)?))
    }

    /// Sends the result, after all items.
    pub async fn end(&self, result: Result<Value, Refusal>) -> io::Result<()> {
        let encode = |result| frame::encode(&Header::End(self.call, result), &[]);
        let frame = encode(result).or_else(|error| encode(Err(error.into())))?;
        if self.has_streamed.load(Ordering::Relaxed) {
            self.peer.bulk.send(frame).await.map_err(|_closed| lost())
        } else {
            self.peer.urgent.send(frame).map_err(|_closed| lost())
        }
    }
}

impl Receiver {
    /// The result of the call, if the other side has sent it in place of a part of a transfer.
    pub const fn take_early_end(&mut self) -> Option<Result<Value, Refusal>> {
        self.early_end.take()
    }

    /// The next message. Cancel safe.
    pub async fn next(&mut self) -> io::Result<Incoming> {
        let message = self.incoming.recv().await.ok_or_else(lost)?;
        match message {
            Incoming::Item(..) => self.return_credit(),
            Incoming::End(_) => self.cancels = false,
        }
        Ok(message)
    }

    fn return_credit(&mut self) {
        self.consumed += 1;
        if self.consumed == CREDIT_BATCH {
            for _ in 0..std::mem::take(&mut self.consumed) {
                // If this fails, the next call reports it.
                drop(self.peer.post(&Header::Credit(self.call)));
            }
        }
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.peer.remove(self.call);
        if self.cancels {
            // Without a connection there is nothing to cancel.
            drop(self.peer.post(&Header::Cancel(self.call)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_unread_stream_blocks_only_itself_and_a_silent_peer_is_dropped() {
        let (near, far) = tokio::io::duplex(CHUNK);
        let ((client, ours), (server, theirs)) = (Peer::new(), Peer::new());
        let (sent, mut counts) = mpsc::unbounded_channel();
        let answer = move |request: Value, ends: Ends| {
            let sent = sent.clone();
            tokio::spawn(async move {
                let (ends, mut count) = (ends, 0);
                while request == "flood" && ends.sender.item((), &vec![0; CHUNK]).await.is_ok() {
                    count += 1;
                }
                sent.send(count).unwrap();
                ends.sender.end(Ok(request)).await
            });
        };
        let patience = Some(Duration::from_secs(10));
        let peer = Arc::clone(&client);
        let serving = tokio::spawn(async move {
            server.run(tokio::io::split(far), theirs, patience, answer).await
        });
        tokio::spawn(
            async move { peer.run(tokio::io::split(near), ours, patience, |_, _| ()).await },
        );
        let flood = client.call(&"flood").unwrap();
        tokio::time::sleep(Duration::from_mins(1)).await;
        let reply = client.call(&"echo").unwrap().receiver.next().await;
        assert!(matches!(reply, Ok(Incoming::End(Ok(text))) if text == "echo"));
        drop(flood);
        assert_eq!((counts.recv().await, counts.recv().await), (Some(0), Some(WINDOW)));
        serving.abort();

        let ((near, _silent), (peer, outbox)) = (tokio::io::duplex(CHUNK), Peer::new());
        let mut pending = peer.call(&"echo").unwrap();
        let why = peer.run(tokio::io::split(near), outbox, patience, |_, _| ()).await;
        assert_eq!(why.kind(), io::ErrorKind::TimedOut);
        assert!(pending.receiver.next().await.is_err());
    }
}
