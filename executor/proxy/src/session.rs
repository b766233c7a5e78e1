//! Relays one client connection, and gives it another node where that loses nothing.
//!
//! That is so if no byte has been exchanged, between two HTTP/1 requests, and if a node closed the
//! connection on a request that is safe to send again.

use std::{
    future::poll_fn,
    io,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use rustix::net::{Shutdown, shutdown, sockopt::set_socket_linger};
use tokio::{
    io::AsyncWrite as _,
    net::TcpStream,
    time::{Instant, timeout},
};

use super::{
    http::{Exchange, is_safe_request},
    pipe::{Pipe, PipeEnd},
    pool::{Hold, Node, Pool},
    silence::Silence,
    upstream::Upstream,
};

/// How many other nodes are tried after one has accepted the connection and closed it.
const RESENDS_MAX: u8 = 2;
/// A node that closes a silent connection within this time has refused it.
const REFUSAL_WINDOW: Duration = Duration::from_secs(5);
/// How long a keep-alive connection without a node waits for its next request.
const KEEP_ALIVE: Duration = Duration::from_secs(75);
/// How long a connection to a retired node must be silent to count as idle.
const IDLE_AFTER: Duration = Duration::from_millis(500);
/// How often a half-closed connection checks its silence.
const HALF_CLOSED_PERIOD: Duration = Duration::from_secs(1);

/// Why the connection to a node has ended.
enum End {
    /// The client's connection is over too.
    Closed,
    /// The node was retired, and nothing is in progress.
    Moved,
    /// The node closed it without an answer, and another one can be tried.
    Unanswered,
}

struct Session {
    client: TcpStream,
    up: Pipe,
    down: Pipe,
    exchange: Exchange,
    /// The unanswered request, if all of it that was sent came in one chunk.
    request: Vec<u8>,
    resends: u8,
    /// True if the current node has sent anything.
    has_answered: bool,
    client_spoke_last: bool,
    /// True until the node has been told that the client has finished.
    is_finishing: bool,
    /// The number of chunks so far, in both directions.
    chunks: u64,
    /// The number of chunks at the last check, and since when it has been known.
    quiet: (u64, Instant),
}

/// Serves `client` until its connection ends.
pub async fn run(client: TcpStream, pool: &Pool) {
    let mut session = Session {
        client,
        up: Pipe::default(),
        down: Pipe::default(),
        exchange: Exchange::default(),
        request: Vec::new(),
        resends: 0,
        has_answered: false,
        client_spoke_last: false,
        is_finishing: false,
        chunks: 0,
        quiet: (0, Instant::now()),
    };
    while let Some((stream, hold)) = pool.connect(&session.client).await {
        match session.relay(stream, hold, pool).await {
            End::Closed => return,
            End::Unanswered => {
                session.up = Pipe::starting_with(session.request.clone());
                session.down = Pipe::default();
                session.resends += 1;
            }
            // In some protocols the server speaks first.
            End::Moved if session.exchange.is_unused() => {}
            End::Moved => {
                let limit = pool.limits().0.map_or(KEEP_ALIVE, |idle| idle.min(KEEP_ALIVE));
                if !matches!(timeout(limit, session.client.peek(&mut [0])).await, Ok(Ok(1))) {
                    return;
                }
            }
        }
    }
    reset_on_close(&session.client);
}

/// Makes the peer see an error, so that it does not take a broken stream for a complete one.
pub fn reset_on_close(stream: &TcpStream) {
    set_socket_linger(stream, Some(Duration::ZERO)).unwrap_or_default();
}

impl Session {
    async fn relay(&mut self, mut stream: Upstream, mut hold: Hold, pool: &Pool) -> End {
        let (node, since) = (Arc::clone(&hold.node), Instant::now());
        (self.has_answered, self.is_finishing) = (false, false);
        self.quiet = (self.chunks, since);
        while !node.is_retired() {
            let (mut woken, was_open) = (pin!(node.woken.notified()), !self.is_half_closed());
            let relayed = poll_fn(|cx| match self.poll(cx, &mut stream, &node, since) {
                Poll::Ready(end) => Poll::Ready(Some(end)),
                Poll::Pending if node.is_retired() || (was_open && self.is_half_closed()) => {
                    Poll::Ready(None)
                }
                Poll::Pending => woken.as_mut().poll(cx).map(|()| None),
            });
            // Only a half-closed connection has a timer of its own.
            let ended = if was_open {
                relayed.await
            } else {
                timeout(HALF_CLOSED_PERIOD, relayed).await.ok().flatten()
            };
            if let Some(end) = ended.or_else(|| self.give_up(&stream, pool)) {
                return end;
            }
        }

        // The response to a request with `Connection: close` is not followed, but its first byte shows.
        let is_unanswered = self.client_spoke_last && self.exchange.awaits_response();
        let has_request = is_unanswered || self.exchange.has_finite_request();
        loop {
            // Its response may switch to another protocol.
            if !has_request || !self.exchange.is_http() {
                hold.set_stream();
            }

            let before = self.chunks;
            let relayed = poll_fn(|cx| self.poll(cx, &mut stream, &node, since));
            let ended = timeout(IDLE_AFTER, relayed).await.ok();
            if let Some(end) = ended.or_else(|| self.give_up(&stream, pool)) {
                return end;
            }
            // If no other node serves, waiting for an idle connection only prolongs the outage.
            let is_waiting = self.client_spoke_last || self.exchange.awaits_response();
            let is_idle = self.chunks == before && !is_waiting && self.down.is_idle();
            let is_over = self.chunks == before && self.down.end.is_some();
            hold.set_active(!(is_over || (is_idle && pool.is_empty())));
        }
    }

    const fn is_half_closed(&self) -> bool {
        self.up.end.is_some() || self.down.end.is_some()
    }

    /// Ends the connection if the client is gone, or it has been silent for too long.
    fn give_up(&mut self, stream: &Upstream, pool: &Pool) -> Option<End> {
        if self.quiet.0 != self.chunks {
            self.quiet = (self.chunks, Instant::now());
            return None;
        }
        let silence = Silence {
            length: self.quiet.1.elapsed(),
            is_http: self.exchange.is_http(),
            is_half_closed: self.is_half_closed(),
            is_between_requests: self.exchange.is_between_requests(),
        };
        // Nothing reads from a client that has closed its side, so its reset would go unnoticed.
        let is_gone = self.up.end.is_some() && self.client.peer_addr().is_err();
        let (idle_timeout, is_full) = pool.limits();
        if !is_gone && !silence.is_too_long(idle_timeout, is_full) {
            return None;
        }
        if !silence.is_between_requests && self.down.end.is_none() {
            reset_on_close(&self.client);
            stream.reset_on_close();
        }
        Some(End::Closed)
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
        stream: &mut Upstream,
        node: &Node,
        since: Instant,
    ) -> Poll<End> {
        let down = self.down.poll(cx, stream, &mut self.client, |bytes| {
            self.exchange.node_sent(bytes);
            self.request.clear();
            (self.has_answered, self.client_spoke_last, self.resends) = (true, false, 0);
            self.chunks += 1;
        });
        if let Poll::Ready(end) = down {
            if end != PipeEnd::ReceiverLost && self.may_resend(node, since) {
                if !self.has_answered {
                    node.note_refusal(&io::Error::other("it closed the connection at once"));
                }
                return Poll::Ready(End::Unanswered);
            }
            if end != PipeEnd::Finished {
                reset_on_close(&self.client);
                return Poll::Ready(End::Closed);
            }
            if self.up.end.is_none() {
                shutdown(&self.client, Shutdown::Write).unwrap_or_default();
            }
        }
        if node.is_retired() && self.exchange.is_idle() && self.up.is_idle() && self.down.is_idle()
        {
            return Poll::Ready(End::Moved);
        }
        let up = self.up.poll(cx, &mut self.client, stream, |bytes| {
            self.request.clear();
            if self.exchange.is_idle() {
                self.request.extend_from_slice(bytes);
            }
            self.exchange.client_sent(bytes);
            self.client_spoke_last = true;
            self.chunks += 1;
        });
        match up {
            Poll::Ready(PipeEnd::SenderLost) => {
                stream.reset_on_close();
                return Poll::Ready(End::Closed);
            }
            // Closing a TCP connection whose node has finished says the same, with one call less.
            Poll::Ready(PipeEnd::Finished) => {
                self.is_finishing =
                    self.down.end.is_none() || matches!(stream, Upstream::Passed(_));
            }
            // A node that takes no more bytes may still have sent a response.
            Poll::Ready(PipeEnd::ReceiverLost) | Poll::Pending => {}
        }
        if self.is_finishing {
            self.is_finishing = Pin::new(&mut *stream).poll_shutdown(cx).is_pending();
        }
        let is_over = !self.is_finishing && self.up.end.is_some() && self.down.end.is_some();
        if is_over { Poll::Ready(End::Closed) } else { Poll::Pending }
    }

    /// True if the node has closed the connection, and another one can get what it was sent.
    fn may_resend(&self, node: &Node, since: Instant) -> bool {
        let was_reset = self.down.end == Some(PipeEnd::SenderLost)
            || self.up.end == Some(PipeEnd::ReceiverLost);
        if self.resends >= RESENDS_MAX {
            return false;
        }
        if self.exchange.is_unused() {
            let is_refusal = (was_reset || node.has_relay()) && since.elapsed() < REFUSAL_WINDOW;
            return is_refusal && self.up.end.is_none();
        }
        // A relay resets a connection only if it closes it with the client's bytes unread.
        let is_unread = was_reset && node.has_relay() && !self.has_answered;
        // A request that a node has read may be the reason that it crashed, so only one more gets it.
        let is_safe =
            self.resends == 0 && self.exchange.awaits_response() && is_safe_request(&self.request);
        !self.request.is_empty() && (is_unread || is_safe)
    }
}
