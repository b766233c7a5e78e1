//! The optional abilities of a provider, each a small trait.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    net::SocketAddr,
    sync::Arc,
};

use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus},
    id::{GroupId, ResourceKind, RevisionDigest, Uuid},
    observed::{GpuSurveys, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    access::{
        AccessError, ExecCall, ExecIo, Gateways, ImageStore, LogRequest, LogSender, NodeRef,
        RentedMachines, Sites, Tunnels, UsageSample,
    },
    image::{ImageRequest, ImageResponse, PullProgress},
    prepare::{ImageLoader, Prepare},
    provider::BoxFuture,
    resource::ResourceHandler,
    warning::Warning,
};
use crate::offer::Offer;

/// The things that a provider can do besides running nodes. The default has none.
///
/// A plugin implements the trait of an ability, and returns it from
/// [`ProviderPlugin::abilities`](super::ProviderPlugin::abilities) or
/// [`ProvisionPlugin::workload_abilities`](super::ProvisionPlugin::workload_abilities):
///
/// ```
/// # use executor_plugin::{Abilities, AccessError, BoxFuture, NodeRef, Usage, UsageSample};
/// struct Cloud;
///
/// impl Usage for Cloud {
///     fn sample<'a>(
///         &'a self,
///         nodes: &'a [NodeRef],
///     ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
///         Box::pin(async move { Ok(vec![None; nodes.len()]) })
///     }
/// }
///
/// let abilities = Abilities { usage: Some(&Cloud), ..Abilities::default() };
/// ```
///
/// Later releases add fields, so always end with `..Abilities::default()`. A provider that wraps
/// another replaces the fields that it changes and ends with `..inner.abilities()`, which passes on
/// abilities that it does not know.
#[derive(Clone, Copy, Default)]
pub struct Abilities<'a> {
    /// Reads the output of nodes.
    pub logs: Option<&'a dyn Logs>,
    /// Runs a person's commands in nodes.
    pub exec: Option<&'a dyn Exec>,
    /// Measures the CPU and memory that nodes use.
    pub usage: Option<&'a dyn Usage>,
    /// Reports problems of nodes that still run.
    pub warnings: Option<&'a dyn Warnings>,
    /// Resolves and locks the images of revisions.
    pub images: Option<&'a dyn Images>,
    /// Lists and removes the images on its engines.
    pub image_store: Option<&'a dyn ImageStore>,
    /// Creates and removes declared volumes.
    pub volumes: Option<&'a dyn ResourceHandler>,
    /// Creates and removes declared networks.
    pub networks: Option<&'a dyn ResourceHandler>,
    /// Creates and removes services of the backend's own, beside Levelhead's proxies.
    pub services: Option<&'a dyn ResourceHandler>,
    /// Searches for machines to rent.
    pub offers: Option<&'a dyn Offers>,
    /// Reports on the hosts that [`ProviderFactory::sites`](super::ProviderFactory::sites) declares.
    pub hosts: Option<&'a dyn Sites>,
    /// Connects nodes that cannot reach the ports of this machine directly.
    pub tunnels: Option<&'a dyn Tunnels>,
    /// Limits the name of a group on its networks to the nodes that are ready.
    pub names: Option<&'a dyn Names>,
    #[doc(hidden)]
    pub prepare: Option<&'a dyn Prepare>,
    #[doc(hidden)]
    pub image_loader: Option<&'a dyn ImageLoader>,
    #[doc(hidden)]
    pub gpus: Option<&'a dyn Gpus>,
    #[doc(hidden)]
    pub gateways: Option<&'a dyn Gateways>,
    #[doc(hidden)]
    pub machines: Option<&'a dyn RentedMachines>,
    #[doc(hidden)]
    pub host_name: Option<&'a dyn HostName>,
    #[doc(hidden)]
    pub non_exhaustive: (),
}

impl<'a> Abilities<'a> {
    /// These abilities, and those of `other` where one is missing.
    pub(super) fn or(self, other: Self) -> Self {
        Self {
            logs: self.logs.or(other.logs),
            exec: self.exec.or(other.exec),
            usage: self.usage.or(other.usage),
            warnings: self.warnings.or(other.warnings),
            images: self.images.or(other.images),
            image_store: self.image_store.or(other.image_store),
            volumes: self.volumes.or(other.volumes),
            networks: self.networks.or(other.networks),
            services: self.services.or(other.services),
            offers: self.offers.or(other.offers),
            hosts: self.hosts.or(other.hosts),
            tunnels: self.tunnels.or(other.tunnels),
            names: self.names.or(other.names),
            prepare: self.prepare.or(other.prepare),
            image_loader: self.image_loader.or(other.image_loader),
            gpus: self.gpus.or(other.gpus),
            gateways: self.gateways.or(other.gateways),
            machines: self.machines.or(other.machines),
            host_name: self.host_name.or(other.host_name),
            non_exhaustive: (),
        }
    }

