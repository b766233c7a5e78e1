//! The API's routes and their handlers.

use std::{sync::Arc, time::Instant};

use axum::{
    Extension, Json, Router,
    body::HttpBody as _,
    extract::{DefaultBodyLimit, Query, Request, State, rejection::QueryRejection},
    http::{Method, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{MethodRouter, get, post},
};
use driver_mailbox::{handle::Handle, message};
use driver_protocol::{
    Change, HealthView, ReadyView, Refusal, RefusalCode, RefusalKind, Rights,
    data_task::{self, DataCall},
    refusal::refuse,
    resource::WithResources,
};
use futures_util::StreamExt as _;
use tokio::time::timeout;

use super::{
    counters::ApiCounters,
    endpoints::endpoints,
    history,
    limits::{BODY_BYTES, HEAD_BYTES, LONG_POLL_WAIT, REQUEST_TIME, Rate, WORK_COST},
    metrics,
    response::{Body, Refused, body},
    serve::Api,
    watch::handler,
};
use crate::{
    patience::timeout_unless_busy,
    query::{answer::blocking, answers},
    security::{
        auth::{Caller, Credential, Guard},
        grants::Grant,
        quoted_paths,
    },
    wire::{ApplyCall, PlanCall, ReleaseCall, SnapshotQuery},
};

const OPENAPI: &str = include_str!("../../openapi.json");

/// A path and its handler.
pub(crate) type Route = (&'static str, MethodRouter<Api>);

/// The per-listener state of the request middleware.
#[derive(Clone)]
struct Middleware {
    guard: Guard,
    rate: Arc<Rate>,
    counters: Arc<ApiCounters>,
    /// `None` on a standby.
    handle: Option<Handle>,
}

/// Every route. Each needs an entry in `openapi.json`.
fn table() -> Vec<Route> {
    let mut routes = answers::routes();
    routes.extend([
        ("/metrics", get(metrics)),
        ("/v1/apply", post(apply)),
        (driver_mailbox::doctor::ROUTE, post(crate::doctor::serve)),
        ("/v1/endpoints", get(endpoints)),
        ("/v1/exec", crate::exec::server::route()),
        ("/v1/health", get(health)),
        ("/v1/images/prune", post(super::images::prune)),
        (data_task::PATH, post(data_call)),
        ("/v1/logs", get(super::logs::logs)),
        ("/v1/openapi.json", get(openapi)),
        ("/v1/operations", get(history::operations)),
        ("/v1/operations/{id}", get(history::operation)),
        ("/v1/plan", post(plan)),
        ("/v1/ready", get(ready)),
        ("/v1/release", post(release)),
        ("/v1/snapshot", get(snapshot)),
        ("/v1/watch", get(handler::watch)),
    ]);
    routes
}

/// Builds the router for one listener.
pub(crate) fn router(api: Api, guard: Guard) -> Router {
    let (counters, handle) = (Arc::clone(&api.counters), api.handle.clone());
    let routes = table()
        .into_iter()
        .fold(Router::new(), |router, (path, handler)| router.route(path, handler))
        .fallback(not_found)
        .method_not_allowed_fallback(wrong_method)
        .with_state(api);
    guarded(routes, guard, counters, Some(handle))
}

/// Puts the limits and the authorization in front of `routes`.
pub(super) fn guarded(
    routes: Router,
    guard: Guard,
    counters: Arc<ApiCounters>,
    handle: Option<Handle>,
) -> Router {
    let layer = Middleware { guard, rate: Arc::new(Rate::new(Instant::now())), counters, handle };
    routes
        .layer(DefaultBodyLimit::max(BODY_BYTES))
        .layer(middleware::from_fn_with_state(layer, handle_request))
}

/// Applies the rate limit, header size limit, authorization and timeout to a request, and counts
/// the response.
async fn handle_request(
    State(layer): State<Middleware>,
    mut request: Request,
    next: Next,
) -> Response {
    let cost = if request.method() == Method::POST { WORK_COST } else { 1 };
    let response = if layer.rate.take(cost, Instant::now()).is_err() {
        let text = "too many requests; retry shortly";
        Refused::from(refuse(RefusalKind::Busy, text)).into_response()
    } else if head_bytes(&request) > HEAD_BYTES {
        let text = format!("the request headers exceed {HEAD_BYTES} bytes");
        let refusal = refuse(RefusalKind::Invalid, text);
        Refused::with(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, refusal).into_response()
    } else if let Err(refused) = layer.guard.admit(&mut request) {
        refused.into_response()
    } else {
        let is_apply = request.uri().path() == "/v1/apply";
        let is_plan = is_apply || request.uri().path() == "/v1/plan";
        let is_busy = || {
            std::future::ready(layer.handle.as_ref().is_some_and(|handle| {
                (is_apply && !handle.pulls().is_empty())
                    || (is_plan && handle.published().borrow().has_waiting_plans)
            }))
        };
        timeout_unless_busy(REQUEST_TIME, until_revoked(request, next), is_busy)
            .await
            .unwrap_or_else(|| {
                let text =
                    "the request timed out; a requested change may or may not have been applied";
                Refused::with(
                    StatusCode::REQUEST_TIMEOUT,
                    refuse(RefusalKind::Unavailable, text).with_code(RefusalCode::OutcomeUnknown),
                )
                .into_response()
            })
    };
    layer.counters.record_response(response.status());
    response
}

/// Answers a request. A streamed answer ends when the client's credential is revoked.
async fn until_revoked(request: Request, next: Next) -> Response {
    let credential = request.extensions().get::<Credential>().cloned();
    let mut response = next.run(request).await;
    let is_streamed = response.body().size_hint().exact().is_none();
    if credential.as_ref().is_some_and(|credential| !credential.has(Grant::Logs))
        && !response.status().is_informational()
    {
        response = quoted_paths::hide(response);
    }
    match credential {
        Some(credential) if is_streamed => response.map(|body| {
            axum::body::Body::from_stream(body.into_data_stream().take_until(credential.revoked()))
        }),
        Some(_) | None => response,
    }
}

/// Returns the minimum size of the request line and headers. hyper's own limit applies per read, so
/// it admits up to twice as much.
fn head_bytes(request: &Request) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let line = request.method().as_str().len().saturating_add(target);
    let headers = request.headers().iter();
    headers
        .map(|(name, value)| name.as_str().len().saturating_add(value.len()))
        // A colon and a line end.
        .fold(line, |sum, header| sum.saturating_add(header).saturating_add(3))
}

async fn openapi() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], OPENAPI).into_response()
}

