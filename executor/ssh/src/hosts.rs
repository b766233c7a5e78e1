//! The hosts of an `ssh` provider, and the choice of the one that a call goes to.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, OnceLock},
};

use executor_plugin::{
    BoxFuture, FailedProbe, Gateways, Gpus, Provider, ProviderEnv, Tunnels, permit::Permit,
};
use executor_remote::{
    RemoteProvider, host_of,
    link::{Link, Target},
    tunnel::Tunnelled,
};
use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_model::{
    desired::NodeSpec,
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    id::Uuid,
    observed::{Endpoint, GpuSurvey, GpuSurveys, LeaseFacts},
    redact::Redacted,
    tree::CollectTree as _,
};

use super::{former_hosts::FormerHosts, options::Options};

#[derive(Clone)]
pub(super) struct Host {
    pub(super) name: Arc<str>,
    pub(super) remote: RemoteProvider,
    /// The same host, with addresses that this machine can reach.
    pub(super) provider: Arc<dyn Provider>,
    pub(super) tunnels: Arc<Tunnelled>,
    pub(super) target: Target,
    peer_address: Option<String>,
    gpus: Option<Vec<u32>>,
}

impl Host {
    pub(super) fn new(name: &str, target: &Target, options: &Options, env: &ProviderEnv) -> Self {
        let link = Link::new(target.clone(), &options.ssh, env);
        let remote = RemoteProvider::new(link.clone(), name, env, options.remote.clone());
        let tunnels = Arc::new(Tunnelled::new(remote.clone(), link, name, env));
        Self {
            name: name.into(),
            provider: Arc::<Tunnelled>::clone(&tunnels),
            remote,
            tunnels,
            target: target.clone(),
            peer_address: None,
            gpus: None,
        }
    }
}

/// The hosts, in the order of the file. Clones share them.
#[derive(Clone)]
pub(super) struct Hosts {
    all: Arc<[Host]>,
    former: Arc<FormerHosts>,
    /// The host of each attempt that may have a lease which the driver does not know yet.
    located: Arc<Mutex<BTreeMap<Uuid, String>>>,
    /// The time from which listings do not wait for hosts that are still connecting.
    pub(super) first_connections_due: Arc<OnceLock<tokio::time::Instant>>,
}

impl Hosts {
    pub(super) fn new(options: &Options, env: &ProviderEnv) -> Self {
        let hosts = options.hosts.iter().map(|decl| Host {
            peer_address: decl.peer_address.clone(),
            gpus: decl.gpus.clone(),
            ..Host::new(&decl.site.name, &decl.target, options, env)
        });
        Self {
            all: hosts.collect(),
            former: Arc::new(FormerHosts::new(options, env)),
            located: Arc::default(),
            first_connections_due: Arc::default(),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Host> {
        self.all.iter()
    }

    pub(super) fn get(&self, name: &str) -> Option<&Host> {
        self.iter().find(|host| *host.name == *name)
    }

    /// The host `name`, even if it has left `hosts` while it had a gateway.
    fn with_gateway(&self, name: &str) -> Result<Host, Redacted> {
        self.named(Some(name))
            .cloned()
            .or_else(|failure| self.former.recall(name)?.ok_or(failure.message))
    }

    /// The host `name`. Without a name it is the first, as for the nodes of the conformance suite.
    pub(super) fn named(&self, name: Option<&str>) -> Result<&Host, EffectFailure> {
        self.iter().find(|host| name.is_none_or(|name| *host.name == *name)).ok_or_else(|| {
            let name = name.unwrap_or_default();
            EffectFailure {
                certainty: Certainty::Definite,
                class: FailureClass::Unavailable,
                message: format!(
                    "host {name} is no longer in `hosts`; add it again, and if it is lost, then \
                     run `levelhead host forget {name}`"
                )
                .into(),
            }
        })
    }

    pub(super) fn of_spec(&self, spec: &NodeSpec) -> Result<&Host, EffectFailure> {
        self.named(spec.site())
    }

    pub(super) fn of_lease(&self, lease: &LeaseFacts) -> Result<&Host, EffectFailure> {
        self.named(host_of(lease))
    }

    /// Records the host of an attempt, or forgets it.
    pub(super) fn locate(&self, attempt: Uuid, host: Option<&str>) {
        let mut located = locked(&self.located);
        match host {
            Some(host) => located.insert(attempt, host.to_owned()),
            None => located.remove(&attempt),
        };
    }

    pub(super) fn located(&self, attempt: Uuid) -> Option<String> {
        locked(&self.located).get(&attempt).cloned()
    }

    /// Calls every host at once. A result is `None` if its call crashed.
    pub(super) async fn each<T, F>(&self, call: impl Fn(Host) -> F) -> Vec<(&Host, Option<T>)>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let mut results: Vec<_> = self.iter().map(|host| (host, None)).collect();
        let mut calls = tokio::task::JoinSet::new();
        for (nth, host) in self.iter().enumerate() {
            let call = call(host.clone());
            calls.spawn_boxed(async move { (nth, call.await) });
        }
        while let Some(done) = calls.join_next().await {
            if let Ok((nth, result)) = done
                && let Some((_, place)) = results.get_mut(nth)
            {
                *place = Some(result);
            }
        }
        results
    }
}

impl Gpus for Hosts {
    fn memory(&self, run: Uuid) -> BoxFuture<'_, reconciler_model::observed::GpuMemory> {
        let ask = move |host: Host| async move { host.remote.gpu_memory(run, host.gpus).await };
        Box::pin(async move {
            let answers = self.each(ask).await.into_iter();
            answers
                .filter_map(|(host, memory)| Some((Some(host.name.to_string()), memory.flatten()?)))
                .collect_tree()
        })
    }

