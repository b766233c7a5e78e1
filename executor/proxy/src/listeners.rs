//! Accepts connections, as many at a time as the limit on open files allows.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use reconciler_core::desired::PortSpec;
use rustix::process::{Resource, getrlimit};
use tokio::{
    net::{TcpListener, TcpSocket},
    runtime::Handle,
    sync::Semaphore,
    task::JoinHandle,
};

use super::{log::log, pool::Pool, session};

/// The pause after `accept` failed, which usually means that the system is out of descriptors.
pub(super) const ACCEPT_PAUSE: Duration = Duration::from_millis(20);
/// Connections that wait to be accepted. The kernel lowers this to `net.core.somaxconn`.
const BACKLOG: u32 = 65_535;
/// Descriptors that are kept free for listeners, the control socket and files.
const SPARE_FILES: u64 = 48;
/// The most connections at a time, whatever the limit on open files.
const CONNECTIONS_MAX: u64 = 1 << 20;

/// The addresses on which the service listens.
pub(super) struct Listeners {
    traffic: Handle,
    pool: Arc<Pool>,
    /// A connection takes one permit for its two descriptors, so it can always reach a node.
    permits: Arc<Semaphore>,
    open: BTreeMap<SocketAddr, JoinHandle<()>>,
}

impl Listeners {
    pub(super) fn new(traffic: Handle, pool: Arc<Pool>) -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let permits = (files.saturating_sub(SPARE_FILES) / 2).clamp(1, CONNECTIONS_MAX);
        let permits = Arc::new(Semaphore::new(usize::try_from(permits).unwrap_or(1)));
        Self { traffic, pool, permits, open: BTreeMap::new() }
    }

    /// Listens on `address`, unless it does already.
    pub(super) fn open(&mut self, address: SocketAddr) -> io::Result<()> {
        if !self.open.contains_key(&address) {
            let _context = self.traffic.enter();
            let accept = accept(bind(address)?, Arc::clone(&self.pool), Arc::clone(&self.permits));
            self.open.insert(address, self.traffic.spawn(accept));
            log(format_args!("listening on {address}"));
        }
        Ok(())
    }

    /// Stops listening on the matching addresses. They are free when this returns.
    pub(super) async fn close(&mut self, matches: impl Fn(SocketAddr) -> bool) {
        let closed: Vec<_> = self.open.extract_if(.., |address, _| matches(*address)).collect();
        for (_, task) in closed {
            task.abort();
            drop(task.await);
        }
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) if address.ip() == PortSpec::EVERY_ADDRESS => {
            // The machine may have no IPv6.
            let Ok(socket) = TcpSocket::new_v6() else {
                return bind((Ipv4Addr::UNSPECIFIED, address.port()).into());
            };
            rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
            socket
        }
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    // Accepted connections inherit these two.
    socket.set_nodelay(true)?;
    socket.set_keepalive(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

async fn accept(listener: TcpListener, pool: Arc<Pool>, permits: Arc<Semaphore>) {
    loop {
        let Ok((client, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
        let pool = Arc::clone(&pool);
        tokio::spawn(async move {
            session::run(client, &pool).await;
            drop(permit);
        });
    }
}
