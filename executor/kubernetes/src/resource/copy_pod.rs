//! Builds the Pod that copies a claim, in the forms that a guarded namespace may ask for.

use reconciler_model::{desired::NodeSpec, id::ResourceName};
use serde_json::{Value, json};

use crate::{
    api::objects::Meta,
    config::group::{GroupTable, user_ids},
    context::Cluster,
    names,
};

pub(super) const ROOT: &str = "volume";
pub(super) const ROLE: &str = "transfer";

pub(super) fn name(claim: &str) -> String {
    names::object(&format!("{claim}-{ROLE}"))
}

/// The forms to try, best first. Root can read every file and keep its owner. Without limits, the
/// Pod gets the defaults of the namespace. `node` is the machine that has the claim mounted.
pub(super) fn forms(
    cluster: &Cluster,
    volume: &ResourceName,
    claim: &Meta,
    node: Option<&str>,
) -> Vec<Value> {
    let (options, shape) = (&cluster.options, cluster.shape());
    let specs = shape.iter().flat_map(|shape| shape.groups()).map(|group| &*group.spec);
    let mount = |spec: &NodeSpec| spec.volume_mounts().into_iter().find(|it| it.name == *volume);
    let mut users: Vec<_> = specs.filter(|spec| mount(spec).is_some()).collect();
    users.sort_by_key(|spec| mount(spec).map(|mount| mount.read_only));
    let tolerations: Vec<_> =
        users.iter().flat_map(|spec| GroupTable::read(spec).0.tolerations).collect();
    let pull_secrets: Value =
        options.pull_secrets.iter().map(|name| json!({"name": name})).collect();
    // `kubectl drain` refuses a Pod that has no controller.
    let owner = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": claim.name, "uid": claim.uid, "controller": true});
    let metadata = json!({"name": name(&claim.name), "labels": {names::ROLE: ROLE}, "ownerReferences": [owner]});
    let plain = json!({"metadata": metadata, "spec": {
        "nodeName": node,
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "shareProcessNamespace": true,
        "imagePullSecrets": pull_secrets,
        "tolerations": tolerations,
        "volumes": [{"name": ROOT, "persistentVolumeClaim": {"claimName": claim.name}}],
        "containers": [{
            "name": names::NODE,
            "image": options.copy_image,
            "command": ["sleep", "86400"],
            "volumeMounts": [{"name": ROOT, "mountPath": format!("/{ROOT}")}],
        }],
    }});
    let restricted = users.iter().find_map(|spec| restricted(plain.clone(), spec));
    let with_limits = |pod: Value| {
        let mut limited = pod.clone();
        limited["spec"]["containers"][0]["resources"] = json!({
            "requests": {"cpu": "100m", "memory": "64Mi"},
            "limits": {"cpu": "500m", "memory": "128Mi"},
        });
        [pod, limited]
    };
    [plain].into_iter().chain(restricted).flat_map(with_limits).collect()
}

/// The user and the `fsGroup` of the nodes that mount `volume`, if `boot.user` names both.
pub(super) fn owner(cluster: &Cluster, volume: &ResourceName) -> Option<(u32, u32)> {
    let shape = cluster.shape()?;
    let mounts = |spec: &&NodeSpec| spec.volume_mounts().iter().any(|mount| mount.name == *volume);
    let mut specs = shape.groups().map(|group| &*group.spec).filter(mounts);
    specs.find_map(|spec| {
        let (user, group) = user_ids(spec.settings().user.as_deref()?)?;
        Some((user, group?))
    })
}

/// True for a form that runs as root.
pub(super) fn is_root(pod: &Value) -> bool {
    pod["spec"]["securityContext"].is_null()
}

/// `pod` as the user of the nodes of `spec`, within the `restricted` Pod Security Standard. `None`
/// if that user is root or not known.
fn restricted(mut pod: Value, spec: &NodeSpec) -> Option<Value> {
    let mut context = json!({
        "runAsNonRoot": true,
        "seccompProfile": {"type": "RuntimeDefault"},
        "fsGroupChangePolicy": "OnRootMismatch",
    });
    let ids = spec.settings().user.as_deref().and_then(user_ids);
    context["fsGroup"] = json!(ids.and_then(|(_, group)| group));
    let groups = spec.container().group_add.into_iter().filter_map(|id| id.parse::<u32>().ok());
    context["supplementalGroups"] = groups.collect();
    let given = GroupTable::read(spec).0.spec.remove("securityContext");
    for (key, value) in given.iter().filter_map(Value::as_object).flatten() {
        context[key] = value.clone();
    }
    if let Some((user, group)) = ids {
        (context["runAsUser"], context["runAsGroup"]) = (user.into(), json!(group));
    }
    context["runAsUser"].as_u64().filter(|user| *user != 0)?;
    pod["spec"]["securityContext"] = context;
    pod["spec"]["containers"][0]["securityContext"] =
        json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
    Some(pod)
}
