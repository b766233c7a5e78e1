//! Sends a request to a node, over an idle connection if there is one.
//!
//! A connection carries one request at a time, also for gRPC. On a shared one, a few streams that their
//! clients do not read would use up the window or the node's limit on streams.

use std::{
    io,
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_proxy::parts::{Hold, Node};
use executor_util::{mutex::locked, task};
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body as _, Incoming},
    client::conn::{TrySendError, http1, http2},
    header::UPGRADE,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use reconciler_model::{id::Uuid, observed::answers::Outcome, time::Millis};
use tokio::time::{Instant, timeout, timeout_at};

use super::{
    access::{Visit, millis},
    bodies::{Progress, Upload},
    clients::{Clients, HEADERS_MAX},
    headers::has_type,
    origin::FORWARDED_PROTO,
    refusal::Refusal,
    revisions::Pending,
};
use crate::{node_stream::NodeStream, share::Service};

/// How long a request waits while no node is ready.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a connection is kept for another request. Servers close theirs from two seconds on, and
/// a request that meets such a close is lost unless it may be repeated.
const IDLE_MAX: Duration = Duration::from_secs(1);
/// How often a request is repeated after a node may have read it. It may be why that node crashed.
const RESENDS_MAX: u8 = 2;
/// How often it is repeated on connections that were closed before it was written.
const UNSENT_MAX: u8 = 8;

/// The open connections to a node that carry no request. The most recent one is last.
#[derive(Default)]
pub(crate) struct Idle(Mutex<Vec<(Sender, Instant)>>);

enum Sender {
    Http1(http1::SendRequest<Upload>),
    Http2(http2::SendRequest<Upload>),
}

struct Connection {
    sender: Sender,
    /// True if it has carried a request before, so that the node may just be closing it.
    is_reused: bool,
}

/// A connection that carries a response. A drain waits until this is dropped.
pub(super) struct Lent {
    pub(super) hold: Hold,
    sender: Sender,
}

/// The way in which one request is sent.
pub(super) struct Call<'a> {
    pub(super) service: &'a Service,
    pub(super) clients: &'a Clients,
    pub(super) is_grpc: bool,
    /// The attempt that gets it, if that is in the table and accepts a connection.
    pub(super) preferred: Option<Uuid>,
    /// How long a node may take to begin its response. The time of the upload does not count.
    pub(super) timeout: Option<Duration>,
    pub(super) idle_timeout: Option<Duration>,
    /// Set if the request has a body.
    pub(super) progress: Option<Arc<Progress>>,
}

pub(super) struct Answer {
    pub(super) response: Response<Incoming>,
    pub(super) lent: Lent,
    /// The request, if it may be sent again.
    pub(super) copy: Option<Outgoing>,
    /// True if a node gave it out of turn, because the others lack the file.
    pub(super) is_stand_in: bool,
}

/// The wait for one node's response. If the visitor leaves, it is dropped and counts as abandoned.
struct Wait<'a> {
    visit: &'a Visit,
    upload: Option<&'a Progress>,
    since: Instant,
    is_abandoned: bool,
    _pending: Option<Arc<Pending>>,
}

impl Wait<'_> {
    /// The time of an upload is not the node's.
    fn length(&self) -> Millis {
        millis(self.upload.and_then(Progress::awaits_node_since).unwrap_or(self.since).elapsed())
    }

    fn end(mut self) -> Millis {
        self.is_abandoned = false;
        self.length()
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        if self.is_abandoned {
            self.visit.count(Outcome::Abandoned, self.length());
        }
    }
}

/// A request to a node. Without the box, each `async fn` on its way would hold two copies of it.
pub(super) type Outgoing = Box<Request<Upload>>;

type Sent = Result<Response<Incoming>, TrySendError<Request<Upload>>>;

impl Sender {
    fn is_closed(&self) -> bool {
        match self {
            Self::Http1(sender) => sender.is_closed(),
            Self::Http2(sender) => sender.is_closed(),
        }
    }

    fn is_ready_for(&self, is_grpc: bool) -> bool {
        match self {
            Self::Http1(sender) => !is_grpc && sender.is_ready(),
            Self::Http2(sender) => is_grpc && !sender.is_closed(),
        }
    }

    async fn send(&mut self, request: Outgoing) -> Sent {
        match self {
            Self::Http1(sender) => sender.try_send_request(*request).await,
            Self::Http2(sender) => sender.try_send_request(*request).await,
        }
    }
}

impl Idle {
    pub(crate) fn expire(&self) {
        locked(&self.0).retain(|(sender, since)| since.elapsed() < IDLE_MAX && !sender.is_closed());
    }

    fn take(&self, is_grpc: bool) -> Option<Sender> {
        let mut idle = locked(&self.0);
        let ready = idle.iter().rposition(|(sender, _)| sender.is_ready_for(is_grpc))?;
        Some(idle.remove(ready).0)
    }
}