    fn survey(&self, run: Uuid) -> BoxFuture<'_, GpuSurveys> {
        let ask = move |host: Host| async move {
            match host.gpus {
                Some(listed) => GpuSurvey::Found(listed),
                None => host.remote.survey_gpus(run).await,
            }
        };
        Box::pin(async move {
            let crashed = || GpuSurvey::Failed("the call crashed".into());
            let surveys = self.each(ask).await.into_iter();
            surveys
                .map(|(host, survey)| (Some(host.name.to_string()), survey.unwrap_or_else(crashed)))
                .collect_tree()
        })
    }
}

impl Gateways for Hosts {
    fn ask<'a>(
        &'a self,
        site: &'a str,
        run: Uuid,
        request: String,
    ) -> BoxFuture<'a, Result<String, Redacted>> {
        Box::pin(async move {
            self.named(Some(site)).map_err(|it| it.message)?.remote.ask_gateway(run, request).await
        })
    }

    fn change<'a>(
        &'a self,
        _permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        request: String,
    ) -> BoxFuture<'a, Result<String, Redacted>> {
        Box::pin(async move {
            let host = self.with_gateway(site)?;
            self.former.remember(&host);
            // The request has the permit's fence, which the gateway checks.
            host.remote.ask_gateway(run, request).await
        })
    }

    fn peer_address<'a>(&'a self, site: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let host = self.named(Some(site)).ok()?;
            match &host.peer_address {
                Some(address) => Some(address.clone()),
                None => Some(host.tunnels.host_name().await),
            }
        })
    }

    fn on_host(&self, attempt: Uuid, lease: &LeaseFacts, _seen: &Endpoint) -> Option<Endpoint> {
        self.of_lease(lease).ok()?.tunnels.behind_tunnels(attempt, lease)
    }

    fn tunnels<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        targets: &'a [SocketAddr],
    ) -> BoxFuture<'a, Result<Vec<SocketAddr>, Redacted>> {
        Box::pin(async move {
            let host = self.with_gateway(site)?;
            permit.check()?;
            host.tunnels.gateway_tunnels(run, targets).await
        })
    }
}

impl Tunnels for Hosts {
    fn route<'a>(
        &'a self,
        request: &'a NodeRequest,
        lease: Option<&'a LeaseFacts>,
        target: SocketAddr,
    ) -> BoxFuture<'a, Result<SocketAddr, EffectFailure>> {
        Box::pin(
            async move { self.of_spec(&request.spec)?.tunnels.route(request, lease, target).await },
        )
    }

    fn reach<'a>(
        &'a self,
        node: &'a executor_plugin::NodeRef,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            self.of_lease(&node.lease).map_err(|it| it.message)?.tunnels.reach(node).await
        })
    }

    fn release<'a>(&'a self, node: &'a executor_plugin::NodeRef) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Ok(host) = self.of_lease(&node.lease) {
                host.tunnels.release(node).await;
            }
        })
    }

    fn check<'a>(&'a self, probe: FailedProbe<'a>) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            self.of_lease(probe.lease).map_err(|it| it.message)?.tunnels.check(probe).await
        })
    }
}
