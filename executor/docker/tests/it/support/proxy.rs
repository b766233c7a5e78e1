//! A proxy in front of the local engine, which records each request and its response status.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{UnixListener, UnixStream},
    task::JoinSet,
};

const SOCKET: &str = "/var/run/docker.sock";

/// The proxy, which listens until it is dropped.
pub(crate) struct Proxy {
    dir: TempDir,
    log: Arc<Log>,
    _serving: JoinSet<()>,
}

/// The requests, each with its response status once that has arrived.
#[derive(Default)]
struct Log(Mutex<Vec<(String, Option<u16>)>>);

impl Proxy {
    /// Starts the proxy. Skips the test and returns `None` if there is no local engine.
    pub(crate) fn open() -> Option<Self> {
        if !Path::new(SOCKET).exists() {
            executor_testing::skip::because("needs a local Docker socket");
            return None;
        }
        let dir = TempDir::new().unwrap();
        let listener = UnixListener::bind(dir.path().join("proxy")).unwrap();
        let (mut serving, log) = (JoinSet::new(), Arc::new(Log::default()));
        let recorded = Arc::clone(&log);
        serving.spawn(async move {
            let mut all = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                all.spawn(forward(stream, Arc::clone(&recorded)));
            }
        });
        Some(Self { dir, log, _serving: serving })
    }

    /// The `host` option for a provider that uses this proxy.
    pub(crate) fn host(&self) -> (&'static str, Value) {
        let path: PathBuf = self.dir.path().join("proxy");
        ("host", json!(format!("unix://{}", path.display())))
    }

    /// The requests so far whose path starts with `prefix`, such as `POST /containers/ID/stop 204`.
    pub(crate) fn requests(&self, prefix: &str) -> Vec<String> {
        let log = self.log.0.lock().unwrap();
        let lines = log.iter().map(|(what, status)| {
            format!("{what} {}", status.map_or_else(|| "-".to_owned(), |status| status.to_string()))
        });
        lines
            .filter(|line| line.split(' ').nth(1).is_some_and(|path| path.starts_with(prefix)))
            .collect()
    }

    /// Clears the recorded requests.
    pub(crate) fn clear(&self) {
        self.log.0.lock().unwrap().clear();
    }
}

impl Log {
    /// Records a request if `bytes` start one, and returns its index.
    fn request(&self, bytes: &[u8]) -> Option<usize> {
        let text = String::from_utf8_lossy(bytes);
        let mut words = text.split(' ');
        let (method, path) = (words.next()?, words.next()?);
        if !["GET", "POST", "DELETE"].contains(&method) {
            return None;
        }
        let path = path.split('?').next()?.trim_start_matches("/v1.41");
        let is_id = |part: &str| part.len() == 64 && part.bytes().all(|b| b.is_ascii_hexdigit());
        let parts = path.split('/').map(|part| if is_id(part) { "ID" } else { part });
        let what = format!("{method} {}", parts.collect::<Vec<_>>().join("/"));
        let mut log = self.0.lock().unwrap();
        log.push((what, None));
        Some(log.len() - 1)
    }

    /// Records the response status of request `nth`.
    fn response(&self, nth: usize, bytes: &[u8]) {
        let status = bytes.strip_prefix(b"HTTP/1.1 ").and_then(|rest| rest.get(..3));
        let status = status.and_then(|digits| std::str::from_utf8(digits).ok()?.parse().ok());
        if let Some((_, recorded)) = self.0.lock().unwrap().get_mut(nth) {
            *recorded = recorded.or(status);
        }
    }
}

/// Forwards one connection. Assumes that requests are not pipelined.
async fn forward(client: UnixStream, log: Arc<Log>) {
    let Ok(engine) = UnixStream::connect(SOCKET).await else { return };
    let ((mut from, mut back), (mut responses, mut to)) =
        (client.into_split(), engine.into_split());
    let last = Mutex::new(None);
    let request = copy(&mut from, &mut to, |bytes| {
        if let Some(nth) = log.request(bytes) {
            *last.lock().unwrap() = Some(nth);
        }
    });
    let response = copy(&mut responses, &mut back, |bytes| {
        if let Some(nth) = *last.lock().unwrap() {
            log.response(nth, bytes);
        }
    });
    // Close both directions when either side disconnects.
    tokio::select! {
        () = request => {}
        () = response => {}
    }
}

async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    mut seen: impl FnMut(&[u8]),
) {
    let mut bytes = vec![0; 64 * 1_024];
    while let Ok(n @ 1..) = from.read(&mut bytes).await {
        seen(&bytes[..n]);
        if to.write_all(&bytes[..n]).await.is_err() {
            return;
        }
    }
}