impl Lent {
    /// Keeps the connection for another request, after the whole response was read.
    pub(super) fn give_back(self) {
        if let Some(idle) = self.hold.node.kept::<Idle>()
            && !self.hold.node.is_retired()
            && !self.sender.is_closed()
        {
            locked(&idle.0).push((self.sender, Instant::now()));
        }
    }
}

async fn connect(node: &Node, is_grpc: bool, idle_timeout: Option<Duration>) -> io::Result<Sender> {
    // The margin lets a request that still awaits its response end with a 504, and without a resend.
    let idle_timeout = idle_timeout.map(|limit| limit + Duration::from_millis(250));
    let stream = TokioIo::new(NodeStream::new(node.connect().await?, idle_timeout));
    let way = node.way.clone();
    // Otherwise a request to a host that has lost power would wait for minutes.
    let lost = async move {
        match way {
            Some(way) => way.until_down().await,
            None => std::future::pending().await,
        }
    };
    if is_grpc {
        let (sender, connection) =
            http2::handshake(TokioExecutor::new(), stream).await.map_err(io::Error::other)?;
        task::spawn(until(connection, lost));
        return Ok(Sender::Http2(sender));
    }
    let mut builder = http1::Builder::new();
    builder
        .writev(false)
        .title_case_headers(true)
        .max_headers(HEADERS_MAX)
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true);
    let (sender, connection) = builder.handshake(stream).await.map_err(io::Error::other)?;
    task::spawn(until(connection.with_upgrades(), lost));
    Ok(Sender::Http1(sender))
}

/// Sends a request of the gateway's own. `None` if the node gives no response.
pub(super) async fn send_once(
    node: &Node,
    request: Outgoing,
) -> Option<hyper::http::response::Parts> {
    let mut sender = connect(node, false, None).await.ok()?;
    let (head, body) = sender.send(request).await.ok()?.into_parts();
    // A server logs an error if its page is not read.
    super::bodies::discard(body);
    Some(head)
}

async fn until(connection: impl Future, lost: impl Future) {
    tokio::select! {
        biased;
        _ = connection => {}
        _ = lost => {}
    }
}

/// A copy of a request that changes nothing on the server and has no body.
pub(super) fn repeatable(request: &Request<Upload>) -> Option<Outgoing> {
    if !request.method().is_safe() || !request.body().is_end_stream() {
        return None;
    }
    let mut copy = Box::new(Request::new(Upload::Empty));
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.version_mut() = request.version();
    *copy.headers_mut() = request.headers().clone();
    Some(copy)
}