    /// The handler for resources of `kind`.
    pub(super) fn handler(self, kind: ResourceKind) -> Option<&'a dyn ResourceHandler> {
        match kind {
            ResourceKind::Volume => self.volumes,
            ResourceKind::Network => self.networks,
            ResourceKind::Service => self.services,
            ResourceKind::Dns | _ => None,
        }
    }
}

/// Reads the output of nodes, for `levelhead logs` and for the message of a failure.
pub trait Logs: Send + Sync {
    /// Sends the output of a slot to `sink`, oldest first.
    ///
    /// With `follow`, it continues until `sink` is closed, also with later attempts. If it returns
    /// earlier, it is called again for the next attempt. The future is polled on a thread that may
    /// block on local files.
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>>;

    /// The last lines of a lease's output, redacted. The default has none.
    fn tail<'a>(&'a self, _lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(ready(Redacted::default()))
    }
}

/// Keeps nodes that are not ready from being reached by the name of their group.
pub trait Names: Send + Sync {
    /// Makes the names of each group in `ready` give only the nodes with those leases. The names of
    /// other groups give all of their nodes. Failures are logged, since a name then still resolves.
    fn restrict<'a>(
        &'a self,
        run: Uuid,
        ready: &'a BTreeMap<GroupId, Vec<LeaseId>>,
    ) -> BoxFuture<'a, ()>;
}

/// Names the driver's machine for nodes that know no address of it, as in a virtual machine.
#[doc(hidden)]
pub trait HostName: Send + Sync {
    /// The name that leads a node with `spec` to this machine's loopback interface. With `None`,
    /// the node uses [`host_address`](super::ProviderPlugin::host_address).
    fn host_name<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<Option<&'static str>, EffectFailure>>;
}

/// Runs commands in nodes, for `levelhead exec`.
pub trait Exec: Send + Sync {
    /// Runs a command in a node, and returns its exit status.
    ///
    /// If the output is closed, it ends the command and then returns. A program that cannot be
    /// started has a message on standard error, and the code 127 if it is missing or else 126.
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>>;
}

/// Measures nodes, for `levelhead top` and the metrics.
pub trait Usage: Send + Sync {
    /// Reads the usage of `nodes`, in the same order. A node that does not run has `None`.
    ///
    /// It is called only while someone asks for usage, and must do no work between calls.
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>>;
}

/// Finds the GPUs of machines that several nodes share. Each node then has its own in its spec.
pub trait Gpus: Send + Sync {
    /// Returns a survey for every machine, under its own timeout.
    fn survey(&self, run: Uuid) -> BoxFuture<'_, GpuSurveys>;

    /// The memory in use on each machine that can tell.
    #[doc(hidden)]
    fn memory(&self, _run: Uuid) -> BoxFuture<'_, reconciler_model::observed::GpuMemory> {
        Box::pin(std::future::ready(std::collections::BTreeMap::new()))
    }
}

/// Reports problems that do not end a node, such as a failing health check of its container.
pub trait Warnings: Send + Sync {
    /// The current warnings about the nodes of `run`, or `None` if they cannot be determined within
    /// a few seconds.
    fn current(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>>;

    /// Reports the files that these nodes wrote. That takes too long to be part of [`Self::current`].
    #[doc(hidden)]
    fn written(&self, _nodes: Vec<super::Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(ready(Vec::new()))
    }

    /// The TCP addresses on which a workload listens, as it sees them. `None` if they are unknown.
    #[doc(hidden)]
    fn listeners(
        &self,
        _lease: LeaseFacts,
        _workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<SocketAddr>>> {
        Box::pin(ready(None))
    }

    /// Gets `notify_one` whenever the warnings may have changed. With `None`, the default, they are
    /// read only on request.
    fn stale(&self) -> Option<Arc<Notify>> {
        None
    }
}

/// Ties each revision to one image, so that a tag that moves changes no node.
pub trait Images: Send + Sync {
    /// Resolves, pulls or locks the image of a revision, under its own timeout.
    fn resolve<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse>;

    /// The registry digests of `image`, given the id that [`resolve`](Self::resolve) returned for
    /// it. Signatures are checked for these. By default, the id is the digest.
    fn digests<'a>(
        &'a self,
        _image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        id_as_digest(id)
    }

    /// Learns the revisions whose locked images must stay available. The images of other revisions
    /// may be released.
    ///
    /// Returns at once, and is called within the runtime. The provider's `close` finishes any work
    /// that this begins.
    fn retain(&self, _run: Uuid, _in_use: &BTreeSet<RevisionDigest>) {}

    /// The pulls in progress. Must return at once.
    fn progress(&self) -> Vec<PullProgress> {
        Vec::new()
    }
}

pub(super) fn id_as_digest<'a>(
    id: Option<&str>,
) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
    Box::pin(ready(Ok(id.map(str::to_owned).into_iter().collect())))
}

/// Searches for machines to rent, for `levelhead offers`.
pub trait Offers: Send + Sync {
    /// The machines that match `spec`, in the order in which they would be tried. Rents nothing.
    fn search<'a>(&'a self, spec: &'a NodeSpec) -> BoxFuture<'a, Result<Vec<Offer>, Redacted>>;
}
