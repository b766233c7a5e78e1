//! Accepts and serves API connections, within the limits, until the driver shuts down.

use std::{pin::Pin, sync::Arc, time::Duration};

use axum::{Extension, Router};
use executor_util::task::SpawnBoxed as _;
use hyper::{
    server::conn::http1,
    service::{Service as _, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    net::{TcpListener, TcpStream, UnixListener, UnixStream},
    sync::watch,
    task::JoinSet,
    time::timeout,
};
use tokio_io_timeout::TimeoutStream;
use tokio_rustls::TlsAcceptor;

use super::{
    connection_limit::{ConnectionLimiter, ConnectionPermit},
    counters::ApiCounters,
    limits::{CONNECTIONS, HANDSHAKE_TIME, HEAD_BYTES, HEAD_TIME, HEADERS, STALL_TIME},
};
use crate::{
    client::transport::Duplex,
    security::{auth::Peer, grants::fingerprint, server_tls::ServerTls},
};

/// The response to a client that is rejected at the connection limit.
const TOO_MANY_CONNECTIONS: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/json\r\n\
    content-length: 82\r\nretry-after: 1\r\nconnection: close\r\n\r\n\
    {\"kind\":\"busy\",\"message\":\"too many connections\",\"moved\":[],\"hint\":\"retry shortly\"}";
/// The delay after a failed `accept`, such as when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The stream of a connection, which a route gets back after an upgrade.
pub(crate) type Served = Pin<Box<TimeoutStream<Box<dyn Duplex>>>>;

pub(crate) enum Listener {
    Unix(UnixListener),
    Tls(TcpListener, ServerTls),
}

/// An accepted connection, before any TLS handshake.
enum Incoming {
    Unix(UnixStream),
    Tls(TcpStream, TlsAcceptor),
}

impl Listener {
    async fn accept(&self) -> std::io::Result<Incoming> {
        match self {
            Self::Unix(listener) => Ok(Incoming::Unix(listener.accept().await?.0)),
            Self::Tls(listener, tls) => {
                Ok(Incoming::Tls(listener.accept().await?.0, tls.acceptor()))
            }
        }
    }
}

impl Incoming {
    /// Rejects the connection at the limit. A TLS client only sees it close.
    fn reject(&self) {
        if let Self::Unix(stream) = self {
            drop(stream.try_write(TOO_MANY_CONNECTIONS));
        }
    }

    /// Serves the connection until it closes.
    async fn serve(
        self,
        router: Router,
        permit: Arc<ConnectionPermit>,
        closed: watch::Receiver<bool>,
    ) {
        match self {
            Self::Unix(stream) => connection(stream, router, permit, closed).await,
            Self::Tls(stream, tls) => {
                drop(stream.set_nodelay(true));
                match timeout(HANDSHAKE_TIME, tls.accept(stream)).await {
                    Ok(Ok(stream)) => {
                        let leaf = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
                        let certificate = leaf.map(|leaf| fingerprint(leaf));
                        let router = router.layer(Extension(Peer { certificate }));
                        connection(stream, router, permit, closed).await;
                    }
                    Ok(Err(error)) => tracing::debug!(%error, "TLS handshake failed"),
                    Err(_late) => tracing::debug!("TLS handshake timed out"),
                }
            }
        }
    }
}

/// Serves connections from `listener` until shutdown, then finishes the requests in progress.
pub(crate) async fn serve(
    listener: Listener,
    router: Router,
    counters: Arc<ApiCounters>,
    mut closed: watch::Receiver<bool>,
) {
    let limiter = ConnectionLimiter::new(CONNECTIONS);
    let mut served = JoinSet::new();
    let closing = closed.clone();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = shutdown_requested(&mut closed) => break,
        };
        while served.try_join_next().is_some() {}
        let incoming = match accepted {
            Ok(incoming) => incoming,
            Err(error) => {
                tracing::warn!(%error, "cannot accept an API connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let reservation = limiter.reserve();
        let (router, counters, closed) = (router.clone(), Arc::clone(&counters), closing.clone());
        let acquired = reservation.map(|reservation| Arc::clone(&limiter).acquire(reservation));
        let Some(acquired) = acquired else {
            counters.rejected.inc();
            incoming.reject();
            continue;
        };
        served.spawn_boxed(async move {
            let Some(permit) = acquired.await else {
                counters.rejected.inc();
                return incoming.reject();
            };
            counters.connections.inc();
            incoming.serve(router, permit, closed).await;
            counters.connections.dec();
        });
    }
    while served.join_next().await.is_some() {}
}

/// Serves HTTP on one connection. Closes it if the client stalls, or if it is idle and a new
/// connection needs its permit.
async fn connection<S>(
    stream: S,
    router: Router,
    permit: Arc<ConnectionPermit>,
    mut closed: watch::Receiver<bool>,
) where
    S: Duplex + 'static,
{
    let mut stream = TimeoutStream::new(Box::new(stream) as Box<dyn Duplex>);
    stream.set_write_timeout(Some(STALL_TIME));
    let io = TokioIo::<Served>::new(Box::pin(stream));
    let (router, active) = (TowerToHyperService::new(router), Arc::clone(&permit));
    let service = service_fn(move |request| {
        let (guard, response) = (active.start_request(), router.call(request));
        async move { response.await.map(|response| response.map(|body| guard.until_sent(body))) }
    });
    let mut connection = std::pin::pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIME)
            .max_buf_size(HEAD_BYTES)
            .max_headers(HEADERS)
            .serve_connection(io, service)
            .with_upgrades()
    );
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = shutdown_requested(&mut closed) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
        () = permit.evicted() => {
            if permit.is_idle() {
                return;
            }
            // A request arrived at the same moment, so finish it first.
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "API connection failed");
    }
}

/// Waits until shutdown is signalled or the sender is dropped.
pub(crate) async fn shutdown_requested(closed: &mut watch::Receiver<bool>) {
    drop(closed.wait_for(|closed| *closed).await);
}
