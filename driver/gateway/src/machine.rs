//! A machine that has a gateway, and the way to it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use executor_gateway::protocol::{Member, Reply, Request};
use executor_plugin::{Gateways, Provider};
use reconciler_core::{
    desired::{Ingress, NodeSpec},
    id::{ProviderName, Uuid},
};
use serde::{Deserialize, Serialize};

/// How long a request may take, with the login and the upload that may precede it.
const REQUEST_MAX: Duration = Duration::from_mins(1);

pub(crate) type Providers = BTreeMap<ProviderName, Arc<dyn Provider>>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Machine {
    Driver,
    Host(ProviderName, String),
}

impl Machine {
    /// The host of a node, if that can have a gateway.
    pub(crate) fn of(spec: &NodeSpec, providers: &Providers) -> Option<Self> {
        let host = Self::Host(
            spec.provider.clone(),
            spec.site().filter(|_| !spec.awaits_place())?.to_owned(),
        );
        host.access(providers).is_some().then_some(host)
    }

    pub(crate) fn of_ingress(ingress: &Ingress) -> Vec<Self> {
        let hosts = ingress
            .hosts
            .iter()
            .filter_map(|at| Some(Self::Host(at.provider.clone(), at.site.clone()?)));
        hosts.chain(ingress.hosts.is_empty().then_some(Self::Driver)).collect()
    }

    /// Its name among the run's gateways.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Driver => Member::DRIVER.to_owned(),
            Self::Host(provider, site) => format!("{provider}/{site}"),
        }
    }

    pub(crate) fn member(&self, run: Uuid) -> Member {
        Member { run, name: self.name() }
    }

    /// The gateways of its provider, and its name there.
    pub(crate) fn access<'a>(
        &'a self,
        providers: &'a Providers,
    ) -> Option<(&'a dyn Gateways, &'a str)> {
        let Self::Host(provider, site) = self else { return None };
        Some((providers.get(provider)?.abilities().gateways?, site))
    }

    pub(crate) async fn send(
        &self,
        providers: &Providers,
        run: Uuid,
        request: &Request,
    ) -> Result<Reply, String> {
        let exchange = async {
            if *self == Self::Driver {
                let root = executor_gateway::local_root().map_err(|error| error.to_string())?;
                return executor_gateway::send(&root, request)
                    .await
                    .map_err(|error| error.to_string());
            }
            let (gateways, site) =
                self.access(providers).ok_or("its provider is not in the file")?;
            let request = serde_json::to_string(request).map_err(|error| error.to_string())?;
            let reply = gateways.send(site, run, request).await.map_err(|why| why.to_string())?;
            serde_json::from_str(&reply).map_err(|error| error.to_string())
        };
        let extra = if let Request::Drain { limit_ms, .. } = request { *limit_ms } else { 0 };
        let limit = REQUEST_MAX + Duration::from_millis(extra);
        tokio::time::timeout(limit, exchange).await.map_err(|_elapsed| "it does not respond")?
    }
}

impl std::fmt::Display for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Driver => f.write_str("the driver's machine"),
            Self::Host(_, site) => write!(f, "host {site}"),
        }
    }
}
