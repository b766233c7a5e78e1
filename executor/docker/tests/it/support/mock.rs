//! A scripted engine on a Unix socket, for behaviour that the local engine does not have.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{UnixListener, UnixStream},
    task::JoinSet,
};

/// A request: its method and target, such as `GET /v1.41/info`, and its JSON body.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) line: String,
    pub(crate) body: Value,
}

type Script = dyn Fn(&Request) -> Option<(u16, Value)> + Send + Sync;

/// The engine, which listens until it is dropped.
pub(crate) struct Mock {
    dir: TempDir,
    requests: Arc<Mutex<Vec<Request>>>,
    _serving: JoinSet<()>,
}

impl Mock {
    /// Responds by `script`. Where that returns `None`, the engine has every image and no
    /// container.
    pub(crate) fn new(
        script: impl Fn(&Request) -> Option<(u16, Value)> + Send + Sync + 'static,
    ) -> Self {
        let dir = TempDir::new().unwrap();
        let listener = UnixListener::bind(dir.path().join("engine")).unwrap();
        let (mut serving, requests) = (JoinSet::new(), Arc::<Mutex<Vec<Request>>>::default());
        let log = Arc::clone(&requests);
        serving.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // A client that hangs up needs no response.
                drop(serve(stream, &script, &log).await);
            }
        });
        Self { dir, requests, _serving: serving }
    }

    /// The option of a provider that uses this engine.
    pub(crate) fn host(&self) -> (&'static str, Value) {
        ("host", json!(format!("unix://{}", self.dir.path().join("engine").display())))
    }

    /// The requests so far whose line contains `part`.
    pub(crate) fn requests(&self, part: &str) -> Vec<Request> {
        let all = self.requests.lock().unwrap();
        all.iter().filter(|request| request.line.contains(part)).cloned().collect()
    }
}

async fn serve(
    stream: UnixStream,
    script: &Script,
    log: &Mutex<Vec<Request>>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head).await? > "\r\n".len() {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    let line = head.split(" HTTP/").next().unwrap_or_default().to_owned();
    let request = Request { line, body: serde_json::from_slice(&body).unwrap_or_default() };
    log.lock().unwrap().push(request.clone());
    let (status, body) = script(&request).unwrap_or_else(|| fallback(&request.line));
    let body = format!("{body}\n");
    let response = format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await
}

fn fallback(line: &str) -> (u16, Value) {
    let has = |part| line.contains(part);
    if has("/version") {
        (200, json!({"ApiVersion": "1.41", "Os": "linux", "Arch": "amd64"}))
    } else if has("/containers/json") {
        (200, json!([]))
    } else if has("/containers/create") {
        (201, json!({"Id": "made", "Warnings": []}))
    } else if has("/containers/") {
        (404, json!({"message": "No such container"}))
    } else if has("/volumes/create") {
        let volume = json!({"Name": "", "Driver": "", "Mountpoint": "", "Labels": {}, "Scope": "local", "Options": {}});
        (201, volume)
    } else {
        (200, json!({"Id": "sha256:ab"}))
    }
}
