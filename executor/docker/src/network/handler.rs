//! Creates, inspects and removes networks.
//!
//! Labels prove ownership. An engine before version 25 allows two networks with one name, so a
//! network is looked up before it is created, and again afterwards.

use std::collections::BTreeMap;

use bollard::Docker;
use executor_docker_engine::{
    container::labels,
    error::{EngineError, Problem},
};
use executor_kit::fence_file::check_fence;
use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_model::{
    desired::NetworkSpec,
    effect::EffectFailure,
    id::{Fence, PlanHash},
    observed::ProviderMetadata,
    resource::{ResourceAction, ResourceInspection, ResourceRecord},
    tree::CollectTree as _,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::context::DockerContext;

/// The label with the network's name in the file.
const NETWORK: &str = "levelhead.network";
/// The label with a digest of the settings that it was created with.
const SETTINGS: &str = "levelhead.settings";
/// The entry of a network's metadata with the address of its gateway.
const GATEWAY: &str = "gateway";

/// A network as the engine lists it.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    name: String,
    id: String,
    labels: Option<BTreeMap<String, String>>,
    #[serde(rename = "IPAM", default)]
    ipam: Value,
}

/// The network of one call.
struct Network<'a> {
    provider: &'a DockerContext,
    call: &'a ResourceCall,
    spec: &'a NetworkSpec,
    /// Its name at the engine.
    name: String,
}

impl ResourceHandler for DockerContext {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let ensure = async move { Network::of(self, call).await?.ensure().await };
        Box::pin(async move { ensure.await.map_err(|problem| problem.failure()) })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        let exists = async move { Network::of(self, call).await?.exists().await };
        Box::pin(async move {
            match exists.await {
                Ok(true) => ResourceInspection::Present,
                Ok(false) => ResourceInspection::Absent,
                Err(problem) => ResourceInspection::Unknown(problem.message()),
            }
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let remove = async move { Network::of(self, call).await?.remove().await };
        Box::pin(async move { remove.await.map_err(|problem| problem.failure()) })
    }
}

impl<'a> Network<'a> {
    async fn of(provider: &'a DockerContext, call: &'a ResourceCall) -> Result<Self, Problem> {
        let id = &call.record.id;
        let spec = call.record.spec.as_network();
        let spec = spec.ok_or_else(|| Problem::Invalid(format!("{id} is not a network")))?;
        // Two runs may have the same name. The name of a run may also change, unlike its UUID.
        let run = PlanHash::of(call.run.as_bytes()).short();
        let private = Self { provider, call, spec, name: format!("levelhead-{run}-{}", id.name) };
        let name = spec.name.clone().or_else(|| spec.external.then(|| id.name.to_string()));
        let Some(name) = name else { return Ok(private) };
        // Every checkout of a Compose project asks for `PROJECT_NAME`. The first one gets it, and
        // the others keep a private network for as long as that exists.
        let is_of_project = spec.adopt && name.ends_with(&format!("_{}", id.name));
        let named = Self { provider, call, spec, name };
        if is_of_project && named.is_replaced_by(&private).await? { Ok(private) } else { Ok(named) }
    }

    /// True if the run already uses `private`, or another run has this network.
    async fn is_replaced_by(&self, private: &Self) -> Result<bool, EngineError> {
        let is_settled = self.call.record.location() == Some(self.name.as_str());
        if !is_settled && !private.list().await?.is_empty() {
            return Ok(true);
        }
        let run = self.call.run.to_string();
        let Some(found) = self.list().await?.pop() else { return Ok(false) };
        if let Some(owner) = found.label(labels::RUN) {
            return Ok(*owner != run);
        }
        if is_settled {
            return Ok(false);
        }
        let filter =
            json!({ "network": [self.name], "label": [labels::RUN, labels::COMPOSE_PROJECT] });
        let users = self.provider.engine.list_containers(&filter, self.call.deadline).await?;
        let mut users = users.into_iter().filter_map(|user| user.labels);
        Ok(users.any(|user| {
            let project = user.get(labels::COMPOSE_PROJECT);
            let wanted = project.map(|project| format!("{project}_{}", self.call.record.id.name));
            user.get(labels::RUN) != Some(&run) && wanted.as_ref() == Some(&self.name)
        }))
    }

    async fn ensure(&self) -> Result<ProviderMetadata, Problem> {
        let (name, declared) = (&self.name, &self.call.record.id.name);
        let mut found = self.list().await?;
        if self.spec.external {
            let missing = format!(
                "the external network {name} does not exist; run `docker network create {name}`, or \
                 remove `external` from [network.{declared}]"
            );
            return Ok(self.metadata(found.first().ok_or(Problem::Invalid(missing))?));
        }
        self.provider.fence.raise(&self.provider.env.state_dir, self.call.fence)?;
        if let [outdated] = &found[..]
            && self.owns(outdated)
            && outdated.label(SETTINGS) != Some(&self.digest())
        {
            self.delete(outdated).await?;
            found.clear();
        }
        if found.is_empty() {
            self.create().await?;
            found = self.list().await?;
        }
        // Undo a create that raced with another.
        while found.len() > 1
            && let Some(at) = found.iter().rposition(|one| self.owns(one))
        {
            self.delete(&found.remove(at)).await?;
        }
        match found.first() {
            Some(one) if self.owns(one) => self.check_fence(one).map(|()| self.metadata(one)),
            Some(one) if self.adopts(one) => Ok(self.metadata(one)),
            Some(_) => Err(Problem::Invalid(format!(
                "a network named {name} exists, but does not belong to this run; to use it, set \
                 `external = true` in [network.{declared}], or choose another `name`"
            ))),
            None => {
                Err(Problem::Ambiguous(format!("network {name} disappeared as it was created")))
            }
        }
    }

