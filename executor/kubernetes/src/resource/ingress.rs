//! The domains of a service are an Ingress, which the cluster's own controller serves.

use executor_plugin::ResourceCall;
use reconciler_model::{
    desired::{HttpRoute, Tls},
    effect::EffectFailure,
};
use serde_json::{Value, json};

use super::owned::{Owned, is_being_removed};
use crate::{
    api::{client::INGRESSES, error::ApiError},
    context::Cluster,
};

/// The entry of a service's metadata that says that it has an Ingress. A role without the permission
/// for those is enough for the other services.
const ENTRY: &str = "ingress";
/// The entry with the names of the file's annotations, so that one which leaves the file is removed.
const ANNOTATIONS: &str = "ingress-annotations";
/// Likewise for its class.
const CLASS: &str = "ingress-class";

fn route_of(call: &ResourceCall) -> Option<&HttpRoute> {
    call.record.spec.as_service()?.http.as_ref()
}

/// The fields of the Ingress of the Service `name`, apart from its class. A null field is unset.
fn wanted(http: &HttpRoute, name: &str) -> Value {
    let secret = format!("{name}-tls");
    let (tls, ordered) = match http.tls {
        Tls::Off => (Value::Null, Value::Null),
        Tls::Automatic => (json!([{"hosts": http.domains, "secretName": secret}]), json!("true")),
        // The files are those of the gateway that it has moved from.
        Tls::Files { .. } => (json!([{"hosts": http.domains, "secretName": secret}]), Value::Null),
    };
    let backend = json!({"service": {"name": name, "port": {"name": "service"}}});
    let path = if http.path.is_empty() { "/" } else { &http.path };
    let paths = json!([{"path": path, "pathType": "Prefix", "backend": backend}]);
    let rule = |host: &String| {
        if host == HttpRoute::ANY {
            return json!({"http": {"paths": paths}});
        }
        json!({"host": host, "http": {"paths": paths}})
    };
    let rules: Vec<_> = http.domains.iter().map(rule).collect();

    // cert-manager orders a certificate for an Ingress with this annotation.
    let mut annotations = json!({"kubernetes.io/tls-acme": ordered});
    for (name, value) in &http.native.annotations {
        annotations[name] = value.as_str().into();
    }
    json!({"metadata": {"annotations": annotations}, "spec": {"rules": rules, "tls": tls}})
}

/// Makes the Ingress of the Service `name` match the call. Returns its entries for the metadata.
pub(super) async fn ensure(
    cluster: &Cluster,
    call: &ResourceCall,
    name: &str,
) -> Result<Vec<(String, String)>, EffectFailure> {
    let Some(http) = route_of(call) else {
        return remove(cluster, call).await.map(|()| Vec::new());
    };
    let mut wanted = wanted(http, name);
    let mut spec = wanted["spec"].take();
    let mut entries = vec![(ENTRY.to_owned(), "true".to_owned())];
    // The cluster fills in its default class, which must stay.
    if let Some(class) = &http.native.class {
        spec["ingressClassName"] = class.as_str().into();
        entries.push((CLASS.to_owned(), class.clone()));
    } else if call.record.handle.get(CLASS).is_some() {
        spec["ingressClassName"] = Value::Null;
    }
    let own = &http.native.annotations;
    let owned = Owned::new(cluster, INGRESSES, call);
    let ingress = owned.ensure_annotated(name, &json!(own), &spec).await?;

    let mut annotations = wanted["metadata"]["annotations"].take();
    for earlier in call.record.handle.get(ANNOTATIONS).unwrap_or_default().split_whitespace() {
        annotations[earlier] = annotations.get(earlier).cloned().unwrap_or_default();
    }
    let change = json!({"metadata": {"annotations": annotations}, "spec": spec});
    cluster.api.patch(INGRESSES, "", &ingress.metadata, change).await?;
    if !own.is_empty() {
        let names: Vec<_> = own.keys().map(String::as_str).collect();
        entries.push((ANNOTATIONS.to_owned(), names.join(" ")));
    }
    Ok(entries)
}

/// False if the Service `name` lacks its Ingress or that was edited, so that both are ensured again.
pub(super) async fn is_whole(
    cluster: &Cluster,
    call: &ResourceCall,
    name: &str,
) -> Result<bool, ApiError> {
    // A removal deletes the Ingress first, and is not done while the Service exists.
    let Some(http) = route_of(call).filter(|_| !is_being_removed(call)) else { return Ok(true) };

    let mut wanted = wanted(http, name);
    wanted["spec"]["ingressClassName"] = json!(http.native.class);
    Owned::new(cluster, INGRESSES, call).is_intact(call, name, &wanted).await
}

/// True if the service has or had an Ingress.
fn may_exist(call: &ResourceCall) -> bool {
    route_of(call).is_some() || call.record.handle.get(ENTRY).is_some()
}

pub(super) async fn remove(cluster: &Cluster, call: &ResourceCall) -> Result<(), EffectFailure> {
    if may_exist(call) { Owned::new(cluster, INGRESSES, call).remove(None).await } else { Ok(()) }
}
