//! Accepts connections, as many at a time as the limit on open files allows.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    os::fd::AsFd,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use executor_util::task;
use reconciler_model::desired::PortSpec;
use rustix::{
    net::sockopt,
    process::{Resource, getrlimit},
};
use tokio::{
    net::{TcpListener, TcpSocket},
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinHandle,
    time::timeout,
};

use super::{log::log, pool::Pool, session};

/// The pause after `accept` failed, which usually means that the system is out of descriptors.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(20);
/// How often silent connections are checked while another waits for a descriptor.
const STARVED_PERIOD: Duration = Duration::from_millis(250);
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
    capacity: usize,
    /// Set when a connection had to wait for a descriptor.
    ran_out: Arc<AtomicBool>,
}

impl Listeners {
    pub(super) fn new(traffic: Handle, pool: Arc<Pool>) -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let permits = (files.saturating_sub(SPARE_FILES) / 2).clamp(1, CONNECTIONS_MAX);
        let capacity = usize::try_from(permits).unwrap_or(1);
        let permits = Arc::new(Semaphore::new(capacity));
        Self { traffic, pool, permits, open: BTreeMap::new(), capacity, ran_out: Arc::default() }
    }

    /// The number of connections at which the descriptors have run out since the last call, if any.
    pub(super) fn take_shortage(&self) -> Option<usize> {
        self.ran_out.swap(false, Ordering::Relaxed).then_some(self.capacity)
    }

    pub(super) fn is_open(&self, address: SocketAddr) -> bool {
        self.open.contains_key(&address)
    }

    /// Listens on `address`, unless it does already.
    pub(super) fn open(&mut self, address: SocketAddr) -> io::Result<()> {
        if !self.open.contains_key(&address) {
            let _context = self.traffic.enter();
            let (pool, permits) = (Arc::clone(&self.pool), Arc::clone(&self.permits));
            let accept = accept(bind(address)?, pool, permits, Arc::clone(&self.ran_out));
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

/// Listens on `address`, with the options that accepted connections need.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) if address.ip() == PortSpec::EVERY_ADDRESS => {
            // The machine may have no IPv6.
            let Ok(socket) = TcpSocket::new_v6() else {
                return bind((Ipv4Addr::UNSPECIFIED, address.port()).into());
            };
            sockopt::set_ipv6_v6only(&socket, false)?;
            socket
        }
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    // Accepted connections inherit these.
    socket.set_nodelay(true)?;
    keep_alive(&socket)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Makes the kernel notice within two minutes that the peer is gone.
pub fn keep_alive(socket: &impl AsFd) -> io::Result<()> {
    sockopt::set_socket_keepalive(socket, true)?;
    sockopt::set_tcp_keepidle(socket, Duration::from_mins(1))?;
    sockopt::set_tcp_keepintvl(socket, Duration::from_secs(15))?;
    Ok(sockopt::set_tcp_keepcnt(socket, 4)?)
}

async fn accept(
    listener: TcpListener,
    pool: Arc<Pool>,
    permits: Arc<Semaphore>,
    ran_out: Arc<AtomicBool>,
) {
    loop {
        let client = match listener.accept().await {
            Ok((client, _)) => client,
            Err(error) => {
                let is_short = matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE));
                ran_out.fetch_or(is_short, Ordering::Relaxed);
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let permit = match Arc::clone(&permits).try_acquire_owned() {
            Ok(permit) => permit,
            Err(_none_left) => wait_for_permit(&pool, &permits, &ran_out).await,
        };
        let pool = Arc::clone(&pool);
        task::spawn(async move {
            session::run(client, &pool).await;
            drop(permit);
        });
    }
}

/// Waits until a connection ends, and meanwhile has the silent ones closed.
async fn wait_for_permit(
    pool: &Pool,
    permits: &Arc<Semaphore>,
    ran_out: &AtomicBool,
) -> OwnedSemaphorePermit {
    let _starved = pool.starve();
    loop {
        ran_out.store(true, Ordering::Relaxed);
        if let Ok(Ok(permit)) = timeout(STARVED_PERIOD, Arc::clone(permits).acquire_owned()).await {
            return permit;
        }
        pool.wake();
    }
}
