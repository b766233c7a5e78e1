//! A service of a group of Pods is also a Service, which selects the Pods that Levelhead has marked.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{BoxFuture, Defect, ResourceCall, ResourceHandler};
use reconciler_model::{
    desired::ServiceSpec,
    effect::{EffectFailure, FailureClass},
    id::{GroupId, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    resource::ResourceInspection,
    tree::CollectTree as _,
};
use serde_json::{Value, json};

use super::{
    drift, endpoints, ingress,
    owned::{Owned, handle, inspection, is_being_removed, object_name},
};
use crate::{
    access::forward,
    api::{
        client::SERVICES,
        error::{ApiError, definite, invalid},
    },
    context::{Cluster, in_time},
    names,
};

/// The time that an inspection gives a cluster to list a ready Pod among the endpoints of a Service.
const ENDPOINTS_WAIT: Duration = Duration::from_secs(5);

pub(crate) struct Services(pub(crate) Arc<Cluster>);

impl ResourceHandler for Services {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            let spec = call
                .record
                .spec
                .as_service()
                .ok_or_else(|| invalid("the resource is not a service"))?;
            let (name, port) = (object_name(call, None, false), spec.listen.port());
            let (selector, only) = (selector(call, spec), own_port(spec, port));
            // Running Pods were given the address, so a Service that someone deleted gets it back.
            let earlier = call.record.location().and_then(|text| text.parse::<SocketAddr>().ok());
            let wanted = json!({"selector": selector, "ports": [only], "clusterIP": earlier.map(|it| it.ip())});
            let service = Owned::new(&self.0, SERVICES, call).ensure(&name, &wanted).await?;
            let found: Option<Value> = self.0.api.get(SERVICES, &name).await?;
            let mut ports = found
                .map(|found| earlier_ports(&found, &only, earlier.is_none()))
                .unwrap_or_default();
            ports.extend([only, json!({"$patch": "replace"})]);
            let patch = drift::patch(json!({"selector": selector, "ports": ports}));
            self.0.api.patch(SERVICES, "", &service.metadata, patch).await?;
            let ip = service
                .spec
                .cluster_ip
                .parse()
                .map_err(|_none| invalid("the Service has no address"))?;
            let handle = handle(&name, SocketAddr::new(ip, port).to_string());
            let routed = ingress::ensure(&self.0, call, &name).await?;

            // A Pod that is ready already does not wait for a new Service, so the Service waits for it.
            if !has_endpoints(&self.0, call, in_time(call.deadline)).await? {
                let why = "the cluster gives its Service no endpoints, although it has ready Pods";
                return Err(definite(FailureClass::Unavailable, why));
            }
            let entries = handle.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
            Ok(ProviderMetadata::new(entries.chain(routed).collect_tree()))
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        let (owned, name) = (Owned::new(&self.0, SERVICES, call), object_name(call, None, false));
        Box::pin(async move {
            let address = call.record.location().and_then(|text| text.parse::<SocketAddr>().ok());
            let wanted = match (call.record.spec.as_service(), address) {
                (Some(spec), Some(address)) => json!({"spec": {
                    "selector": selector(call, spec), "ports": [own_port(spec, address.port())],
                }}),
                _ => Value::Null,
            };

            let is_whole = async {
                Ok(owned.is_intact(call, &name, &wanted).await?
                    && ingress::is_whole(&self.0, call, &name).await?
                    && has_endpoints(&self.0, call, Instant::now() + ENDPOINTS_WAIT).await?)
            };
            inspection(is_whole.await)
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            ingress::remove(&self.0, call).await?;
            Owned::new(&self.0, SERVICES, call).remove(None).await
        })
    }

    fn route<'a>(
        &'a self,
        run: Uuid,
        group: &'a GroupId,
        serving: &'a [LeaseFacts],
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { Ok(self.0.traffic.route(&self.0, run, group, serving).await?) })
    }

    fn defects(&self) -> BoxFuture<'_, Option<Vec<Defect>>> {
        Box::pin(self.0.defects.current(&self.0))
    }

    fn repair(&self) -> BoxFuture<'_, Result<(), EffectFailure>> {
        Box::pin(self.0.defects.repair(&self.0))
    }

    fn node_address(&self, lease: &LeaseFacts, port: u16) -> Option<(String, u16)> {
        forward::known_address(&self.0, lease, port)
    }
}

/// False if the Service should lead to a Pod, but still leads to none at `until`.
async fn has_endpoints(
    cluster: &Cluster,
    call: &ResourceCall,
    until: Instant,
) -> Result<bool, ApiError> {
    let shape = cluster.shape();
    let is_wanted = shape.is_some_and(|shape| shape.resources().contains_key(&call.record.id));
    let spec = call.record.spec.as_service().filter(|_| is_wanted && !is_being_removed(call));
    let Some(spec) = spec else { return Ok(true) };

    cluster.pods(call.run).listed().await?;
    let is_done = |ready: &BTreeSet<String>| {
        !ready.is_empty() || !cluster.traffic.has_target(cluster, call.run, spec)
    };
    endpoints::wait(cluster, call.run, &call.record.id.name, until, is_done).await
}

fn selector(call: &ResourceCall, spec: &ServiceSpec) -> Value {
    let group = names::label(spec.group.as_str());
    json!({names::RUN: call.run, names::GROUP: group, names::SERVING: "true"})
}

fn own_port(spec: &ServiceSpec, port: u16) -> Value {
    json!({"name": "service", "port": port, "targetPort": names::port(&spec.port)})
}

/// The ports that `service` keeps beside `current`. A journal that `is_new` to it picks another port, while
/// the Pods that it adopts go on calling the old one. Ports that others have added stay as they are.
fn earlier_ports(service: &Value, current: &Value, is_new: bool) -> Vec<Value> {
    let mut kept = Vec::new();
    for port in service["spec"]["ports"].as_array().into_iter().flatten() {
        let (number, is_current) = (&port["port"], port["name"] == current["name"]);
        let name = format!("earlier-{number}");
        if *number == current["port"] || (is_current && !is_new) {
            continue;
        }

        kept.push(if is_current || port["name"] == name {
            json!({"name": name, "port": number, "targetPort": current["targetPort"]})
        } else {
            port.clone()
        });
    }
    kept
}
