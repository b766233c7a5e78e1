//! A minimal image registry on the loopback address, which a local engine uses without TLS.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    net::SocketAddr,
    os::unix::fs::symlink,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use ring::digest::{SHA256, digest};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    task::JoinSet,
};

const MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
const CONFIG: &str = "application/vnd.docker.container.image.v1+json";
const LAYER: &str = "application/vnd.docker.image.rootfs.diff.tar.gzip";

/// The registry, which listens until it is dropped.
pub(crate) struct Registry {
    address: SocketAddr,
    contents: Arc<Contents>,
    _serving: JoinSet<()>,
}

/// The manifest and blobs of the registry's only image.
struct Contents {
    manifest: Vec<u8>,
    blobs: BTreeMap<String, Vec<u8>>,
    manifest_requests: AtomicUsize,
}

impl Registry {
    /// Starts a registry with one busybox image.
    pub(crate) async fn open() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let contents = Arc::new(Contents::filled(&address.to_string()));
        let (mut serving, held) = (JoinSet::new(), Arc::clone(&contents));
        serving.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream, Arc::clone(&held)));
            }
        });
        Self { address, contents, _serving: serving }
    }

    /// The name of that image.
    pub(crate) fn image(&self) -> String {
        format!("{}/levelhead-test/pulled:1", self.address)
    }

    /// The name of an image that does not exist.
    pub(crate) fn missing(&self) -> String {
        format!("{}/levelhead-test/missing:1", self.address)
    }

    /// The name of an image whose requests never get a response.
    pub(crate) fn slow(&self) -> String {
        format!("{}/levelhead-test/slow:1", self.address)
    }

    /// The number of requests for the image's manifest.
    pub(crate) fn manifest_requests(&self) -> usize {
        self.contents.manifest_requests.load(Ordering::SeqCst)
    }
}

impl Contents {
    /// `mark` makes the image unique, so that the engine has not cached it.
    fn filled(mark: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("bin")).unwrap();
        fs::copy("/bin/busybox", root.path().join("bin/busybox")).unwrap();
        symlink("busybox", root.path().join("bin/sleep")).unwrap();
        fs::write(root.path().join("mark"), mark).unwrap();
        let tar = Command::new("tar").arg("-C").arg(root.path()).args(["-c", "."]).output();
        let layer = tar.unwrap().stdout;
        let config = json!({
            "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
            "os": "linux",
            "config": { "Env": ["PATH=/bin"] },
            "rootfs": { "type": "layers", "diff_ids": [digest_of(&layer)] },
        });
        let config = serde_json::to_vec(&config).unwrap();
        let part = |kind: &str, bytes: &[u8]| json!({ "mediaType": kind, "size": bytes.len(), "digest": digest_of(bytes) });
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": part(CONFIG, &config),
            "layers": [part(LAYER, &layer)],
        });
        let manifest = serde_json::to_vec(&manifest).unwrap();
        let blobs = [config, layer].into_iter().map(|bytes| (digest_of(&bytes), bytes)).collect();
        Self { manifest, blobs, manifest_requests: AtomicUsize::new(0) }
    }

    /// The status, content type and body for `path`, or `None` if the request should hang.
    fn at(&self, path: &str) -> Option<(u16, &str, &[u8])> {
        if path == "/v2/" {
            return Some((200, "application/json", b"{}"));
        }
        if path.starts_with("/v2/levelhead-test/slow/") {
            return None;
        }
        let blob = path.strip_prefix("/v2/levelhead-test/pulled/blobs/");
        if let Some(bytes) = blob.and_then(|digest| self.blobs.get(digest)) {
            return Some((200, "application/octet-stream", bytes));
        }
        if path.starts_with("/v2/levelhead-test/pulled/manifests/") {
            self.manifest_requests.fetch_add(1, Ordering::SeqCst);
            return Some((200, MANIFEST, &self.manifest));
        }
        let unknown = br#"{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}"#;
        Some((404, "application/json", unknown))
    }
}

/// The content digest of `bytes`.
fn digest_of(bytes: &[u8]) -> String {
    let mut hex = String::new();
    for byte in digest(&SHA256, bytes).as_ref() {
        write!(hex, "{byte:02x}").unwrap();
    }
    format!("sha256:{hex}")
}

/// Serves one request. A TLS handshake is rejected immediately, so that the engine falls back to
/// HTTP.
async fn serve(mut stream: TcpStream, contents: Arc<Contents>) {
    let mut head: Vec<u8> = Vec::new();
    while !head.windows(4).any(|four| four == b"\r\n\r\n") {
        if head.first().is_some_and(|first| !first.is_ascii_uppercase()) {
            break;
        }
        if stream.read_buf(&mut head).await.unwrap_or(0) == 0 {
            return;
        }
    }
    let head = String::from_utf8_lossy(&head).into_owned();
    let mut words = head.split(' ');
    let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let (status, kind, bytes) = match method {
        "GET" | "HEAD" => match contents.at(path) {
            Some(found) => found,
            // Hang until the client disconnects or the registry is dropped.
            None => return std::future::pending().await,
        },
        _ => (400, "text/plain", b"this is not understood".as_slice()),
    };
    let response_head = format!(
        "HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\nContent-Length: {}\r\n\
         Docker-Content-Digest: {}\r\nConnection: close\r\n\r\n",
        bytes.len(),
        digest_of(bytes),
    );
    let body = if method == "HEAD" { &[] } else { bytes };
    // The client may have disconnected.
    drop(stream.write_all(&[response_head.as_bytes(), body].concat()).await);
}
