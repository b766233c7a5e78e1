//! The process on an SSH host that accepts the connections of nodes for a tunnel to the driver's
//! machine.
//!
//! It keeps their address valid across SSH connections. sshd cannot: it holds the port of a dead
//! connection until TCP gives up, and by default listens only where containers cannot reach it.
//!
//! It offers each connection to the host's gateway first, which needs no driver to deliver it.
//!
//! Its directory has a lock, the address, a socket for each SSH connection and a link to the current
//! one. It exits when the directory is removed.

use std::{
    fs::{self, File},
    io,
    net::{SocketAddr, TcpListener},
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::{
            fs::{FileTypeExt as _, MetadataExt as _, symlink},
            process::CommandExt as _,
        },
    },
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::LazyLock,
    time::Duration,
};

use executor_os::{fd_limit, ports::free_ports};
use executor_util::{lock_file, task};
use tokio::{
    io::{AsyncReadExt as _, copy_bidirectional},
    net::{TcpStream, UnixStream},
    time::{interval, sleep, timeout},
};

use crate::descriptors::send_socket;

const CURRENT: &str = "current";
/// The file with the run, a space, and the address of the driver's machine that the relay leads to.
const DESTINATION: &str = "destination";
/// The socket in a gateway's directory on which it takes connections from relays.
#[doc(hidden)]
pub const GATEWAY_SOCKET: &str = "relays.sock";
/// How long a connection waits for a tunnel that is being reopened.
const WAIT_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// The socket under the name that the machine had when the relay started.
static FIRST_GATEWAY_SOCKET: LazyLock<PathBuf> = LazyLock::new(gateway_socket);

/// The directory of this machine's gateway below Levelhead's directory `root`. Several machines may
/// share a home directory.
#[doc(hidden)]
pub fn gateway_dir(root: &Path) -> PathBuf {
    root.join("gateway").join(&*rustix::system::uname().nodename().to_string_lossy())
}

/// True if the relay in `dir` holds its lock.
#[doc(hidden)]
pub fn is_running(dir: &Path) -> bool {
    dir.is_dir() && matches!(lock_file::try_lock(&dir.join("lock")), Ok(None))
}

/// Lets the relay in `dir` offer its connections to the gateway, under the name `destination`.
#[doc(hidden)]
pub fn offer_as(dir: &Path, destination: &str) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    executor_util::atomic_file::replace_unsynced(&dir.join(DESTINATION), destination.as_bytes())
}

/// Points the relay in `dir` to `socket`, starts it unless it runs, and returns its address.
///
/// A port of 0 in `listen` means any. The relay is this program with the single argument `relay`.
///
/// # Errors
/// Fails if the directory cannot be written or the address is taken.
pub fn start(dir: &Path, listen: SocketAddr, socket: &str) -> io::Result<SocketAddr> {
    fs::create_dir_all(dir)?;
    lock_file::close_dir(dir)?;
    for entry in fs::read_dir(dir)?.flatten() {
        if entry.file_type()?.is_socket() && entry.file_name() != socket {
            fs::remove_file(entry.path())?;
        }
    }
    let next = dir.join(format!("{CURRENT}.{}", std::process::id()));
    symlink(socket, &next)?;
    fs::rename(next, dir.join(CURRENT))?;
    let saved = dir.join("address");
    let Some(lock) = lock_file::try_lock(&dir.join("lock"))? else {
        return fs::read_to_string(saved)?.parse().map_err(io::Error::other);
    };
    let listener = match listen.port() {
        0 => TcpListener::bind((listen.ip(), free_ports().next().unwrap_or(0)))?,
        _ => TcpListener::bind(listen)?,
    };
    let address = listener.local_addr()?;
    fs::write(saved, address.to_string())?;
    let mut relay = Command::new(executor_os::executable::running());
    relay.arg0("levelhead").arg("relay").current_dir(dir).process_group(0);
    relay.stdin(OwnedFd::from(listener)).stdout(lock).stderr(Stdio::null()).spawn()?;
    Ok(address)
}

/// Runs the relay that [`start`] has started, with the listener as its standard input and the lock
/// as its standard output.
///
/// # Errors
/// Fails if it was started in another way.
pub async fn serve() -> io::Result<()> {
    fd_limit::raise_own_limit();
    LazyLock::force(&FIRST_GATEWAY_SOCKET);
    let lock = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let listener = TcpListener::from(io::stdin().as_fd().try_clone_to_owned()?);
    listener.local_addr()?;
    listener.set_nonblocking(true)?;
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let mut checks = interval(Duration::from_secs(1));
    while lock.metadata()?.nlink() > 0 {
        tokio::select! {
            _ = checks.tick() => {}
            accepted = listener.accept() => match accepted {
                Ok((client, _)) => drop(task::spawn(pass_on(client))),
                // There may be no descriptor left.
                Err(_) => sleep(PAUSE).await,
            },
        }
    }
    Ok(())
}

fn gateway_socket() -> PathBuf {
    gateway_dir("../..".as_ref()).join(GATEWAY_SOCKET)
}

/// True if the gateway has taken over the connection.
async fn hand_over(client: &TcpStream) -> io::Result<bool> {
    let destination = fs::read_to_string(DESTINATION)?;
    let mut gateway = match UnixStream::connect(gateway_socket()).await {
        Ok(gateway) => gateway,
        Err(_may_be_renamed) => UnixStream::connect(&*FIRST_GATEWAY_SOCKET).await?,
    };
    send_socket(&gateway, client.as_fd(), &destination).await?;
    Ok(gateway.read_u8().await? == 1)
}

async fn pass_on(mut client: TcpStream) -> io::Result<()> {
    if matches!(hand_over(&client).await, Ok(true)) {
        return Ok(());
    }
    let connect = async {
        loop {
            match UnixStream::connect(CURRENT).await {
                Ok(tunnel) => return tunnel,
                Err(_) => sleep(PAUSE).await,
            }
        }
    };
    let mut tunnel = timeout(WAIT_MAX, connect).await?;
    client.set_nodelay(true)?;
    copy_bidirectional(&mut client, &mut tunnel).await.map(drop)
}
