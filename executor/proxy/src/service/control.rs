//! The driver's side of a proxy's control socket.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::{
        fs::DirBuilderExt as _,
        net::{UnixListener, UnixStream},
    },
    path::{Path, PathBuf},
    time::Duration,
};

use executor_os::sockets::SocketPath;
use executor_util::task::spawn_blocking;

use crate::{
    daemon::{
        SOCKET,
        client::{self, is_absence},
    },
    protocol::{Command, Reply, Request},
    spawn::{kill_proxy, spawn_proxy},
};

/// How long a proxy may take to answer. It is exceeded only if the process is stopped.
const REPLY_TIMEOUT: Duration = Duration::from_secs(4);

/// The proxy of one service, whether or not it is running.
#[derive(Clone, Debug)]
pub(super) struct Proxy {
    pub(super) dir: PathBuf,
}

impl Proxy {
    /// Sends a request. Returns `None` if the proxy is not running.
    pub(super) async fn request(&self, request: &Request) -> io::Result<Option<Reply>> {
        let extra = if let Command::Drain { limits, .. } = request.command {
            limits.longest()
        } else {
            Duration::ZERO
        };
        let limit = REPLY_TIMEOUT + extra;
        client::with_retries(limit, || self.exchange(request)).await
    }

    /// Sends a request once, and waits without a limit.
    pub(super) async fn exchange(&self, request: &Request) -> io::Result<Option<Reply>> {
        client::exchange(&self.dir, request).await
    }

    /// Starts the proxy unless it is running, and returns true if it did. It takes requests at once.
    pub(super) async fn start(&self) -> io::Result<bool> {
        let dir = self.dir.clone();
        spawn_blocking(move || start_in(&dir)).await?
    }

    pub(super) fn is_running(&self) -> bool {
        SocketPath::new(&self.dir, SOCKET).is_ok_and(|socket| UnixStream::connect(&socket).is_ok())
    }

    /// Kills a proxy that does not answer.
    pub(super) fn kill(&self) -> io::Result<()> {
        kill_proxy(&self.dir)
    }
}

fn start_in(path: &Path) -> io::Result<bool> {
    DirBuilder::new().mode(0o700).recursive(true).create(path)?;
    let dir = File::open(path)?;
    let socket = SocketPath::new(path, SOCKET)?;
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
