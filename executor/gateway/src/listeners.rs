//! The ports of a gateway. A newer gateway gets the very sockets, so no connection is refused.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    os::fd::{AsFd as _, OwnedFd},
    sync::{Arc, Mutex},
};

use executor_proxy::parts::{ACCEPT_PAUSE, bind, log, receive_socket, send_socket};
use executor_util::{mutex::locked, task};
use reconciler_model::desired::PortSpec;
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpListener, TcpStream, UnixStream},
    runtime::Handle,
    task::JoinHandle,
    time::sleep,
};

use crate::{
    http::{connection::Port, routes::Routes},
    inlet,
    protocol::{Obstacle, PEER_PORTS},
    state::Shared,
};

/// An address, and whether it is for HTTPS.
type Purpose = (SocketAddr, bool);

struct Listener {
    address: SocketAddr,
    socket: Arc<TcpListener>,
    task: JoinHandle<()>,
}

pub(crate) struct Listeners {
    traffic: Handle,
    shared: Arc<Shared>,
    web: BTreeMap<Purpose, Listener>,
    routes: BTreeMap<Purpose, Arc<Mutex<Arc<Routes>>>>,
    peers: Option<Listener>,
    /// The sockets of the previous gateway that are not in use yet.
    inherited: BTreeMap<SocketAddr, OwnedFd>,
}

impl Listener {
    /// The port is free when this returns.
    async fn close(self) {
        self.task.abort();
        drop(self.task.await);
    }
}

impl Listeners {
    pub(crate) fn new(traffic: Handle, shared: Arc<Shared>) -> Self {
        let (web, routes, inherited) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { traffic, shared, web, routes, peers: None, inherited }
    }

    pub(crate) async fn inherit(&mut self, from: &UnixStream) -> io::Result<()> {
        while let Some((socket, label)) = receive_socket(from).await? {
            self.inherited.insert(label.parse().map_err(io::Error::other)?, socket);
        }
        Ok(())
    }

    pub(crate) async fn bequeath(&self, to: &mut UnixStream) -> io::Result<()> {
        for listener in self.web.values().chain(&self.peers) {
            send_socket(to, listener.socket.as_fd(), &listener.address.to_string()).await?;
        }
        to.shutdown().await
    }

    pub(crate) async fn stop_accepting(&mut self) {
        for listener in std::mem::take(&mut self.web).into_values().chain(self.peers.take()) {
            listener.close().await;
        }
    }

    pub(crate) fn peer_port(&self) -> Option<u16> {
        self.peers.as_ref().map(|listener| listener.address.port())
    }

    pub(crate) fn has(&self, address: SocketAddr) -> bool {
        self.web.keys().any(|(open, _)| *open == address)
    }

    /// Why the address could not be opened now.
    pub(crate) fn check(&self, address: SocketAddr, is_tls: bool) -> Option<Obstacle> {
        let is_open = self.web.contains_key(&(address, is_tls));
        let error = (!is_open).then(|| bind(address))?.err()?;
        Some(Obstacle::cannot_bind(address, &error))
    }

    /// Listens on exactly these addresses, and returns those that failed.
    pub(crate) async fn set(
        &mut self,
        wanted: BTreeMap<Purpose, Routes>,
        has_inlets: bool,
    ) -> BTreeMap<Purpose, Obstacle> {
        for (_, routes) in self.routes.extract_if(.., |it, _| !wanted.contains_key(it)) {
            *locked(&routes) = Arc::default();
        }
        let unwanted = self.web.extract_if(.., |it, _| !wanted.contains_key(it)).map(|(_, it)| it);
        for listener in unwanted.chain(self.peers.take_if(|_| !has_inlets)).collect::<Vec<_>>() {
            listener.close().await;
        }
        let (mut failed, is_retired) = (BTreeMap::new(), self.shared.is_retired());
        for (purpose @ (address, is_tls), routes) in wanted {
            let current = Arc::clone(self.routes.entry(purpose).or_default());
            *locked(&current) = Arc::new(routes);
            if is_retired || self.web.contains_key(&purpose) {
                continue;
            }
            let port = Port::new(current, is_tls, Arc::clone(&self.shared));
            match port.and_then(|port| {
                self.open(address, true, move |it, from| Arc::clone(&port).serve(it, from))
            }) {
                Ok(listener) => drop(self.web.insert(purpose, listener)),
                Err(error) => drop(failed.insert(purpose, Obstacle::cannot_bind(address, &error))),
            }
        }
        if has_inlets && !is_retired && self.peers.is_none() {
            self.open_for_peers();
        }
        self.inherited.clear();
        failed
    }

    /// Prefers the port that the other hosts were told, since they learn a new one only from a driver.
    fn open_for_peers(&mut self) {
        const FILE: &str = "peer-port";
        let earlier = std::fs::read_to_string(FILE).ok().and_then(|text| text.parse().ok());
        self.peers = earlier.into_iter().chain(PEER_PORTS).find_map(|port| {
            let shared = Arc::clone(&self.shared);
            let serve = move |stream, _| inlet::serve(stream, Arc::clone(&shared));
            self.open((PortSpec::EVERY_ADDRESS, port).into(), false, serve).ok()
        });
        if let Some(port) = self.peer_port() {
            drop(std::fs::write(FILE, port.to_string()));
        }
    }

    fn open<F: Future<Output = io::Result<()>> + Send + 'static>(
        &mut self,
        address: SocketAddr,
        is_for_visitors: bool,
        serve: impl Fn(TcpStream, SocketAddr) -> F + Send + 'static,
    ) -> io::Result<Listener> {
        let _context = self.traffic.enter();
        let socket = Arc::new(match self.inherited.remove(&address) {
            Some(socket) => TcpListener::from_std(socket.into())?,
            None => bind(address)?,
        });
        let (listener, shared) = (Arc::clone(&socket), Arc::clone(&self.shared));
        let task = self.traffic.spawn(async move {
            loop {
                let (stream, from) = match listener.accept().await {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        shared.clients.note_error(&error);
                        sleep(ACCEPT_PAUSE).await;
                        continue;
                    }
                };
                // Another host that waited for its heartbeat would take this one for dead.
                while is_for_visitors && shared.is_full() {
                    shared.clients.make_room();
                    sleep(ACCEPT_PAUSE).await;
                }
                let served = serve(stream, from);
                let open = shared.connection();
                task::spawn(async move { drop((served.await, open)) });
            }
        });
        log(format_args!("listening on {address}"));
        Ok(Listener { address, socket, task })
    }
}
