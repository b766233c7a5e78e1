//! Passes an admitted request on, with the options of its service.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use executor_util::task;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, Uri, Version,
    body::{Body as _, Incoming},
    header::{
        ACCEPT, CONTENT_LENGTH, COOKIE, EXPECT, HOST, HeaderValue, SET_COOKIE, TRANSFER_ENCODING,
    },
    http::uri::{self, Authority, Scheme},
    upgrade::OnUpgrade,
};
use hyper_util::rt::TokioIo;
use reconciler_model::id::Uuid;

use super::{
    access::Visit,
    assets,
    bodies::{Download, FromClient, FromNode, Progress, Upload},
    connection::Client,
    headers::{self, HTML, has_type},
    origin::{Origin, is_trusted},
    prefix,
    refusal::Refusal,
    routes::Target,
    spool,
    upstream::{Answer, Call, Lent, Outgoing},
};

/// The start of the name of the cookie of `sticky`. The name of the service follows.
pub(super) const STICKY: &str = "levelhead-";
/// A response up to this size fits into the buffers of the sockets, and needs no `buffer`.
const SMALL_MAX: u64 = 64 * 1024;

pub(super) async fn forward(
    client: &Arc<Client>,
    target: &Target,
    origin: Origin,
    authority: &Authority,
    mut request: Box<Request<Incoming>>,
    mut visit: Box<Visit>,
) -> Response<Download> {
    let Target { options, service, .. } = target;
    // The client of an API may follow no redirect, so only a page gets this one.
    let mut with_slash = if options.strip_path {
        prefix::with_slash(&request, &target.path).map(Box::new)
    } else {
        None
    };
    let wants_page =
        request.headers().get(ACCEPT).is_some_and(|kinds| kinds.as_bytes().starts_with(HTML));
    if wants_page && let Some(redirect) = with_slash.take() {
        return visit.of(*redirect);
    }
    let protocol = headers::upgrade(&request);
    let switch = protocol.is_some().then(|| hyper::upgrade::on(&mut *request));
    describe_visitor(request.headers_mut(), client, target, origin, authority, protocol);
    let is_grpc = request.version() == Version::HTTP_2
        && has_type(request.headers(), b"application/grpc")
        && !has_type(request.headers(), b"application/grpc-web");
    // A stream of gRPC may send its headers only with its first message.
    let limits =
        [if is_grpc { None } else { options.response_timeout_ms }, options.idle_timeout_ms];
    let call = Call {
        service,
        clients: &client.port.shared.clients,
        is_grpc,
        preferred: if options.sticky {
            sticky_node(request.headers(), &service.name)
        } else {
            None
        },
        timeout: limits.into_iter().flatten().min().map(Duration::from_millis),
        idle_timeout: options.idle_timeout_ms.map(Duration::from_millis),
        progress: (!request.body().is_end_stream()).then(Arc::default),
    };
    let answer = match prepare(request, target, authority, &call).await {
        Ok(request) => assets::send(&call, request, &mut visit).await,
        Err(refusal) => Err(refusal),
    };
    let Answer { mut response, lent, is_stand_in, .. } = match answer {
        Ok(answer) => answer,
        Err(refusal) => return visit.of(refusal.response(Some(options))),
    };
    if let Some(redirect) = with_slash
        && response.status().is_success()
        && has_type(response.headers(), HTML)
    {
        return visit.of(*redirect);
    }
    if options.strip_path {
        prefix::restore(response.headers_mut(), &target.path, authority);
    }
    let attempt = lent.hold.node.route.attempt;
    if is_stand_in {
        visit.node = Some(Arc::clone(&lent.hold.node));
    }
    *response.version_mut() = Version::HTTP_11;
    // The tunnel is no node of its own.
    let is_direct = || service.pool.nodes().iter().any(|node| node.route.attempt == attempt);
    // A CDN does not cache an asset that sets a cookie.
    if options.sticky && !visit.is_for_asset() && call.preferred != Some(attempt) && is_direct() {
        stick(response.headers_mut(), &service.name, attempt, origin);
    }
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return visit.of(pass_back(response, lent, options.buffer, &call));
    }
    let Some(switch) = switch else { return visit.of(Refusal::NodeBroken.response(Some(options))) };
    client.has_switched.store(true, Ordering::Relaxed);
    // The connection is in use for the rest of its life.
    client.activity.begin_request();
    let open = client.port.shared.connection();
    let joined = join(switch, hyper::upgrade::on(&mut response), lent);
    task::spawn(async move { drop((joined.await, open)) });
    visit.of(response.map(|_| Download::own(String::new())))
}

fn describe_visitor(
    headers: &mut HeaderMap,
    client: &Client,
    target: &Target,
    origin: Origin,
    authority: &Authority,
    protocol: Option<HeaderValue>,
) {
    let address = if origin.ip == client.ip {
        client.address.clone()
    } else {
        origin.ip.to_string().try_into().unwrap_or_else(|_never| client.address.clone())
    };
    let listed = headers::take_listed(headers, &target.trusted_headers);
    let visitor = headers::Visitor { address, is_https: origin.is_https, authority };
    headers::for_node(headers, visitor, protocol);
    if is_trusted(client.ip, &target.trusted) {
        headers.extend(listed);
    }
}

