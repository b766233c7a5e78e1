//! An ingress on a loopback port, its nodes, and clients of each protocol.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use executor_proxy::parts::{Route, Table};
use http_body_util::{BodyExt as _, Channel, Full, channel, combinators::BoxBody};
use hyper::{
    HeaderMap, Request, Response, StatusCode,
    body::Incoming,
    client::conn::{http1, http2},
    header::{CONNECTION, HOST, UPGRADE},
    server::conn as server,
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use reconciler_model::id::{RevisionDigest, Uuid};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    runtime::Handle,
    time::{sleep, timeout},
};

use crate::{
    http::{
        clients::{Clients, Limits},
        connection::Port,
        routes::Routes,
    },
    protocol::{Entry, Ingress, Member, Options, Pem, Rule},
    share::Share,
    state::Shared,
};

pub(super) const DEADLINE: Duration = Duration::from_mins(1);
/// The size of `/large`, which no socket's buffers hold.
pub(super) const LARGE: usize = 48 << 20;
static BLOCK: [u8; 64 * 1024] = [7; 64 * 1024];

pub(super) type AnyBody = BoxBody<Bytes, io::Error>;

pub(super) fn text(text: impl Into<Bytes>) -> AnyBody {
    Full::new(text.into()).map_err(io::Error::other).boxed()
}

pub(super) fn stream() -> (channel::Sender<Bytes, io::Error>, AnyBody) {
    let (sender, body) = Channel::new(1);
    (sender, body.boxed())
}

pub(super) async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let wait = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(DEADLINE, wait).await.expect(what);
}

/// A server whose paths behave as their names say.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) route: Route,
    /// The requests that have reached it, and those that it is done with.
    pub(super) begun: Arc<AtomicUsize>,
    pub(super) ended: Arc<AtomicUsize>,
}

impl Node {
    async fn listen(number: u8) -> (Self, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let route = Route {
            attempt: Uuid::from_bytes([number; 16]),
            name: format!("web-{number}"),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
            relay_ms: None,
            probed: true,
            via: None,
        };
        (Self { route, begun: Arc::default(), ended: Arc::default() }, listener)
    }

    /// Node 2, which reads only the start of each request, sends `response` and closes.
    pub(super) async fn answering(response: &'static str) -> Self {
        let (node, listener) = Self::listen(2).await;
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                drop(stream.read(&mut [0; 1024]).await);
                drop(stream.write_all(response.as_bytes()).await);
            }
        });
        node
    }

    pub(super) async fn start(number: u8) -> Self {
        let (node, listener) = Self::listen(number).await;
        let served = node.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(served.clone().serve(stream));
            }
        });
        node
    }

    async fn serve(self, stream: TcpStream) {
        let mut start = [0; 2];
        drop(stream.peek(&mut start).await);
        let service = service_fn(move |request| self.clone().answer(request));
        let stream = TokioIo::new(stream);
        if start == [b'P', b'R'] {
            let mut builder = server::http2::Builder::new(TokioExecutor::new());
            drop(builder.max_concurrent_streams(2).serve_connection(stream, service).await);
        } else {
            let mut builder = server::http1::Builder::new();
            drop(builder.max_headers(600).serve_connection(stream, service).with_upgrades().await);
        }
    }

    async fn answer(self, mut request: Request<Incoming>) -> io::Result<Response<AnyBody>> {
        self.begun.fetch_add(1, Ordering::SeqCst);
        let name = self.route.name.clone();
        let path = request.uri().path().to_owned();
        let mut response = Response::builder().header("x-node", &name);
        match path.as_str() {
            "/hang" => std::future::pending().await,
            "/drop" => return Err(io::ErrorKind::BrokenPipe.into()),
            "/large" | "/endless" => {
                let (mut sender, body) = stream();
                let blocks = if path == "/large" { LARGE / BLOCK.len() } else { usize::MAX };
                tokio::spawn(async move {
                    for _ in 0..blocks {
                        if sender.send_data(Bytes::from_static(&BLOCK)).await.is_err() {
                            break;
                        }
                    }
                    self.ended.fetch_add(1, Ordering::SeqCst);
                });
                return Ok(response.body(body).unwrap());
            }
            "/mirror" => {
                return Ok(Response::new(request.into_body().map_err(io::Error::other).boxed()));
            }
            "/moved" => response = response.status(302).header("location", "/fails-on/web-2"),
            "/cookies" => {
                for number in 0..300 {
                    response = response.header("set-cookie", format!("c{number}=1"));
                }
            }
            _ if path == format!("/fails-on/{name}") => response = response.status(500),
            _ if path.contains(".css") && !path.contains(&name) => response = response.status(404),
            _ if path.contains(".js") && !path.contains(&name) => {
                response = response.header("content-type", "text/html");
            }
            _ if request.headers().contains_key(UPGRADE) => {
                let switch = hyper::upgrade::on(&mut request);
                tokio::spawn(async move {
                    let (mut from, mut to) = tokio::io::split(TokioIo::new(switch.await.unwrap()));
                    drop(tokio::io::copy(&mut from, &mut to).await);
                });
                response =
                    response.status(101).header(CONNECTION, "upgrade").header(UPGRADE, "websocket");
            }
            _ => {}
        }
        let (head, body) = request.into_parts();
        let length = body.collect().await.map_err(io::Error::other)?.to_bytes().len();
        for (name, value) in head.headers.iter().take(20) {
            response = response.header(format!("seen-{name}"), value);
        }
        let response =
            response.header("seen-url", head.uri.to_string()).header("seen-bytes", length);
        Ok(response.body(text("")).unwrap())
    }
}