async fn health(State(api): State<Api>) -> Response {
    let published = api.handle.published().borrow().clone();
    let status = published.standing();
    Json(HealthView {
        state: published.state(),
        pass: published.pass(),
        generation: published.generation(),
        want: status.want,
        ready: status.ready,
        held: status.held,
        gated: status.gated,
    })
    .into_response()
}

async fn ready(State(api): State<Api>) -> Response {
    let published = api.handle.published();
    let why = if published.has_changed().is_err() {
        Some("the driver is shutting down")
    } else if published.borrow().observed {
        None
    } else {
        Some("not every provider has been listed yet")
    };
    let status = if why.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let view = ReadyView { ready: why.is_none(), why: why.map(str::to_owned) };
    (status, Json(view)).into_response()
}

async fn metrics(State(api): State<Api>) -> Result<Response, Refused> {
    let (usage, etcd) = tokio::join!(
        timeout(metrics::USAGE_WAIT, api.handle.usage(metrics::RATE_INTERVAL_MAX)),
        super::metrics::etcd::render(api.handle.reach().cluster.as_ref(), true)
    );
    let usage = usage.map(|view| view.groups).unwrap_or_default();
    let published = api.handle.published().borrow().clone();
    let (counters, now) = (Arc::clone(&api.counters), (api.clock)());
    let traces = metrics::traces::render(&api) + &metrics::http::render(&api.handle.reach().paths);
    let kind = [(header::CONTENT_TYPE, metrics::CONTENT_TYPE)];
    let text = blocking(move || metrics::render(published, usage, counters, now)).await?;
    Ok((kind, text + &etcd + &traces).into_response())
}

async fn snapshot(
    State(api): State<Api>,
    query: Result<Query<SnapshotQuery>, QueryRejection>,
) -> Result<Response, Refused> {
    let query = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let mut published = api.handle.published();
    if let Some(after) = query.after {
        // On timeout, return the current state. The client compares pass numbers.
        let changed = timeout(LONG_POLL_WAIT, published.wait_for(|p| p.pass() != after)).await;
        if let Ok(Err(_closed)) = changed {
            return Err(Refusal::driver_stopped().into());
        }
    }
    let latest = published.borrow().clone();
    let response = blocking(move || {
        let resources = latest.resources();
        let resources = (!resources.is_empty()).then_some(resources.as_slice());
        Json(WithResources { released: latest.run_view(), resources }).into_response()
    });
    Ok(response.await?)
}

async fn plan(
    State(api): State<Api>,
    Extension(rights): Extension<Rights>,
    call: Body<PlanCall>,
) -> Result<Response, Refused> {
    let change = Change { rights, ..body(call)?.try_into()? };
    Ok(Json(api.handle.propose(change).await?).into_response())
}

async fn apply(
    State(api): State<Api>,
    caller: Option<Extension<Caller>>,
    call: Body<ApplyCall>,
) -> Result<Response, Refused> {
    let (change, consent, mut source) = body(call)?.into_parts()?;
    if let Some(Extension(Caller(caller))) = caller {
        // The client chooses `who` freely, so prefix it with the authenticated identity.
        source.who = format!("{caller}: {}", source.who);
    }
    Ok(Json(api.handle.confirm(change, consent, source).await?).into_response())
}

async fn data_call(
    State(api): State<Api>,
    caller: Option<Extension<Caller>>,
    call: Body<DataCall>,
) -> Result<Response, Refused> {
    let mut call = body(call)?;
    if let Some(Extension(Caller(caller))) = caller {
        call.source.who = format!("{caller}: {}", call.source.who);
    }
    Ok(Json(api.handle.data_task(call).await?).into_response())
}

async fn release(State(api): State<Api>, call: Body<ReleaseCall>) -> Result<Response, Refused> {
    let ReleaseCall { subject, confirm } = body(call)?;
    Ok(Json(
        api.handle.request(|answer| message::Request::Release { subject, confirm, answer }).await?,
    )
    .into_response())
}

async fn not_found() -> Refused {
    Refused::with(
        StatusCode::NOT_FOUND,
        refuse(RefusalKind::Invalid, "no such API route").with_code(RefusalCode::NoRoute),
    )
}

async fn wrong_method() -> Refused {
    let text = "method not allowed for this route";
    Refused::with(StatusCode::METHOD_NOT_ALLOWED, refuse(RefusalKind::Invalid, text))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{OPENAPI, table};

    #[test]
    fn openapi_document_has_exactly_the_served_paths() {
        let document: serde_json::Value = OPENAPI.parse().unwrap();
        let documented = document["paths"].as_object().unwrap().keys().map(String::as_str);
        let served: BTreeSet<_> = table().into_iter().map(|(path, _)| path).collect();
        assert_eq!(documented.collect::<BTreeSet<_>>(), served);
    }
}