/// Gives a request the form that a node expects: HTTP/2 for gRPC, and HTTP/1.1 for all else.
async fn prepare(
    request: Box<Request<Incoming>>,
    target: &Target,
    authority: &Authority,
    call: &Call<'_>,
) -> Result<Outgoing, Refusal> {
    let (mut head, body) = request.into_parts();
    let mut uri = uri::Parts::default();
    uri.path_and_query = head.uri.path_and_query().cloned();
    if target.options.strip_path {
        uri.path_and_query =
            uri.path_and_query.and_then(|whole| prefix::stripped(&whole, &target.path));
        prefix::announce(&mut head.headers, &target.path);
    }
    if call.is_grpc {
        uri.scheme = Some(Scheme::HTTP);
        uri.authority = Some(authority.clone());
        head.headers.remove(HOST);
    } else {
        head.version = Version::HTTP_11;
    }
    head.uri = Uri::from_parts(uri).unwrap_or_default();
    head.extensions.clear();
    let Some(progress) = &call.progress else {
        // HTTP/2 needs no length for an empty body, but some servers insist on one.
        if matches!(head.method, Method::POST | Method::PUT | Method::PATCH) {
            head.headers.entry(CONTENT_LENGTH).or_insert(0.into());
        }
        return Ok(Box::new(Request::from_parts(head, Upload::Empty)));
    };
    let mut body = FromClient::new(
        body,
        target.options.max_body,
        call.clients.limits.pause,
        Arc::clone(progress),
    );
    if call.is_grpc {
        body.set_grpc();
    }
    let is_stream = call.is_grpc || has_type(&head.headers, b"application/connect+");
    let body = if target.options.buffer && !is_stream {
        head.headers.remove(EXPECT);
        Box::pin(buffered(body, &mut head.headers, call, progress)).await?
    } else {
        Upload::Streamed(Box::new(body))
    };
    if !call.is_grpc && !head.headers.contains_key(CONTENT_LENGTH) {
        head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    Ok(Box::new(Request::from_parts(head, body)))
}

/// Takes the whole body. If it does not fit, the rest is streamed.
async fn buffered(
    mut body: FromClient,
    headers: &mut HeaderMap,
    call: &Call<'_>,
    progress: &Arc<Progress>,
) -> Result<Upload, Refusal> {
    let (mut writer, reader) = spool::new(call.clients);
    match writer.fill(&mut body).await {
        Ok(None) => drop(headers.insert(CONTENT_LENGTH, writer.length().into())),
        Ok(unstored @ Some(_)) => drop(task::spawn(writer.finish(body, unstored))),
        Err(_noted) => return Err(progress.failure().unwrap_or(Refusal::BodyBroken)),
    }
    Ok(Upload::Buffered(reader, Arc::clone(progress)))
}

fn sticky_node(headers: &HeaderMap, service: &str) -> Option<Uuid> {
    let cookies = headers.get(COOKIE)?.as_bytes().split(|byte| *byte == b';');
    cookies.filter_map(|cookie| str::from_utf8(cookie.trim_ascii()).ok()).find_map(|cookie| {
        cookie.strip_prefix(STICKY)?.strip_prefix(service)?.strip_prefix('=')?.parse().ok()
    })
}

fn stick(headers: &mut HeaderMap, service: &str, attempt: Uuid, origin: Origin) {
    // The cookie grants nothing, so the scripts of other sites may send it too.
    let scope = if origin.is_https { "SameSite=None; Secure" } else { "SameSite=Lax" };
    let cookie = format!("{STICKY}{service}={attempt}; Path=/; HttpOnly; {scope}");
    if let Ok(cookie) = cookie.try_into() {
        headers.append(SET_COOKIE, cookie);
    }
}

/// With `buffers`, a large response is read ahead of the client, so that a slow one occupies no node.
fn pass_back(
    mut response: Response<Incoming>,
    mut lent: Lent,
    buffers: bool,
    call: &Call<'_>,
) -> Response<Download> {
    headers::for_client(response.headers_mut());
    if response.status() == StatusCode::NO_CONTENT {
        // Clients of HTTP/2 refuse it.
        response.headers_mut().remove(CONTENT_LENGTH);
    }
    let is_small = response.body().size_hint().upper().is_some_and(|size| size <= SMALL_MAX);
    let is_stream = call.is_stream(&response);
    if is_stream {
        lent.hold.set_stream();
    }
    response.map(|body| {
        let body = FromNode::new(body, lent);
        if !buffers || is_small || is_stream {
            return Download::of_node(body, call.is_grpc);
        }
        let (writer, reader) = spool::new(call.clients);
        task::spawn(writer.finish(body, None));
        Download::buffered(reader)
    })
}

/// Copies between a client and a node that have switched protocols. A drain waits for it.
async fn join(client: OnUpgrade, node: OnUpgrade, mut lent: Lent) -> Option<(u64, u64)> {
    lent.hold.set_stream();
    let mut client = TokioIo::new(client.await.ok()?);
    let mut node = TokioIo::new(node.await.ok()?);
    tokio::io::copy_bidirectional(&mut client, &mut node).await.ok()
}
