//! The gateway of another host, as this one calls it.
//!
//! After the handshake the caller sends a line with the member's name and, for a node, its attempt
//! and port. The callee answers with [`ACCEPTED`] or closes. Without a node it then echoes each byte,
//! which shows within seconds that its machine is gone.

use std::{
    io,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use executor_plugin::BoxFuture;
use executor_proxy::parts::{Route, Stream, Way, keep_alive, log};
use executor_util::mutex::locked;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    runtime::Handle,
    sync::watch,
    task::JoinHandle,
    time::{sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{expelled, tls::Identity};

pub(crate) const ACCEPTED: u8 = 1;
/// How long a host may take to accept a connection. It allows one retransmission.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long it may then take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// The pause between two heartbeats, and between two tries to reach a host that is down.
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone)]
struct Target {
    member: String,
    address: String,
    identity: Arc<Identity>,
}

pub(crate) struct Peer {
    name: String,
    /// Where it is, and the task that watches it there.
    target: Mutex<Option<(Target, JoinHandle<()>)>>,
    /// The result of the last check. `None` before the first.
    health: watch::Sender<Option<Result<(), String>>>,
}

impl Target {
    async fn open(&self, node: &str) -> io::Result<TlsStream<TcpStream>> {
        let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer");
        let stream =
            timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.address)).await.map_err(silent)??;
        stream.set_nodelay(true)?;
        keep_alive(&stream)?;
        let greet = async {
            let connector = TlsConnector::from(Arc::clone(&self.identity.client));
            let mut stream = connector.connect(self.identity.name.clone(), stream).await?;
            stream.write_all(format!("{}{node}\n", self.member).as_bytes()).await?;
            stream.flush().await?;
            let mut answer = stream.read_u8().await;
            if matches!(answer, Ok(expelled::EXPELLED)) {
                expelled::hear(&mut stream, self.identity.run).await?;
                answer = stream.read_u8().await;
            }
            if matches!(answer, Ok(ACCEPTED)) {
                return Ok(stream);
            }
            Err(io::Error::other("the gateway there refused the connection"))
        };
        timeout(ANSWER_TIMEOUT, greet).await.map_err(silent)?
    }

    /// Keeps the health of `peer` current. Only a failure to connect makes it down, so a gateway
    /// that is replaced never is.
    async fn watch(self, peer: Weak<Peer>) {
        loop {
            let opened = self.open("").await;
            let Some(peer) = peer.upgrade() else { return };
            let health = opened.as_ref().map(drop).map_err(ToString::to_string);
            let before = peer.health.send_replace(Some(health.clone()));
            match (before, health) {
                (None | Some(Ok(())), Err(why)) => {
                    log(format_args!("cannot reach {} at {}: {why}", self.member, self.address));
                }
                (Some(Err(_)), Ok(())) => log(format_args!("reached {} again", self.member)),
                _ => {}
            }
            drop(peer);
            sleep(PAUSE).await;
            let Ok(mut stream) = opened else { continue };
            while matches!(timeout(ANSWER_TIMEOUT, beat(&mut stream)).await, Ok(Ok(_))) {
                sleep(PAUSE).await;
            }
        }
    }
}

async fn beat(stream: &mut TlsStream<TcpStream>) -> io::Result<u8> {
    stream.write_u8(0).await?;
    stream.flush().await?;
    stream.read_u8().await
}

impl Peer {
    pub(crate) fn new(name: &str) -> Arc<Self> {
        Arc::new(Self {
            name: name.to_owned(),
            target: Mutex::default(),
            health: watch::Sender::new(None),
        })
    }

    /// Sets its address, and watches it there.
    pub(crate) fn aim(self: &Arc<Self>, address: &str, identity: &Arc<Identity>, traffic: &Handle) {
        let mut current = locked(&self.target);
        let is_same = |it: &Target| it.address == address && Arc::ptr_eq(&it.identity, identity);
        if current.as_ref().is_some_and(|(target, _)| is_same(target)) {
            return;
        }
        current.iter().for_each(|(_, task)| task.abort());
        self.health.send_replace(None);
        let (member, identity) = (self.name.clone(), Arc::clone(identity));
        let target = Target { member, address: address.to_owned(), identity };
        *current = Some((target.clone(), traffic.spawn(target.watch(Arc::downgrade(self)))));
    }

    pub(crate) async fn until_known(&self) {
        drop(self.health.subscribe().wait_for(Option::is_some).await);
    }

    pub(crate) fn error(&self) -> Option<String> {
        self.health.borrow().clone()?.err()
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        locked(&self.target).iter().for_each(|(_, task)| task.abort());
    }
}

impl Way for Peer {
    fn connect<'a>(&'a self, route: &'a Route) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let target = locked(&self.target).as_ref().map(|(target, _)| target.clone());
            let target =
                target.filter(|_| !self.is_down()).ok_or(io::ErrorKind::HostUnreachable)?;
            let stream = target.open(&format!(" {} {}", route.attempt, route.port)).await?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }

    fn is_down(&self) -> bool {
        matches!(*self.health.borrow(), Some(Err(_)))
    }

    fn until_down(&self) -> BoxFuture<'_, ()> {
        let mut health = self.health.subscribe();
        Box::pin(async move { drop(health.wait_for(|it| matches!(it, Some(Err(_)))).await) })
    }
}
