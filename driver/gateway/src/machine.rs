//! Calls the gateway of one machine. A call that changes it takes a permit.

use std::{collections::BTreeMap, io, net::SocketAddr, sync::Arc, time::Duration};

use executor_gateway::protocol::{Entry, Ingress, Member, Reply, Report, Request};
use executor_plugin::{
    Gateways, Provider,
    permit::{Permit, Revoked},
};
use executor_proxy::parts::DrainLimits;
pub(crate) use reconciler_core::observed::gateways::Machine;
use reconciler_core::{
    desired::{self, NodeSpec},
    id::{ProviderName, Uuid},
    redact::Redacted,
    tree::CollectTree as _,
};

/// How long a request may take, with the login and the upload that may precede it.
const REQUEST_MAX: Duration = Duration::from_mins(1);

pub(crate) type Providers = BTreeMap<ProviderName, Arc<dyn Provider>>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("its provider is not in the file")]
    NoProvider,
    #[error("it does not respond")]
    Silent,
    #[error("it did not take its table")]
    NotTaken,
    #[error("a newer driver controls it")]
    Superseded,
    #[error("{0}")]
    Host(Redacted),
    #[error(transparent)]
    Local(#[from] io::Error),
    #[error(transparent)]
    Encoding(#[from] serde_json::Error),
    #[error(transparent)]
    Revoked(#[from] Revoked),
}

/// The host of a node, if that can have a gateway.
pub(crate) fn host_of(spec: &NodeSpec, providers: &Providers) -> Option<Machine> {
    if spec.awaits_place() {
        return None;
    }
    let host = Machine::Host(spec.provider.clone(), spec.site()?.to_owned());
    access(&host, providers).is_some().then_some(host)
}

pub(crate) fn ingress_machines(ingress: &desired::Ingress) -> Vec<Machine> {
    if ingress.hosts.is_empty() {
        return vec![Machine::Driver];
    }
    let hosts = ingress.hosts.iter();
    hosts
        .filter_map(|host| Some(Machine::Host(host.provider.clone(), host.site.clone()?)))
        .collect()
}

/// The name of `machine` among the run's gateways.
pub(crate) fn member_name(machine: &Machine) -> String {
    match machine {
        Machine::Driver => Member::DRIVER.to_owned(),
        Machine::Host(provider, site) => format!("{provider}/{site}"),
    }
}

/// The gateways of a host's provider, and the host's name there.
pub(crate) fn access<'a>(
    machine: &'a Machine,
    providers: &'a Providers,
) -> Option<(&'a dyn Gateways, &'a str)> {
    let Machine::Host(provider, site) = machine else { return None };
    Some((providers.get(provider)?.abilities().gateways?, site))
}

/// The gateway of one machine, as one run reaches it.
pub(crate) struct Client {
    pub(crate) machine: Machine,
    pub(crate) run: Uuid,
    pub(crate) providers: Providers,
}

impl Client {
    /// Replaces the run's entry. `sequence` orders the calls of this driver.
    pub(crate) async fn apply(
        &self,
        permit: &Permit,
        sequence: u64,
        entry: Entry,
        upgrades: bool,
    ) -> Result<Report, CallError> {
        let version = (permit.fence(), sequence);
        let entry = Box::new(entry);
        let request = Request::Apply { member: self.member(), version, entry, upgrades };
        let Reply::Report(report) = self.send(Some(permit), request).await? else {
            return Err(CallError::NotTaken);
        };
        if report.version != version {
            return Err(CallError::Superseded);
        }
        Ok(report)
    }

    /// Removes the run's entry and its tunnels.
    pub(crate) async fn remove(&self, permit: &Permit) -> Result<(), CallError> {
        let request = Request::Remove { member: self.member(), fence: Some(permit.fence()) };
        if let Reply::Report(_) = self.send(Some(permit), request).await? {
            return Err(CallError::Superseded);
        }
        self.keep_tunnels(permit, &BTreeMap::new()).await?;
        Ok(())
    }

    /// Keeps the tunnels to exactly `targets`, and returns their addresses on the machine.
    pub(crate) async fn keep_tunnels(
        &self,
        permit: &Permit,
        targets: &BTreeMap<String, SocketAddr>,
    ) -> Result<BTreeMap<String, SocketAddr>, CallError> {
        let Some((gateways, site)) = access(&self.machine, &self.providers) else {
            return Ok(BTreeMap::new());
        };
        let wanted: Vec<_> = targets.values().copied().collect();
        let opened = gateways.tunnels(permit, site, self.run, &wanted).await;
        Ok(targets.keys().cloned().zip(opened.map_err(CallError::Host)?).collect_tree())
    }

    /// The name or address at which other hosts reach the machine.
    pub(crate) async fn peer_host(&self) -> Option<String> {
        let (gateways, site) = access(&self.machine, &self.providers)?;
        gateways.peer_address(site).await
    }

    /// True if the machine can connect to `address`.
    pub(crate) async fn reaches(&self, address: &str) -> bool {
        matches!(self.send(None, Request::Dial(address.to_owned())).await, Ok(Reply::Done))
    }

    /// True if the machine listens on `port` beyond loopback.
    pub(crate) async fn is_open(&self, port: u16) -> Result<bool, CallError> {
        Ok(matches!(self.send(None, Request::IsOpen(port)).await?, Reply::Done))
    }

    pub(crate) async fn check_domains(&self, services: Vec<String>) -> Result<Reply, CallError> {
        self.send(None, Request::CheckDomains(self.member(), services)).await
    }

    pub(crate) async fn report(&self) -> Result<Reply, CallError> {
        self.send(None, Request::Report(self.member())).await
    }

    pub(crate) async fn load(&self, services: Vec<String>) -> Result<Reply, CallError> {
        self.send(None, Request::Load(self.member(), services)).await
    }

    /// Waits for the connections to a node that has left the table.
    pub(crate) async fn drain(
        &self,
        attempt: Uuid,
        limits: DrainLimits,
    ) -> Result<Reply, CallError> {
        self.send(None, Request::Drain { member: self.member(), attempt, limits }).await
    }

    pub(crate) async fn check(&self, ingress: Ingress) -> Result<Reply, CallError> {
        self.send(None, Request::Check(self.run, Box::new(ingress))).await
    }

    pub(crate) async fn access_log(&self, after: u64, limit: usize) -> Result<Reply, CallError> {
        self.send(None, Request::AccessLog { run: self.run, after, limit }).await
    }

    fn member(&self) -> Member {
        Member { run: self.run, name: member_name(&self.machine) }
    }

    async fn send(&self, permit: Option<&Permit>, request: Request) -> Result<Reply, CallError> {
        let mut limit = REQUEST_MAX;
        if let Request::Drain { limits, .. } = request {
            limit += limits.longest();
        }
        let reply = tokio::time::timeout(limit, self.exchange(permit, &request)).await;
        reply.unwrap_or(Err(CallError::Silent))
    }

    async fn exchange(
        &self,
        permit: Option<&Permit>,
        request: &Request,
    ) -> Result<Reply, CallError> {
        if let Some(permit) = permit {
            permit.check()?;
        }
        if self.machine == Machine::Driver {
            return Ok(executor_gateway::send(&executor_gateway::local_root()?, request).await?);
        }
        let (gateways, site) =
            access(&self.machine, &self.providers).ok_or(CallError::NoProvider)?;
        let request = serde_json::to_string(request)?;
        let reply = match permit {
            Some(permit) => gateways.change(permit, site, self.run, request).await,
            None => gateways.ask(site, self.run, request).await,
        };
        Ok(serde_json::from_str(&reply.map_err(CallError::Host)?)?)
    }
}
