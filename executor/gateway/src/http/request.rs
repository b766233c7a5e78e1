//! Decides whether a request is answered here, refused, or passed on.

use std::{
    borrow::Cow,
    convert::Infallible,
    sync::{Arc, atomic::Ordering},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, Version,
    body::{Body as _, Incoming},
    header::{AUTHORIZATION, CONNECTION, COOKIE, HeaderValue},
    http::uri::Authority,
};

use super::{
    access::Visit,
    bodies::{Download, discard},
    clients::{HEAD_MAX, HEADERS_MAX},
    connection::Client,
    forward::forward,
    headers,
    origin::Origin,
    refusal::{Refusal, moved, own},
    routes::{Routes, Target},
};
use crate::{protocol::Login, tls};

const CHALLENGES: &str = "/.well-known/acme-challenge/";
/// The path that a balancer checks, under any host name or none.
const HEALTH: &str = "/.levelhead/health";

pub(super) async fn handle(
    client: Arc<Client>,
    request: Request<Incoming>,
) -> Result<Response<Download>, Infallible> {
    client.activity.touch();
    let version = request.version();
    let is_head = request.method() == Method::HEAD;
    let authority = headers::authority(&request);
    let fault = fault_of(&client, &request, authority.as_ref());
    let mut response = route(&client, Box::new(request), authority, fault).await;
    if is_head {
        response.body_mut().leave_out_own_text();
    }
    let closes = fault.is_some() || client.port.shared.is_retired();
    if closes && version < Version::HTTP_2 && response.status() != StatusCode::SWITCHING_PROTOCOLS {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// A fault that no service would accept.
fn fault_of<B>(client: &Client, request: &Request<B>, host: Option<&Authority>) -> Option<Refusal> {
    let mut size = request.uri().path_and_query().map_or(0, |rest| rest.as_str().len());
    let mut count = 0;
    for (name, value) in request.headers() {
        size += name.as_str().len() + value.len() + ": \r\n".len();
        // HTTP/2 makes a header of each cookie.
        count += usize::from(name != COOKIE);
    }
    if size > HEAD_MAX || count > HEADERS_MAX {
        return Some(Refusal::HeadTooLarge);
    }
    let is_ambiguous = client.is_ambiguous.load(Ordering::Relaxed);
    (is_ambiguous || host.is_none() || request.method() == Method::CONNECT)
        .then_some(Refusal::Unclear)
}

/// The name in lower case, without a port, a final dot or brackets.
fn host_name(authority: Option<&Authority>) -> Cow<'_, str> {
    let name = authority.map_or("", Authority::host).trim_end_matches('.').trim_matches(['[', ']']);
    if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return name.to_ascii_lowercase().into();
    }
    name.into()
}

async fn route(
    client: &Arc<Client>,
    mut request: Box<Request<Incoming>>,
    authority: Option<Authority>,
    fault: Option<Refusal>,
) -> Response<Download> {
    let routes = client.port.routes();
    let path = request.uri().path();
    if let Some(response) = own_path(&routes, path) {
        return response;
    }
    let is_tls = client.port.is_tls();
    let host = host_name(authority.as_ref());
    let target = routes.find(&host, path).filter(|target| target.tls_port.is_some() || !is_tls);
    // Any machine can put a name under `localhost` into its `Host` header.
    let target = target.filter(|target| !target.is_hidden || client.ip.is_loopback());
    let trusted = target.map_or(&routes.trusted[..], |target| &target.trusted);
    let origin = Origin::of(client.ip, is_tls, request.headers(), trusted);
    let visit = Visit::new(client, origin.ip, target, &request, authority.as_ref());
    let (Some(target), Some(authority)) = (target, &authority) else {
        discard_body(*request);
        return visit.of(fault.unwrap_or(Refusal::NoService).response(None));
    };
    let fault =
        fault.or_else(|| routes.may_leave(&host, path, target).then_some(Refusal::MayLeave));
    if let Some(fault) = fault {
        discard_body(*request);
        return visit.of(fault.response(Some(&target.options)));
    }
    // A proxy that names the visitor but no scheme may have had HTTPS, and a redirect would then loop.
    let may_loop = origin.ip != client.ip && !origin.is_proxied && target.options.login.is_none();
    let needs_certificate = target.tls_port.is_some()
        && !origin.is_proxied
        && !may_loop
        && (!origin.is_https || target.redirect_to.is_some());
    let lacks_certificate = needs_certificate && tls::has_expired(target.certified_until);
    if lacks_certificate
        && (!target.is_still_plain || target.options.login.is_some() || origin.is_https)
    {
        discard_body(*request);
        return visit.of(Refusal::NoCertificate.response(Some(&target.options)));
    }
    let tls_port = if may_loop || lacks_certificate { None } else { target.tls_port };
    if let Some(response) = redirect(target, tls_port, &host, authority, origin, &request) {
        discard_body(*request);
        return visit.of(response);
    }
    if let Err(refusal) = admit(target, &mut request) {
        discard_body(*request);
        return visit.of(refusal.response(Some(&target.options)));
    }
    let target = Arc::clone(target);
    drop(routes);
    forward(client, &target, origin, authority, request, visit).await
}