pub(super) fn revision(number: u8) -> RevisionDigest {
    format!("{number:064}").parse().unwrap()
}

pub(super) fn rule(domain: &str, path: &str, service: &str) -> Rule {
    let [domain, path, service] = [domain, path, service].map(str::to_owned);
    Rule { domain, path, service, has_tls: false, redirect_to: None }
}

/// The entry of a run whose service `web` has the domain `a.test`.
pub(super) fn entry(nodes: &[&Node], options: Options) -> Entry {
    let ingress = Ingress {
        http: ([127, 0, 0, 1], 80).into(),
        https: ([127, 0, 0, 1], 8443).into(),
        rules: vec![rule("a.test", "", "web")],
        protected_rules: Vec::new(),
        options: BTreeMap::from([("web".to_owned(), options)]),
        trusted_proxies: Vec::new(),
        trusted_headers: Vec::new(),
        hides_localhost: false,
        // Clients use plain HTTP, but are redirected only to a domain that has one.
        certificates: BTreeMap::from([("a.test".to_owned(), Pem::default())]),
        challenges: BTreeMap::new(),
        expiries: BTreeMap::new(),
        still_plain: BTreeSet::new(),
    };
    let nodes = nodes.iter().map(|node| node.route.clone()).collect();
    let pools = BTreeMap::from([("web".to_owned(), Table { nodes, ..Table::default() })]);
    Entry { pools, ingress: Some(ingress), ..Entry::default() }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Http1,
    Http2,
    WebSocket,
}

pub(super) struct Site {
    address: SocketAddr,
    routes: Arc<Mutex<Arc<Routes>>>,
    pub(super) shared: Arc<Shared>,
    pub(super) share: Share,
}

pub(super) struct Reply {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Reply {
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }
}

/// `target` is a host and a path.
pub(super) fn get(target: &str) -> hyper::http::request::Builder {
    Request::get(format!("http://{target}"))
}

impl Site {
    pub(super) async fn start(entry: &Entry) -> Self {
        Self::with_limits(entry, Limits::default()).await
    }

