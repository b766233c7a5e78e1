//! Finds the address at which this machine reaches a Pod's port: the Pod's own, or a loopback port
//! whose connections the driver forwards through the API server.

use std::{
    collections::BTreeMap,
    io,
    net::Ipv4Addr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_util::{
    mutex::locked,
    task::{self, SpawnBoxed as _},
};
use k8s_openapi::api::core::v1::Pod;
use kube::api::Portforwarder;
use reconciler_model::observed::LeaseFacts;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::Notify,
    task::{AbortHandle, JoinSet},
    time::timeout,
};

use crate::{
    api::{
        client::{Api, PODS, limited},
        error::ApiError,
        objects,
    },
    context::Cluster,
    lease::identity::{locate, pod_name},
};

/// The time that a forward may take to find that nothing listens in the Pod.
pub(crate) const CLOSE_DELAY: Duration = Duration::from_secs(1);
/// The time for which a stream that was opened for a probe waits for its connection.
const SPARE_LIFE: Duration = Duration::from_secs(2);
/// The silence of a Pod after which a connection that the client has half closed is ended.
const REPLY_WAIT: Duration = Duration::from_secs(2);

/// The listeners, by Pod and port.
#[derive(Default)]
pub(crate) struct Forwards(Mutex<BTreeMap<(String, u16), Listener>>);

struct Listener {
    local: u16,
    target: Arc<Target>,
    task: AbortHandle,
}

struct Target {
    api: Arc<Api>,
    pod: String,
    port: u16,
    spare: Mutex<Option<(Instant, Stream)>>,
}

/// One connection to the Pod's port.
struct Stream(Portforwarder);

impl Drop for Stream {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Forwards {
    /// Closes the listeners of a Pod.
    pub(crate) fn close(&self, pod: &str) {
        locked(&self.0).retain(|(name, _), _| name != pod);
    }

    pub(super) fn local_port(&self, api: &Arc<Api>, pod: &str, port: u16) -> io::Result<u16> {
        Ok(self.listen(api, pod, port)?.0)
    }

    fn listen(&self, api: &Arc<Api>, pod: &str, port: u16) -> io::Result<(u16, Arc<Target>)> {
        let (mut all, key) = (locked(&self.0), (pod.to_owned(), port));
        if let Some(known) = all.get(&key) {
            return Ok((known.local, Arc::clone(&known.target)));
        }
        let socket = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_nonblocking(true)?;
        let (local, socket) = (socket.local_addr()?.port(), TcpListener::from_std(socket)?);
        let (api, pod, spare) = (Arc::clone(api), pod.to_owned(), Mutex::default());
        let target = Arc::new(Target { api, pod, port, spare });
        let task = task::spawn(accept(socket, Arc::clone(&target))).abort_handle();
        all.insert(key, Listener { local, target: Arc::clone(&target), task });
        Ok((local, target))
    }
}

/// The address for a service's proxy, if it is known without waiting.
pub(crate) fn known_address(
    cluster: &Cluster,
    lease: &LeaseFacts,
    port: u16,
) -> Option<(String, u16)> {
    let (run, pod) = locate(lease, None)?;
    if cluster.forwards_ports() {
        let (local, _) = cluster.forwards.listen(&cluster.api, &pod.name, port).ok()?;
        return Some((Ipv4Addr::LOCALHOST.to_string(), local));
    }
    let slot = cluster.pods(run).slot(&pod.labels.slot);
    let ip = slot.borrow().named(&pod.name)?.status.pod_ip.clone();
    (!ip.is_empty()).then_some((ip, port))
}

/// The address for a probe. The forward is opened first, so that a fault of the API server or the
/// kubelet is an error here, and does not fail the probe.
pub(crate) async fn address(
    cluster: &Cluster,
    lease: &LeaseFacts,
    port: u16,
) -> Result<(String, u16), String> {
    if cluster.forwards_ports() {
        let listening = cluster.forwards.listen(&cluster.api, pod_name(lease), port);
        let (local, target) =
            listening.map_err(|error| format!("cannot forward a port: {error}"))?;
        let stream = target.open().await.map_err(|error| error.to_string())?;
        *locked(&target.spare) = Some((Instant::now(), stream));
        return Ok((Ipv4Addr::LOCALHOST.to_string(), local));
    }
    if let Some(known) = known_address(cluster, lease, port) {
        return Ok(known);
    }
    let pod = cluster
        .api
        .get::<objects::Pod>(PODS, pod_name(lease))
        .await
        .map_err(|it| it.to_string())?;
    let ip = pod.map(|pod| pod.status.pod_ip).filter(|ip| !ip.is_empty());
    Ok((ip.ok_or("the pod has no address")?, port))
}

async fn accept(socket: TcpListener, target: Arc<Target>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = socket.accept() => match accepted {
                Ok((client, _)) => drop(connections.spawn_boxed(Arc::clone(&target).serve(client))),
                // The process is out of descriptors.
                Err(_) => tokio::time::sleep(CLOSE_DELAY).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

impl Target {
    async fn open(&self) -> Result<Stream, ApiError> {
        let pods =
            kube::Api::<Pod>::namespaced(self.api.client().await?, &self.api.target.namespace);
        limited(async { Ok(Stream(pods.portforward(&self.pod, &[self.port]).await?)) }).await
    }

    async fn serve(self: Arc<Self>, mut client: TcpStream) -> Option<()> {
        let spare = locked(&self.spare).take().filter(|(opened, _)| opened.elapsed() < SPARE_LIFE);
        let mut stream = match spare {
            Some((_, stream)) => stream,
            None => self.open().await.ok()?,
        };
        client.set_nodelay(true).ok()?;
        let (mut from_pod, mut to_pod) = tokio::io::split(stream.0.take_stream(self.port)?);
        let (mut from_client, mut to_client) = client.split();
        let has_replied = Notify::new();
        let up = async {
            tokio::io::copy(&mut from_client, &mut to_pod).await?;
            // The API server ends both directions at once, and the client may still wait for a reply.
            while timeout(REPLY_WAIT, has_replied.notified()).await.is_ok() {}
            to_pod.shutdown().await?;
            std::future::pending::<io::Result<()>>().await
        };
        let down = async {
            let mut buffer = vec![0; 8192];
            while let count @ 1.. = from_pod.read(&mut buffer).await? {
                to_client.write_all(&buffer[..count]).await?;
                has_replied.notify_one();
            }
            io::Result::Ok(())
        };
        // The forward ends when the Pod closes or refuses the connection.
        tokio::select! {
            _ = up => None,
            _ = down => Some(()),
        }
    }
}