    async fn exists(&self) -> Result<bool, Problem> {
        let pending = self.call.record.pending.as_ref();
        let is_removing = pending.is_some_and(|pending| pending.action != ResourceAction::Ensure);
        Ok(self
            .list()
            .await?
            .iter()
            .any(|one| self.spec.external || self.owns(one) || (self.adopts(one) && !is_removing)))
    }

    async fn remove(&self) -> Result<(), Problem> {
        if !self.spec.external {
            for one in self.list().await?.iter().filter(|one| self.owns(one)) {
                self.delete(one).await?;
            }
        }
        Ok(())
    }

    /// All networks with this name.
    async fn list(&self) -> Result<Vec<Listed>, EngineError> {
        let all = self.provider.engine.list_networks(&self.name, self.call.deadline).await?;
        let all = Option::<Vec<Listed>>::deserialize(all);
        let all = all.map_err(|error| EngineError::BadResponse(error.to_string()))?;
        // The engine's filter also matches a part of a name.
        Ok(all.into_iter().flatten().filter(|one| one.name == self.name).collect())
    }

    /// Creates the network, unless one of that name has appeared meanwhile.
    async fn create(&self) -> Result<(), Problem> {
        // tidy: reads the messages of the Docker Engine
        let NetworkSpec { internal, driver, subnet, gateway, .. } = self.spec;
        let mut labels = BTreeMap::from(self.identity());
        labels.extend([(labels::FENCE, self.call.fence.to_string()), (SETTINGS, self.digest())]);
        // bollard's model lacks `CheckDuplicate`.
        let mut body = json!({
            "Name": self.name, "CheckDuplicate": true, "Driver": driver, "Internal": internal,
            "Attachable": true, "Labels": labels,
        });
        if let Some(subnet) = subnet {
            body["IPAM"] = json!({ "Config": [{ "Subnet": subnet, "Gateway": gateway }] });
            body["EnableIPv6"] = subnet.contains(':').into();
        }
        match self.provider.engine.post("/networks/create", &body, self.call.deadline).await {
            Err(error) if error.is_conflict() => Ok(()),
            Err(error) if error.message().contains("address pool") => {
                Err(Problem::Invalid(format!(
                    "the engine has no addresses left for network {}; remove networks that are not \
                 in use (`docker network ls`), or set `subnet` in [network.{}]",
                    self.name, self.call.record.id.name
                )))
            }
            Err(EngineError::Refused { status: 400 | 403 | 404, message }) => {
                Err(Problem::Invalid(format!(
                    "the engine refused network {}: {message}; check [network.{}]",
                    self.name, self.call.record.id.name
                )))
            }
            Err(error) => Err(error.into()),
            Ok(_) => Ok(()),
        }
    }

    async fn delete(&self, one: &Listed) -> Result<(), Problem> {
        // tidy: reads the messages of the Docker Engine
        self.check_fence(one)?;
        let remove = |client: Docker| async move { client.remove_network(&one.id).await };
        let Err(error) = self.provider.engine.call(self.call.deadline, remove).await else {
            return Ok(());
        };
        if self.list().await?.iter().all(|other| other.id != one.id) {
            return Ok(());
        }
        let (name, message) = (&self.name, error.message());
        if message.contains("active endpoints") || message.contains("being used") {
            return Err(Problem::Invalid(format!(
                "network {name} cannot be removed while other containers use it; disconnect or \
                 remove those that `docker ps --filter network={name}` lists"
            )));
        }
        Err(error.into())
    }

    fn check_fence(&self, one: &Listed) -> Result<(), Problem> {
        let fence = one.label(labels::FENCE).and_then(|text| text.parse().ok()).unwrap_or(0);
        Ok(check_fence(self.call.fence, Fence::new(fence))?)
    }

    fn identity(&self) -> [(&'static str, String); 2] {
        [(labels::RUN, self.call.run.to_string()), (NETWORK, self.call.record.id.name.to_string())]
    }

    fn owns(&self, one: &Listed) -> bool {
        self.identity().iter().all(|(name, value)| one.label(name) == Some(value))
    }

    /// True for a network that Compose made. It is used as it is, and never removed.
    fn adopts(&self, one: &Listed) -> bool {
        self.spec.adopt && one.label(labels::RUN).is_none()
    }

    fn digest(&self) -> String {
        let NetworkSpec { internal, driver, subnet, gateway, .. } = self.spec;
        PlanHash::of(json!([internal, driver, subnet, gateway]).to_string().as_bytes()).short()
    }

    fn metadata(&self, one: &Listed) -> ProviderMetadata {
        let location = (ResourceRecord::LOCATION.to_owned(), self.name.clone());
        let gateway = one.gateway().map(|address| (GATEWAY.to_owned(), address));
        ProviderMetadata::new([location].into_iter().chain(gateway).collect_tree())
    }
}

impl Listed {
    fn label(&self, name: &str) -> Option<&String> {
        self.labels.as_ref()?.get(name)
    }

    /// The IPv4 gateway. An engine that was given only a subnet takes its first address, and may not
    /// report that.
    fn gateway(&self) -> Option<String> {
        self.ipam["Config"].as_array()?.iter().find_map(|pool| {
            let (base, _) = pool["Subnet"].as_str()?.split_once('/')?;
            let base: std::net::Ipv4Addr = base.parse().ok()?;
            let first = std::net::Ipv4Addr::from_bits(base.to_bits().saturating_add(1));
            let given = pool["Gateway"].as_str().filter(|address| !address.is_empty());
            Some(given.map_or_else(|| first.to_string(), ToOwned::to_owned))
        })
    }
}
