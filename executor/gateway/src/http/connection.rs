//! Serves one client's connection, within the limits on its size and its slowness.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    pin::{Pin, pin},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use executor_plugin::mutex::locked;
use executor_proxy::parts::{Framing, Stream};
use hyper::{
    header::HeaderValue,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::{
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;

use super::{request, routes::Routes};
use crate::{state::Shared, tls};

/// The largest head of a request.
const HEAD_MAX: u32 = 64 * 1024;
/// How long a client may take for the handshake, or for its first byte.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// How often a connection is checked. One that had no request since the last check is closed, so a
/// head must arrive within one to two periods.
const IDLE_PERIOD: Duration = Duration::from_secs(30);
/// How long a client may take none of the bytes that are sent to it, in milliseconds.
const STALL_MAX: u32 = 60_000;
/// The most concurrent requests on an HTTP/2 connection.
const STREAMS_MAX: u32 = 256;

/// One port of the ingress.
pub(crate) struct Port {
    routes: Arc<Mutex<Arc<Routes>>>,
    tls: Option<TlsAcceptor>,
    pub(super) shared: Arc<Shared>,
}

/// The other end of a connection. Each request in progress has a clone.
pub(super) struct Client {
    pub(super) port: Arc<Port>,
    pub(super) ip: IpAddr,
    /// The same as a header.
    pub(super) address: HeaderValue,
    /// Set once it has sent a request that can be read in two ways.
    pub(super) is_ambiguous: Arc<AtomicBool>,
    /// Set by each request at its start and its end.
    pub(super) was_used: AtomicBool,
}

#[derive(Debug)]
struct Certificates(Arc<Mutex<Arc<Routes>>>);

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        locked(&self.0).certificate(hello.server_name()?.trim_end_matches('.'))
    }
}

impl Port {
    pub(crate) fn new(
        routes: Arc<Mutex<Arc<Routes>>>,
        is_tls: bool,
        shared: Arc<Shared>,
    ) -> io::Result<Arc<Self>> {
        let config = is_tls.then(|| tls::for_ingress(Arc::new(Certificates(Arc::clone(&routes)))));
        Ok(Arc::new(Self { routes, tls: config.transpose()?.map(TlsAcceptor::from), shared }))
    }

    pub(super) fn routes(&self) -> Arc<Routes> {
        Arc::clone(&locked(&self.routes))
    }

    pub(super) const fn is_tls(&self) -> bool {
        self.tls.is_some()
    }

    pub(crate) async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        from: SocketAddr,
    ) -> io::Result<()> {
        // tidy: reads the start of an HTTP/2 connection
        rustix::net::sockopt::set_tcp_user_timeout(&stream, STALL_MAX)?;
        let (stream, is_http2): (Box<dyn Stream>, _) = if let Some(tls) = &self.tls {
            let stream = timeout(HANDSHAKE_MAX, Box::pin(tls.accept(stream))).await??;
            let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
            (Box::new(stream), is_http2)
        } else {
            let mut start = [0; 4];
            timeout(HANDSHAKE_MAX, stream.peek(&mut start)).await??;
            (Box::new(stream), &start == b"PRI ")
        };
        let ip = from.ip().to_canonical();
        let client = Arc::new(Client {
            port: self,
            ip,
            address: ip.to_string().try_into().map_err(io::Error::other)?,
            is_ambiguous: Arc::default(),
            was_used: AtomicBool::new(false),
        });
        if is_http2 {
            Box::pin(serve_http2(stream, &client)).await;
        } else {
            serve_http1(stream, &client).await;
        }
        Ok(())
    }
}

/// Resolves after a whole period without a request.
async fn until_idle(client: &Arc<Client>) {
    loop {
        sleep(IDLE_PERIOD).await;
        if !client.was_used.swap(false, Ordering::Relaxed) && Arc::strong_count(client) == 1 {
            return;
        }
    }
}

/// Runs `connection` until it ends or is idle. An idle one is asked to close first, because its last
/// response may still be on the way to a slow client.
async fn drive<C: Future>(
    connection: C,
    stop: impl Future<Output = ()>,
    client: &Arc<Client>,
    close: fn(Pin<&mut C>),
) {
    let mut connection = pin!(connection);
    tokio::select! {
        biased;
        _ = &mut connection => return,
        () = until_idle(client) => {}
        () = stop => {}
    }
    close(connection.as_mut());
    tokio::select! {
        _ = connection => {}
        () = until_idle(client) => {}
    }
}

async fn serve_http1(stream: Box<dyn Stream>, client: &Arc<Client>) {
    let is_ambiguous = Arc::clone(&client.is_ambiguous);
    let stream = Followed { stream, framing: Framing::default(), is_ambiguous };
    let service = service_fn(|request| request::handle(Arc::clone(client), request));
    let mut builder = http1::Builder::new();
    builder.max_buf_size(HEAD_MAX as usize).header_read_timeout(None).writev(false);
    let connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    // In a replaced gateway the next response closes it. Closing it now could cut off a request.
    drive(
        connection,
        std::future::pending(),
        client,
        hyper::server::conn::http1::UpgradeableConnection::graceful_shutdown,
    )
    .await;
}

async fn serve_http2(stream: Box<dyn Stream>, client: &Arc<Client>) {
    let service = service_fn(|request| request::handle(Arc::clone(client), request));
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEAD_MAX);
    let connection = builder.serve_connection(TokioIo::new(stream), service);
    drive(
        connection,
        client.port.shared.until_retired(),
        client,
        hyper::server::conn::http2::Connection::graceful_shutdown,
    )
    .await;
}

/// Watches the requests of an HTTP/1 client. hyper picks one reading of a request with two lengths,
/// but a proxy in front of this one may have picked the other.
struct Followed {
    stream: Box<dyn Stream>,
    framing: Framing,
    is_ambiguous: Arc<AtomicBool>,
}

impl AsyncRead for Followed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        if !self.framing.follow(&buf.filled()[before..]) {
            self.is_ambiguous.store(true, Ordering::Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Followed {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
