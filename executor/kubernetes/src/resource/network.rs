//! A network is a headless Service, which gives its Pods names in the cluster's DNS.

use std::sync::Arc;

use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_model::{
    desired::NetworkSpec, effect::EffectFailure, observed::ProviderMetadata,
    resource::ResourceInspection,
};
use serde_json::{Value, json};

use super::{
    drift,
    owned::{Owned, handle, inspection, object_name},
};
use crate::{
    api::{client::SERVICES, error::invalid},
    context::Cluster,
    names,
};

pub(crate) struct Networks(pub(crate) Arc<Cluster>);

fn read(call: &ResourceCall) -> Result<(&NetworkSpec, String), EffectFailure> {
    let spec =
        call.record.spec.as_network().ok_or_else(|| invalid("the resource is not a network"))?;
    Ok((spec, object_name(call, spec.name.as_deref(), spec.external)))
}

fn wanted(call: &ResourceCall, name: &str) -> Value {
    let selector = json!({names::RUN: call.run, names::NETWORK: name});

    // Peers must find each other before they are ready.
    json!({"clusterIP": "None", "selector": selector, "publishNotReadyAddresses": true})
}

impl ResourceHandler for Networks {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            let ((spec, name), owned) = (read(call)?, Owned::new(&self.0, SERVICES, call));
            if spec.internal || spec.subnet.is_some() || spec.driver.is_some() {
                return Err(invalid(
                    "on Kubernetes a network only provides names; remove `internal`, `subnet` and \
                     `driver`, and isolate pods with a NetworkPolicy",
                ));
            }
            if spec.external {
                owned.require(&name).await?;
            } else {
                let service = owned.ensure(&name, &wanted(call, &name)).await?;
                let patch = drift::patch(wanted(call, &name));
                self.0.api.patch(SERVICES, "", &service.metadata, patch).await?;
            }
            Ok(handle(&name, format!("headless Service {}/{name}", self.0.api.target.namespace)))
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            let Ok((spec, name)) = read(call) else { return ResourceInspection::Absent };
            let owned = Owned::new(&self.0, SERVICES, call);
            inspection(if spec.external {
                owned.exists(&name, true).await
            } else {
                owned.is_intact(call, &name, &json!({"spec": wanted(call, &name)})).await
            })
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            self.0.groups.update(&self.0).await?;
            if read(call)?.0.external {
                return Ok(());
            }
            Owned::new(&self.0, SERVICES, call).remove(None).await
        })
    }
}
