//! Answers one request: by itself, or with the response of a node.

use std::{
    borrow::Cow,
    convert::Infallible,
    sync::{Arc, atomic::Ordering},
};

use hyper::{
    Method, Request, Response, StatusCode, Version,
    body::Incoming,
    header::{CONNECTION, CONTENT_TYPE, HeaderValue, LOCATION, RETRY_AFTER},
    http::uri::Authority,
    upgrade::OnUpgrade,
};
use hyper_util::rt::TokioIo;

use super::{
    access::Visit,
    bodies::Download,
    connection::Client,
    headers::{self, Origin},
    upstream::{self, Failure, Lent},
};

const CHALLENGES: &str = "/.well-known/acme-challenge/";

fn own(status: StatusCode, text: &str) -> Response<Download> {
    let mut response = Response::new(Download::own(text.to_owned()));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

pub(super) async fn handle(
    client: Arc<Client>,
    request: Request<Incoming>,
) -> Result<Response<Download>, Infallible> {
    client.was_used.store(true, Ordering::Relaxed);
    let (version, is_ambiguous) = (request.version(), client.is_ambiguous.load(Ordering::Relaxed));
    let authority = headers::authority(&request)
        .filter(|_| !is_ambiguous && request.method() != Method::CONNECT);
    let mut response = match &authority {
        Some(authority) => route(&client, request, authority).await,
        None => own(StatusCode::BAD_REQUEST, "The request has no clear host or length.\n"),
    };
    let closes = authority.is_none() || client.port.shared.is_retired();
    if closes && version < Version::HTTP_2 && response.status() != StatusCode::SWITCHING_PROTOCOLS {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

async fn route(
    client: &Arc<Client>,
    mut request: Request<Incoming>,
    authority: &Authority,
) -> Response<Download> {
    let (routes, is_tls, path) = (client.port.routes(), client.port.is_tls(), request.uri().path());
    if let Some(answer) =
        path.strip_prefix(CHALLENGES).and_then(|token| routes.challenges.get(token))
    {
        return own(StatusCode::OK, answer);
    }
    let mut host = Cow::from(authority.host().trim_end_matches('.').trim_matches(['[', ']']));
    if host.bytes().any(|byte| byte.is_ascii_uppercase()) {
        host.to_mut().make_ascii_lowercase();
    }
    let Some(target) = routes.find(&host, path).filter(|it| it.tls_port.is_some() || !is_tls)
    else {
        return own(StatusCode::NOT_FOUND, "No service has this domain and path.\n");
    };
    let (service, tls_port) = (Arc::clone(&target.service), target.tls_port);
    let may_leave = routes.may_leave(&host, path, target);
    drop(routes);
    let mut visit = Visit::new(client, &service, &request, authority);
    if may_leave {
        let text = "The path has a dot segment that may lead out of its service.\n";
        return visit.of(own(StatusCode::BAD_REQUEST, text));
    }
    if let Some(port) = tls_port.filter(|_| !is_tls) {
        return visit.of(redirect(&host, port, &request));
    }
    let protocol = headers::upgrade(&request);
    let switch = protocol.is_some().then(|| hyper::upgrade::on(&mut request));
    headers::for_node(
        request.headers_mut(),
        &Origin { address: &client.address, is_tls, authority },
        protocol,
    );
    let (mut response, lent) = match upstream::send(&service, request, authority).await {
        Ok(answered) => answered,
        Err(failure) => return visit.of(failed(failure)),
    };
    visit.node = Some(Arc::clone(&lent.hold.node));
    *response.version_mut() = Version::HTTP_11;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        headers::for_client(response.headers_mut());
        return visit.of(response.map(|body| Download::of_node(body, lent)));
    }
    let Some(switch) = switch else { return visit.of(failed(Failure::Broken)) };
    let open = client.port.shared.connection();
    let joined = join(switch, hyper::upgrade::on(&mut response), lent);
    tokio::spawn(async move { drop((joined.await, open)) });
    visit.of(response.map(|_| Download::own(String::new())))
}

/// Copies between a client and a node that have switched protocols. A drain waits for it.
async fn join(client: OnUpgrade, node: OnUpgrade, _lent: Lent) -> Option<(u64, u64)> {
    let (mut client, mut node) = (TokioIo::new(client.await.ok()?), TokioIo::new(node.await.ok()?));
    tokio::io::copy_bidirectional(&mut client, &mut node).await.ok()
}

/// The status keeps the method and the body.
fn redirect<B>(host: &str, port: u16, request: &Request<B>) -> Response<Download> {
    let port = if port == 443 { String::new() } else { format!(":{port}") };
    let rest = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let url = format!("https://{host}{port}{}", if rest.starts_with('/') { rest } else { "/" });
    let mut response = own(StatusCode::PERMANENT_REDIRECT, "This site uses HTTPS.\n");
    response.headers_mut().extend(HeaderValue::try_from(url).ok().map(|url| (LOCATION, url)));
    response
}

fn failed(failure: Failure) -> Response<Download> {
    match failure {
        Failure::NoNode => {
            let mut response =
                own(StatusCode::SERVICE_UNAVAILABLE, "The service has no ready node.\n");
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("5"));
            response
        }
        Failure::Broken => own(StatusCode::BAD_GATEWAY, "The service gave no valid response.\n"),
        Failure::Upload => {
            own(StatusCode::BAD_REQUEST, "The body of the request did not arrive.\n")
        }
    }
}
