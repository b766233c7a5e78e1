//! Sends a request to a node, over an idle connection if there is one.

use std::{
    io,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_plugin::mutex::locked;
use executor_proxy::parts::{Hold, Node};
use hyper::{
    Request, Response, Uri, Version,
    body::{Body as _, Incoming},
    client::conn::{TrySendError, http1, http2},
    header::{CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderValue, TRANSFER_ENCODING},
    http::uri::{Authority, Scheme},
};
use hyper_util::rt::{TokioExecutor, TokioIo};

use super::bodies::Upload;
use crate::share::Service;

/// How long a request waits while no node is ready.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a connection is kept for another request. Servers close theirs from two seconds on, and
/// a request that meets such a close is lost unless it may be repeated.
const IDLE_MAX: Duration = Duration::from_secs(1);
/// How often a request is repeated after a node may have read it. It may be why that node crashed.
const RESENDS_MAX: u8 = 2;
/// How often it is repeated on connections that were closed before it was written.
const UNSENT_MAX: u8 = 8;

/// The open connections to a node that carry no request.
#[derive(Default)]
pub(crate) struct Idle {
    /// The most recent one is last.
    http1: Mutex<Vec<(http1::SendRequest<Upload>, Instant)>>,
    http2: Mutex<Option<http2::SendRequest<Upload>>>,
}

enum Sender {
    Http1(http1::SendRequest<Upload>),
    Http2(http2::SendRequest<Upload>),
}

/// A connection that carries a response. A drain waits until this is dropped.
pub(super) struct Lent {
    pub(super) hold: Hold,
    sender: Sender,
}

#[derive(Clone, Copy)]
pub(super) enum Failure {
    NoNode,
    Broken,
    /// The client did not finish its body.
    Upload,
}

impl Idle {
    pub(crate) fn expire(&self) {
        locked(&self.http1)
            .retain(|(sender, since)| since.elapsed() < IDLE_MAX && !sender.is_closed());
    }

    fn take(&self, is_grpc: bool) -> Option<Sender> {
        if is_grpc {
            return locked(&self.http2)
                .clone()
                .filter(|sender| !sender.is_closed())
                .map(Sender::Http2);
        }
        let mut idle = locked(&self.http1);
        let ready = idle.iter().rposition(|(sender, _)| sender.is_ready())?;
        Some(Sender::Http1(idle.remove(ready).0))
    }
}

impl Lent {
    /// Keeps the connection for another request, after the whole response was read.
    pub(super) fn give_back(self) {
        if let (Sender::Http1(sender), Some(idle)) = (self.sender, self.hold.node.kept::<Idle>())
            && !self.hold.node.is_retired()
            && !sender.is_closed()
        {
            locked(&idle.http1).push((sender, Instant::now()));
        }
    }
}

async fn connection(node: Arc<Node>, is_grpc: bool) -> io::Result<Sender> {
    if !node.is_cut_off()
        && let Some(idle) = node.kept::<Idle>()
        && let Some(sender) = idle.take(is_grpc)
    {
        return Ok(sender);
    }
    Box::pin(connect(&node, is_grpc)).await
}

async fn connect(node: &Node, is_grpc: bool) -> io::Result<Sender> {
    let stream = TokioIo::new(node.connect().await?);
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
        tokio::spawn(until(connection, lost));
        if let Some(idle) = node.kept::<Idle>() {
            *locked(&idle.http2) = Some(sender.clone());
        }
        return Ok(Sender::Http2(sender));
    }
    let mut builder = http1::Builder::new();
    builder
        .writev(false)
        .title_case_headers(true)
        .allow_spaces_after_header_name_in_responses(true);
    let (sender, connection) = builder.handshake(stream).await.map_err(io::Error::other)?;
    tokio::spawn(until(connection.with_upgrades(), lost));
    Ok(Sender::Http1(sender))
}

async fn until(connection: impl Future, lost: impl Future) {
    tokio::select! {
        biased;
        _ = connection => {}
        _ = lost => {}
    }
}

/// Gives a request the form that a node expects: HTTP/2 for gRPC, and HTTP/1.1 for all else.
fn prepare(request: Request<Incoming>, authority: &Authority) -> (Request<Upload>, bool) {
    let (mut head, body) = request.into_parts();
    let kind = head
        .headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.as_bytes().strip_prefix(b"application/grpc"));
    let is_grpc =
        head.version == Version::HTTP_2 && kind.is_some_and(|rest| !rest.starts_with(b"-web"));
    let mut uri = hyper::http::uri::Parts::default();
    uri.path_and_query = head.uri.path_and_query().cloned();
    if is_grpc {
        uri.scheme = Some(Scheme::HTTP);
        uri.authority = Some(authority.clone());
        head.headers.remove(HOST);
    } else {
        head.version = Version::HTTP_11;
        if !body.is_end_stream() && !head.headers.contains_key(CONTENT_LENGTH) {
            head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
    }
    head.uri = Uri::from_parts(uri).unwrap_or_default();
    head.extensions.clear();
    (Request::from_parts(head, Upload::new(body, is_grpc)), is_grpc)
}

/// A copy of a request that changes nothing on the server and has no body.
fn repeatable(request: &Request<Upload>) -> Option<Request<Upload>> {
    if !request.method().is_safe() || !request.body().is_end_stream() {
        return None;
    }
    let mut copy = Request::new(Upload::default());
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.version_mut() = request.version();
    *copy.headers_mut() = request.headers().clone();
    Some(copy)
}

pub(super) async fn send(
    service: &Service,
    request: Request<Incoming>,
    authority: &Authority,
) -> Result<(Response<Incoming>, Lent), Failure> {
    let (mut request, is_grpc) = prepare(request, authority);
    let mut resends = 0;
    let mut unsent = 0;
    loop {
        let Service { pool, tunnel, .. } = service;
        let pool = if !tunnel.is_empty() && (pool.is_empty() || pool.is_cut_off()) {
            tunnel
        } else {
            pool
        };
        let found = pool.try_nodes(WAIT_MAX, |node| connection(node, is_grpc)).await;
        let (mut sender, hold) = found.ok_or(Failure::NoNode)?;
        let copy = if resends < RESENDS_MAX { repeatable(&request) } else { None };
        let sent: Result<_, TrySendError<_>> = match &mut sender {
            Sender::Http1(sender) => sender.try_send_request(request).await,
            Sender::Http2(sender) => sender.try_send_request(request).await,
        };
        let mut error = match sent {
            Ok(response) => return Ok((response, Lent { hold, sender })),
            Err(error) => error,
        };
        if let Some(whole) = error.take_message()
            && unsent < UNSENT_MAX
        {
            request = whole;
            unsent += 1;
            continue;
        }
        let error = error.into_error();
        // hyper also blames its user for a connection that was dropped because its host is lost.
        if error.is_user() && copy.is_none() && !hold.node.is_cut_off() {
            return Err(Failure::Upload);
        }
        // Its other idle connections are most likely broken too.
        if let Some(idle) = hold.node.kept::<Idle>() {
            locked(&idle.http1).clear();
        }
        hold.node.note_refusal(&io::Error::other(error));
        let Some(copy) = copy else { return Err(Failure::Broken) };
        request = copy;
        resends += 1;
    }
}