    pub(super) async fn with_limits(entry: &Entry, limits: Limits) -> Self {
        // The log of the gateway is in the working directory.
        static DIRECTORY: std::sync::Once = std::sync::Once::new();
        DIRECTORY.call_once(|| {
            let dir = std::env::temp_dir().join("levelhead-gateway-tests");
            std::fs::create_dir_all(&dir).and_then(|()| std::env::set_current_dir(&dir)).unwrap();
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut site = Self {
            address: listener.local_addr().unwrap(),
            routes: Arc::default(),
            shared: Arc::new(Shared::with_clients(Clients::new(limits))),
            share: Self::share_of(&Entry::default(), None),
        };
        site.apply(entry);
        let port = Port::new(Arc::clone(&site.routes), false, Arc::clone(&site.shared)).unwrap();
        tokio::spawn(async move {
            while let Ok((stream, from)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                tokio::spawn(Arc::clone(&port).serve(stream, from));
            }
        });
        let shared = Arc::clone(&site.shared);
        tokio::spawn(async move {
            loop {
                shared.clients.sweep(false);
                sleep(Duration::from_millis(20)).await;
            }
        });
        site
    }

    fn share_of(entry: &Entry, previous: Option<&Share>) -> Share {
        let member = Member { run: Uuid::from_bytes([9; 16]), name: Member::DRIVER.to_owned() };
        Share::new(&member, entry, previous, &Handle::current())
    }

    pub(super) fn apply(&mut self, entry: &Entry) {
        self.share = Self::share_of(entry, Some(&self.share));
        let mut routes = Routes::default();
        routes.add(entry.ingress.as_ref().unwrap(), &self.share);
        *self.routes.lock().unwrap() = Arc::new(routes);
    }

    /// Waits until the access log has a line with `part`, and forgets the lines up to then.
    pub(super) async fn logs(&self, part: &str) {
        let has_line = || String::from_utf8(self.share.log.take_waiting()).unwrap().contains(part);
        until(part, has_line).await;
    }

    pub(super) async fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        stream
    }

    /// Sends bytes, and returns the connection with the head of the response.
    pub(super) async fn raw(&self, request: &[u8]) -> (TcpStream, String) {
        let mut stream = self.connect().await;
        stream.write_all(request).await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(timeout(DEADLINE, stream.read_u8()).await.unwrap().unwrap());
        }
        (stream, String::from_utf8_lossy(&head).into_owned())
    }

    /// Sends a request on a new connection, and returns once the response has begun.
    pub(super) async fn begin(
        &self,
        protocol: Protocol,
        mut request: Request<AnyBody>,
    ) -> Response<Incoming> {
        let stream = TokioIo::new(self.connect().await);
        if protocol == Protocol::Http2 {
            let mut builder = http2::Builder::new(TokioExecutor::new());
            let (mut sender, connection) =
                builder.max_header_list_size(1 << 20).handshake(stream).await.unwrap();
            tokio::spawn(connection);
            return timeout(DEADLINE, sender.send_request(request)).await.unwrap().unwrap();
        }
        let host = request.uri().authority().unwrap().as_str().parse().unwrap();
        *request.uri_mut() = request.uri().path_and_query().unwrap().clone().into();
        let headers = request.headers_mut();
        headers.insert(HOST, host);
        if protocol == Protocol::WebSocket {
            headers.insert(CONNECTION, "Upgrade".parse().unwrap());
            headers.insert(UPGRADE, "websocket".parse().unwrap());
        }
        let (mut sender, connection) =
            http1::Builder::new().max_headers(600).handshake(stream).await.unwrap();
        tokio::spawn(connection.with_upgrades());
        timeout(DEADLINE, sender.send_request(request)).await.unwrap().unwrap()
    }

    pub(super) async fn send(&self, protocol: Protocol, request: Request<AnyBody>) -> Reply {
        let (head, body) = self.begin(protocol, request).await.into_parts();
        let body = timeout(DEADLINE, body.collect()).await.unwrap().unwrap().to_bytes();
        Reply { status: head.status, headers: head.headers, body }
    }

    pub(super) async fn ask(&self, request: hyper::http::request::Builder) -> Reply {
        self.send(Protocol::Http1, request.body(text("")).unwrap()).await
    }
}
