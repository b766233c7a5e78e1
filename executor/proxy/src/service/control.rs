//! The driver's side of a proxy's control socket.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::{
        fd::AsRawFd as _,
        unix::{
            fs::DirBuilderExt as _,
            net::{UnixListener, UnixStream},
        },
    },
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{
    protocol::{Command, Reply, Request, SOCKET},
    spawn::{kill_proxy, spawn_proxy},
};

/// How long a proxy may take to answer. It is exceeded only if the process is stopped.
const REPLY_TIMEOUT: Duration = Duration::from_secs(4);
/// A request fails if it reaches a proxy that is just exiting, so it is tried this many times.
const TRIES: u32 = 5;
/// The pause between those tries.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// The proxy of one service, whether or not it is running.
#[derive(Clone, Debug)]
pub(super) struct Proxy {
    pub(super) dir: PathBuf,
}

/// A short path to the socket in `dir`, because the address of a socket is limited to 108 bytes.
fn socket_in(dir: &File) -> PathBuf {
    format!("/proc/self/fd/{}/{SOCKET}", dir.as_raw_fd()).into()
}

/// True if an error of `connect` proves that no proxy listens.
fn is_absence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
}

impl Proxy {
    /// Sends a request. Returns `None` if the proxy is not running.
    pub(super) async fn request(&self, request: &Request) -> io::Result<Option<Reply>> {
        let extra =
            if let Command::Drain { limit_ms, .. } = request.command { limit_ms } else { 0 };
        let exchange = async {
            for _ in 1..TRIES {
                match self.exchange(request).await {
                    Ok(reply) => return Ok(reply),
                    Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
                }
            }
            self.exchange(request).await
        };
        tokio::time::timeout(REPLY_TIMEOUT + Duration::from_millis(extra), exchange).await?
    }

    /// Sends a request once, and waits without a limit.
    pub(super) async fn exchange(&self, request: &Request) -> io::Result<Option<Reply>> {
        let connect = async {
            let dir = File::open(&self.dir)?;
            tokio::net::UnixStream::connect(socket_in(&dir)).await
        };
        let mut stream = match connect.await {
            Err(error) if is_absence(&error) => return Ok(None),
            stream => stream?,
        };
        stream.write_all(format!("{}\n", serde_json::to_string(request)?).as_bytes()).await?;
        let mut line = String::new();
        stream.read_to_string(&mut line).await?;
        Ok(Some(serde_json::from_str(&line)?))
    }

    /// Starts the proxy unless it is running, and returns true if it did. It takes requests at once.
    pub(super) async fn start(&self) -> io::Result<bool> {
        let dir = self.dir.clone();
        tokio::task::spawn_blocking(move || start_in(&dir)).await?
    }

    pub(super) fn is_running(&self) -> bool {
        File::open(&self.dir).is_ok_and(|dir| UnixStream::connect(socket_in(&dir)).is_ok())
    }

    /// Kills a proxy that does not answer.
    pub(super) fn kill(&self) -> io::Result<()> {
        kill_proxy(&self.dir)
    }
}

fn start_in(path: &Path) -> io::Result<bool> {
    DirBuilder::new().mode(0o700).recursive(true).create(path)?;
    let dir = File::open(path)?;
    let socket = socket_in(&dir);
    let start = || {
        match UnixStream::connect(&socket) {
            Err(error) if is_absence(&error) => drop(fs::remove_file(&socket)),
            running => return running.map(|_| false),
        }
        spawn_proxy(path, UnixListener::bind(&socket)?).map(|()| true)
    };
    // Two drivers must not both start one.
    dir.lock()?;
    let started = start();
    dir.unlock()?;
    started
}
