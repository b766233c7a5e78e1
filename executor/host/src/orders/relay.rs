//! Passes a driver's standing orders to the keeper, and starts one if that is needed.

use std::{
    fs::{self},
    io,
    os::{
        fd::OwnedFd,
        unix::{net::UnixListener, process::CommandExt as _},
    },
    process::{Command, Stdio},
    time::Duration,
};

use executor_os::sockets::SocketPath;
use executor_proxy::daemon::{SOCKET, client::exchange};
use executor_remote::wire::calls::{Hello, SuppliedOrder};
use executor_util::atomic_file::if_found;
use executor_volume::create_private_dir;
use reconciler_model::id::Fence;
use tokio::time::timeout;

use super::keeper::{self, Request, Table};
use crate::{hold::on_host, providers::Host};

/// A keeper that does not answer within this time is replaced.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Makes the leases of `orders` ready for restarts. It must run before any later call begins, so that
/// a stop which follows has the last word.
pub(crate) fn arm(host: &Host, fence: Fence, orders: &[SuppliedOrder]) -> io::Result<()> {
    if orders.is_empty() {
        return Ok(());
    }
    admit(host, fence)?;
    orders.iter().try_for_each(|one| host.orders.arm(&one.order.lease.id))
}

/// Returns false if no keeper has orders under `fence`.
pub(crate) async fn renew(host: &Host, fence: Fence) -> io::Result<bool> {
    let request = Request { fence: on_host(fence, host.hold.base()?), table: None };
    Ok(ask(host, &request).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "the keeper does not answer");
        false
    }))
}

/// Replaces the keeper's orders. Each driver gets a new keeper, which therefore has the driver's build.
pub(crate) async fn give(host: &Host, fence: Fence, orders: Vec<SuppliedOrder>) -> io::Result<()> {
    let has_keeper = renew(host, fence).await?;
    let has_gateway = executor_gateway::has_entry(host.top()?, host.hello.run);
    if orders.is_empty() && !has_gateway && !has_keeper {
        // The keeper of an earlier driver may still have a job's former limit. The new fence ends it.
        if host.orders.dir().join(SOCKET).exists() {
            admit(host, fence)?;
        }
        return Ok(());
    }
    let fence = admit(host, fence)?;
    super::stop::prepare(host).await;
    for supplied in &orders {
        host.note_stop(&supplied.order.lease, &supplied.supplies);
    }
    if !has_keeper {
        start_keeper(host)?;
    }
    // The keeper is no connection of the driver, so a newer one must not shut it out.
    let hello = Hello { connection: (keeper::NAME.to_owned(), 1), ..host.hello.clone() };
    if ask(host, &Request { fence, table: Some(Table { hello, orders }) }).await? {
        Ok(())
    } else {
        Err(io::Error::other("the keeper has not taken the standing orders"))
    }
}

/// Records a driver's fence, and returns it as the host counts it.
fn admit(host: &Host, fence: Fence) -> io::Result<Fence> {
    let fence = host.hold.admit(fence)?;
    host.directory.claim()?;
    host.directory.admit(fence).map_err(|failure| io::Error::other(failure.message.to_string()))?;
    Ok(fence)
}

async fn ask(host: &Host, request: &Request) -> io::Result<bool> {
    Ok(timeout(ANSWER_MAX, exchange(host.orders.dir(), request)).await?? == Some(true))
}

/// An earlier keeper exits when it finds its socket replaced.
fn start_keeper(host: &Host) -> io::Result<()> {
    let path = host.orders.dir();
    create_private_dir(path)?;
    let socket = SocketPath::new(path, SOCKET)?;
    if_found(fs::remove_file(&socket))?;
    // Unlike a proxy it keeps the environment, which nodes inherit and which names the Docker Engine.
    let mut child = Command::new(executor_os::executable::running())
        .arg0(keeper::NAME)
        .args(std::env::args_os().skip(1))
        .env(keeper::VARIABLE, "1")
        .current_dir(path)
        .stdin(OwnedFd::from(UnixListener::bind(&socket)?))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    std::thread::Builder::new().name("keeper-reaper".to_owned()).spawn(move || child.wait())?;
    Ok(())
}
