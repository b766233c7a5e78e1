//! Sends requests to the gateway of this machine, and starts or replaces it.

use std::{
    fs::{self},
    io::{self, Read as _},
    os::unix::net::UnixListener,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use executor_os::sockets::SocketPath;
use executor_proxy::{
    daemon::client::{exchange, with_retries},
    parts::bind,
};
use executor_util::{atomic_file::if_found, task::spawn_blocking};
use executor_volume::create_private_dir;
use reconciler_model::id::Uuid;
use tokio::time::{sleep, timeout};

use crate::{
    domain_check,
    entry::GATEWAY,
    http::access,
    protocol::{LEVEL, NEXT_SOCKET, Obstacle, Reply, Request},
    running,
    state::Stored,
};

/// How long a gateway may take to start and to answer.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);
/// A gateway that does not answer the simplest request within this time is frozen.
const FROZEN_AFTER: Duration = Duration::from_secs(8);

/// Levelhead's directory for this user. It is the one that a login over SSH uses by default, so
/// that local and remote runs share the gateway.
pub fn local_root() -> io::Result<PathBuf> {
    let home = std::env::home_dir().ok_or_else(|| io::Error::other("HOME is not set"))?;
    Ok(home.join(".levelhead"))
}

/// Like [`send`], for a request and a reply in JSON.
pub async fn send_encoded(root: &Path, request: &str) -> io::Result<String> {
    Ok(serde_json::to_string(&send(root, &serde_json::from_str(request)?).await?)?)
}

/// Sends `request` to the gateway below Levelhead's directory `root`.
pub async fn send(root: &Path, request: &Request) -> io::Result<Reply> {
    let dir = running::directory(root)?;
    let limit = if let Request::Drain { limits, .. } = request {
        REPLY_TIMEOUT + limits.longest()
    } else if let Request::Report(_) = request {
        FROZEN_AFTER
    } else {
        REPLY_TIMEOUT
    };
    if matches!(request, Request::Apply { .. } | Request::Remove { .. }) {
        kill_if_frozen(&dir).await?;
    }
    with_retries(limit, || send_once(&dir, request)).await
}

/// True if the gateway below `root` has a stored table of `run`, whether or not it is running.
pub fn has_entry(root: &Path, run: Uuid) -> bool {
    running::directory(root).is_ok_and(|dir| Stored::exists_for(&dir, run))
}

/// Removes the tables that `run` has for `host` from the gateway below `root`.
pub async fn remove_host(root: &Path, run: Uuid, host: &str) -> io::Result<()> {
    for Stored { member, .. } in Stored::all(&running::directory(root)?) {
        if member.run == run && member.host() == host {
            send(root, &Request::Remove { member, fence: None }).await?;
        }
    }
    Ok(())
}

/// Starts the gateway below `root` again if it is dead or frozen, and has a stored table of `run`.
pub async fn revive(root: &Path, run: Uuid) -> io::Result<()> {
    let dir = running::directory(root)?;
    if !Stored::exists_for(&dir, run) {
        return Ok(());
    }
    kill_if_frozen(&dir).await?;
    with_retries(REPLY_TIMEOUT, || ensure(&dir, false)).await
}

/// The next gateway starts with the stored tables of all runs.
async fn kill_if_frozen(dir: &Path) -> io::Result<()> {
    // The first wait may end because this process was paused too.
    for _ in 0..2 {
        match timeout(FROZEN_AFTER / 2, exchange::<Reply>(dir, &Request::Build)).await {
            // Its queue of connections is full.
            Ok(Err(error)) if error.kind() == io::ErrorKind::WouldBlock => {
                sleep(FROZEN_AFTER / 2).await;
            }
            Ok(_) => return Ok(()),
            Err(_elapsed) => {}
        }
    }
    let killed = async {
        while running::kill(dir)? {
            sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    };
    timeout(REPLY_TIMEOUT, killed).await?
}

/// True if something accepts a connection at the `HOST:PORT` within a few seconds.
pub async fn dial(address: &str) -> bool {
    let connecting = tokio::net::TcpStream::connect(address);
    matches!(timeout(Duration::from_secs(3), connecting).await, Ok(Ok(_)))
}

async fn send_once(dir: &Path, request: &Request) -> io::Result<Reply> {
    if let Request::Dial(address) = request {
        return Ok(if dial(address).await { Reply::Done } else { Reply::Absent });
    }
    if let Request::IsOpen(port) = request {
        return Ok(if domain_check::is_open(*port).await { Reply::Done } else { Reply::Absent });
    }
    if let Request::CheckDomains(member, services) = request {
        return Ok(domain_check::all(dir, member, services).await);
    }
    if let Request::AccessLog { run, after, limit } = *request {
        let dir = dir.to_owned();
        return spawn_blocking(move || access::read(&dir, run, after, limit))
            .await?
            .map(Reply::AccessLog);
    }
    if let Request::Apply { upgrades, .. } = request {
        ensure(dir, *upgrades).await?;
    }
    if let Some(reply) = exchange(dir, request).await? {
        return Ok(reply);
    }
    match request {
        Request::Apply { .. } => Err(io::Error::other("the gateway has exited")),
        Request::Remove { member, fence } => {
            let stored = Stored::all(dir).into_iter().find(|stored| stored.member == *member);
            match stored.and_then(|stored| stored.refuse_removal(*fence)) {
                Some(refusal) => Ok(refusal),
                None => Stored::remove(dir, member).map(|()| Reply::Done),
            }
        }
        Request::Check(run, ingress) => {
            let others = Stored::all(dir);
            let claimed = others.iter().find_map(|other| other.claim_against(*run, ingress));
            let unbound = || {
                let mut addresses = ingress.addresses();
                addresses.find_map(|(at, _)| {
                    bind(at).err().map(|error| Obstacle::cannot_bind(at, &error))
                })
            };
            Ok(claimed.or_else(unbound).map_or(Reply::Done, Reply::Refused))
        }
        Request::Report(_)
        | Request::Load(..)
        | Request::Drain { .. }
        | Request::AccessLog { .. }
        | Request::Dial(_)
        | Request::IsOpen(_)
        | Request::CheckDomains(..)
        | Request::Build
        | Request::HandOver => Ok(Reply::Absent),
    }
}

/// The device and inode of this program.
pub(crate) fn executable() -> io::Result<(u64, u64)> {
    executor_os::executable::file_id()
}

async fn is_good(dir: &Path, upgrades: bool) -> io::Result<bool> {
    let Some(Reply::Build(level, file)) = exchange(dir, &Request::Build).await? else {
        return Ok(false);
    };
    Ok(level > LEVEL || (level == LEVEL && (!upgrades || file == executable()?)))
}

/// Starts a gateway, unless one runs that need not be replaced.
async fn ensure(path: &Path, upgrades: bool) -> io::Result<()> {
    if is_good(path, upgrades).await? {
        return Ok(());
    }
    create_private_dir(path)?;
    // Two runs must not both start one. The lock ends with the file.
    let dir = executor_util::lock_file::open_dir(path)?;
    let dir = spawn_blocking(move || dir.lock().map(|()| dir)).await??;
    if is_good(path, upgrades).await? {
        return dir.unlock();
    }
    let path = path.to_owned();
    spawn_blocking(move || start(&path).and(dir.unlock())).await?
}

/// Starts this program as a gateway, and waits until that has taken over.
fn start(path: &Path) -> io::Result<()> {
    let socket = SocketPath::new(path, NEXT_SOCKET)?;
    if_found(fs::remove_file(&socket))?;
    let spawned = GATEWAY.spawn(path, UnixListener::bind(&socket)?, Stdio::piped())?;
    if spawned.stdout.is_some_and(|mut output| output.read_exact(&mut [0]).is_ok()) {
        return Ok(());
    }
    Err(io::Error::other(format!("the gateway did not start; see {}/proxy.log", path.display())))
}