fn own_path(routes: &Routes, path: &str) -> Option<Response<Download>> {
    if path != HEALTH {
        return Some(own(StatusCode::OK, routes.challenges.get(path.strip_prefix(CHALLENGES)?)?));
    }
    // A stopped group does not count, or a balancer would hide the maintenance page.
    Some(if routes.is_cut_off() {
        own(StatusCode::SERVICE_UNAVAILABLE, "This host reaches no node.\n")
    } else {
        own(StatusCode::OK, "ok\n")
    })
}

fn discard_body(request: Request<Incoming>) {
    if request.version() == Version::HTTP_2 {
        discard(request.into_body());
    }
}

/// The one redirect to the main domain and to HTTPS, if either is due. It keeps the method and the body.
fn redirect<B>(
    target: &Target,
    tls_port: Option<u16>,
    host: &str,
    authority: &Authority,
    origin: Origin,
    request: &Request<B>,
) -> Option<Response<Download>> {
    let (scheme, port) = match tls_port {
        Some(_) if !origin.is_https && origin.is_proxied => ("https", None),
        Some(port) if !origin.is_https => ("https", (port != 443).then_some(port)),
        Some(_) | None if target.redirect_to.is_none() => return None,
        Some(_) | None => (if origin.is_https { "https" } else { "http" }, authority.port_u16()),
    };
    let host = target.redirect_to.as_deref().unwrap_or(host);
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    let rest = request.uri().path_and_query().map_or("/", |rest| rest.as_str());
    let url = format!("{scheme}://{host}{port}{}", if rest.starts_with('/') { rest } else { "/" });
    Some(moved(StatusCode::PERMANENT_REDIRECT, url))
}

fn admit(target: &Target, request: &mut Request<Incoming>) -> Result<(), Refusal> {
    if let Some(login) = &target.options.login {
        check_login(login, request.headers_mut())?;
    }
    let announced = request.body().size_hint().lower();
    if target.options.max_body.is_some_and(|limit| announced > limit) {
        return Err(Refusal::BodyTooLarge);
    }
    Ok(())
}

/// Removes the header, because a node would take it for a wrong login of its own.
fn check_login(login: &Login, headers: &mut HeaderMap) -> Result<(), Refusal> {
    let expected = login.digest.ok_or(Refusal::LoginUnknown)?;
    let header = headers.remove(AUTHORIZATION).ok_or(Refusal::NoLogin)?;
    let words = header.to_str().unwrap_or_default().split_once(' ');
    let (scheme, encoded) = words.ok_or(Refusal::NoLogin)?;
    let given = BASE64_STANDARD.decode(encoded.trim()).unwrap_or_default();
    // The time of comparing two digests says nothing about the password.
    if scheme.eq_ignore_ascii_case("basic") && Login::digest_of(login.salt, &given) == expected {
        return Ok(());
    }
    Err(Refusal::NoLogin)
}