impl Call<'_> {
    /// True if `response` may pause for any time, and never end.
    pub(super) fn is_stream<B>(&self, response: &Response<B>) -> bool {
        self.is_grpc || has_type(response.headers(), b"text/event-stream")
    }

    async fn connection(&self, node: Arc<Node>) -> io::Result<Connection> {
        if !node.is_cut_off()
            && let Some(idle) = node.kept::<Idle>()
            && let Some(sender) = idle.take(self.is_grpc)
        {
            return Ok(Connection { sender, is_reused: true });
        }
        let connected = Box::pin(connect(&node, self.is_grpc, self.idle_timeout)).await;
        let sender = connected.inspect_err(|error| self.clients.note_error(error))?;
        Ok(Connection { sender, is_reused: false })
    }

    async fn pick(&self, preferred: Option<Uuid>) -> Option<(Connection, Hold)> {
        let Service { pool, tunnel, .. } = self.service;
        if let Some(hold) = preferred.and_then(|attempt| pool.hold(attempt))
            && let Ok(connection) = self.connection(Arc::clone(&hold.node)).await
        {
            return Some((connection, hold));
        }
        let needs_tunnel = !tunnel.is_empty() && (pool.is_empty() || pool.is_cut_off());
        let [first, other] = if needs_tunnel { [tunnel, pool] } else { [pool, tunnel] };
        let found = first.try_nodes(WAIT_MAX, |node| self.connection(node)).await;
        // The nodes may have moved to or from the hosts meanwhile.
        if found.is_none() && first.is_empty() && !other.is_empty() {
            return Box::pin(other.try_nodes(WAIT_MAX, |node| self.connection(node))).await;
        }
        found
    }

    /// `None` if the node has taken too long.
    async fn exchange(&self, sender: &mut Sender, request: Outgoing) -> Option<Sent> {
        let mut sent = pin!(sender.send(request));
        let Some(limit) = self.timeout else { return Some(sent.await) };
        let mut deadline = Instant::now() + limit;
        while deadline > Instant::now() {
            if let Ok(sent) = timeout_at(deadline, &mut sent).await {
                return Some(sent);
            }
            deadline = self.progress.as_ref()?.awaits_node_since()? + limit;
        }
        None
    }

    /// Like [`Self::exchange`], with the time that the visitor has waited.
    async fn timed_exchange(
        &self,
        sender: &mut Sender,
        request: Outgoing,
        visit: &Visit,
        node: &Node,
    ) -> (Option<Sent>, Millis) {
        let is_watched = visit.is_pinned || visit.sent.is_some();
        let watch = || self.service.revisions.watch(node, visit.keys, visit.is_pinned);
        let wait = Wait {
            visit,
            upload: self.progress.as_deref(),
            since: Instant::now(),
            is_abandoned: true,
            _pending: is_watched.then(watch).flatten(),
        };
        let sent = self.exchange(sender, request).await;
        (sent, wait.end())
    }

    /// Counts a response now, or leaves that to the end of its body.
    fn count_head<B>(
        &self,
        head: &Response<B>,
        outcome: Outcome,
        waited: Millis,
        visit: &mut Visit,
    ) {
        if outcome == Outcome::Failed || (outcome == Outcome::Missing && visit.is_for_page()) {
            visit.count(outcome, waited);
        } else if self.is_stream(head) {
            visit.count(Outcome::Served, waited);
        } else {
            visit.outcome = Some((Outcome::Served, waited));
        }
    }

    /// Sends `request` to the next node, and counts the result.
    pub(super) async fn send(
        &self,
        mut request: Outgoing,
        visit: &mut Visit,
    ) -> Result<Answer, Refusal> {
        let Service { pool, revisions, .. } = self.service;
        let headers = request.headers();
        if request.method() == Method::GET
            && self.progress.is_none()
            && !headers.contains_key(UPGRADE)
        {
            let is_https = headers.get(FORWARDED_PROTO).is_some_and(|scheme| scheme == "https");
            visit.sent = Some((request.uri().clone(), is_https));
        }

        let is_free = self.preferred.is_none() && !visit.is_own;
        let mut drawn = if is_free { revisions.draw(pool, visit.keys) } else { None };
        let mut preferred = self.preferred.or(drawn.map(|(attempt, _)| attempt));
        let mut resends = 0;
        let mut unsent = 0;
        loop {
            let (Connection { mut sender, is_reused }, hold) =
                self.pick(preferred).await.ok_or(Refusal::NoNode)?;
            visit.node = Some(Arc::clone(&hold.node));
            visit.is_pinned = self.preferred == Some(hold.node.route.attempt);
            let copy = repeatable(&request);
            // Only the first try counts for a draw, and only if it has reached that node.
            let ticket = drawn.take().filter(|(attempt, _)| *attempt == hold.node.route.attempt);
            let settle = |outcome| ticket.inspect(|(_, ticket)| revisions.settle(*ticket, outcome));

            let (sent, waited) = self.timed_exchange(&mut sender, request, visit, &hold.node).await;
            let mut error = match sent {
                Some(Ok(response)) => {
                    let outcome = match response.status().as_u16() {
                        500.. => Outcome::Failed,
                        400 | 404 => Outcome::Missing,
                        _ => Outcome::Served,
                    };
                    // A visitor who has seen the head knows the release, and can make the body break off.
                    settle(outcome);
                    self.count_head(&response, outcome, waited, visit);
                    let lent = Lent { hold, sender };
                    return Ok(Answer { response, lent, copy, is_stand_in: false });
                }
                Some(Err(error)) => error,
                None => {
                    visit.count(Outcome::TimedOut, waited);
                    return Err(Refusal::NodeTooSlow);
                }
            };
            if let Some(whole) = error.take_message()
                && unsent < UNSENT_MAX
            {
                request = Box::new(whole);
                unsent += 1;
                continue;
            }
            if let Some(refusal) = self.progress.as_deref().and_then(Progress::failure) {
                return Err(refusal);
            }
            // Its other idle connections are most likely broken too.
            if let Some(idle) = hold.node.kept::<Idle>() {
                locked(&idle.0).clear();
            }
            hold.node.note_refusal(&io::Error::other(error.into_error()));
            // A resend must not hide a release that drops every connection.
            if !is_reused || copy.is_none() {
                if !hold.node.is_cut_off() {
                    settle(Outcome::Failed);
                }
                visit.count(Outcome::Failed, waited);
            }
            if !is_reused {
                preferred = None;
            }
            request = match copy {
                Some(copy) if resends < RESENDS_MAX => copy,
                Some(_) | None => return Err(Refusal::NodeBroken),
            };
            visit.log_try(&hold.node, StatusCode::BAD_GATEWAY);
            resends += 1;
        }
    }

    /// Sends `request` to one node. A failure does not matter, since the caller has another answer.
    pub(super) async fn send_to(&self, hold: Hold, request: Outgoing) -> Option<Answer> {
        let mut sender = connect(&hold.node, self.is_grpc, self.idle_timeout).await.ok()?;
        let limit = self.timeout.map_or(WAIT_MAX, |limit| limit.min(WAIT_MAX));
        let response = timeout(limit, sender.send(request)).await.ok()?.ok()?;
        Some(Answer { response, lent: Lent { hold, sender }, copy: None, is_stand_in: true })
    }
}
