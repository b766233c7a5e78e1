//! The API of a standby. It serves health and metrics, and names the leader for everything else.

use std::{io, sync::Arc};

use axum::{
    Json, Router,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
use checkpoint::etcd::{Cluster, Member};
use driver_mailbox::drivers::read_etcd;
use driver_protocol::{
    ReadyView,
    health::{StandbyHealth, not_leader},
    query::{self, Query as _},
};
use tokio::{net::TcpListener, sync::watch};

use super::{
    accept::{self, Listener},
    counters::ApiCounters,
    metrics::{self, CONTENT_TYPE},
    response::Refused,
    routes::guarded,
};
use crate::{
    query::route::respond,
    security::{auth::Guard, tls_listener::Listen},
};

#[derive(Clone)]
struct Standby {
    cluster: Cluster,
    /// The leader as it was last read, so that no answer waits for etcd.
    leader: watch::Receiver<Option<Member>>,
}

/// Serves `listen` until `closed` is true or its sender is dropped.
pub async fn serve_standby(
    Listen { listener, tls, tokens }: Listen,
    cluster: Cluster,
    leader: watch::Receiver<Option<Member>>,
    closed: watch::Receiver<bool>,
) -> io::Result<()> {
    let counters = Arc::new(ApiCounters::default());
    let routes = Router::new()
        .route("/metrics", get(metrics))
        .route(query::Drivers::PATH, get(drivers))
        .route("/v1/health", get(health))
        .route("/v1/ready", get(ready))
        .fallback(refuse)
        .with_state(Standby { cluster, leader });
    let app = guarded(routes, Guard::Tokens(tokens), Arc::clone(&counters), None);
    let listener = Listener::Tls(TcpListener::from_std(listener)?, tls);
    accept::serve(listener, app, counters, closed).await;
    Ok(())
}

async fn health(State(standby): State<Standby>) -> Response {
    let lease_ms = standby.cluster.settings().lease.as_millis().try_into().unwrap_or(u32::MAX);
    let leader = standby.leader.borrow().clone();
    Json(StandbyHealth { role: "standby".to_owned(), leader, lease_ms }).into_response()
}

async fn ready(State(standby): State<Standby>) -> Response {
    let why = Some(not_leader(standby.leader.borrow().as_ref()).message);
    (StatusCode::SERVICE_UNAVAILABLE, Json(ReadyView { ready: false, why })).into_response()
}

async fn drivers(State(standby): State<Standby>) -> Result<Response, Refused> {
    let drivers = Some(read_etcd(&standby.cluster, Cluster::drivers).await?);
    Ok(respond::<query::Drivers>(&drivers)?)
}

async fn refuse(State(standby): State<Standby>) -> Response {
    let refusal = not_leader(standby.leader.borrow().as_ref());
    Refused::with(StatusCode::MISDIRECTED_REQUEST, refusal).into_response()
}

async fn metrics(State(standby): State<Standby>) -> Response {
    let text = metrics::etcd::render(Some(&standby.cluster), false).await;
    ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response()
}
