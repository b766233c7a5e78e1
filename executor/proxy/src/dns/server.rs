//! Receives queries over UDP and TCP.

use std::{io, net::SocketAddr, time::Duration};

use executor_util::task::SpawnBoxed as _;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream, UdpSocket},
    sync::watch,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::answer::respond;
use crate::{listeners::ACCEPT_PAUSE, protocol::Zone};

/// The most TCP connections at a time.
const CONNECTIONS_MAX: usize = 128;
/// How long a TCP connection may last.
const CONNECTION_TIME: Duration = Duration::from_secs(5);
/// The longest query over UDP.
const QUERY_MAX: usize = 4_096;

type Zones = watch::Receiver<Zone>;

/// A DNS server, which has no socket until `listen` is called.
#[derive(Default)]
pub(crate) struct Dns {
    zone: watch::Sender<Zone>,
    address: Option<SocketAddr>,
    tasks: JoinSet<()>,
}

impl Dns {
    pub(crate) const fn is_listening(&self) -> bool {
        self.address.is_some()
    }

    /// Answers from `zone` from now on, unless a later one has arrived.
    pub(crate) fn replace(&self, zone: Zone) {
        if zone.version > self.zone.borrow().version {
            self.zone.send_replace(zone);
        }
    }

    /// Listens on `address` in place of the previous one.
    pub(crate) async fn listen(&mut self, address: SocketAddr) -> io::Result<()> {
        if self.address != Some(address) {
            self.address = None;
            self.tasks.shutdown().await;
            let (udp, tcp) = (UdpSocket::bind(address).await?, TcpListener::bind(address).await?);
            self.tasks.spawn_boxed(serve_udp(udp, self.zone.subscribe()));
            self.tasks.spawn_boxed(serve_tcp(tcp, self.zone.subscribe()));
            self.address = Some(address);
        }
        Ok(())
    }
}

async fn serve_udp(socket: UdpSocket, zones: Zones) {
    let mut buffer = vec![0; QUERY_MAX];
    loop {
        let Ok((length, client)) = socket.recv_from(&mut buffer).await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let response = respond(&zones.borrow(), &buffer[..length], true);
        if let Some(response) = response {
            drop(socket.send_to(&response, client).await);
        }
    }
}

async fn serve_tcp(listener: TcpListener, zones: Zones) {
    let mut connections = JoinSet::new();
    loop {
        if connections.len() >= CONNECTIONS_MAX {
            connections.join_next().await;
        }
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.spawn_boxed(timeout(CONNECTION_TIME, converse(stream, zones.clone())));
            }
            Err(_) => sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Answers queries until the client closes the connection. Each message follows its length.
async fn converse(mut stream: TcpStream, zones: Zones) -> io::Result<()> {
    loop {
        let mut query = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut query).await?;
        let response = respond(&zones.borrow(), &query, false).ok_or(io::ErrorKind::InvalidData)?;
        let length = u16::try_from(response.len()).map_err(io::Error::other)?;
        stream.write_all(&[&length.to_be_bytes()[..], &response].concat()).await?;
    }
}
