//! The objects of the driver. Its Pod meets the `restricted` Pod Security Standard.

use executor_plugin::platform::DRIVER_STOPPED_FILE;
use reconciler_model::id::RunName;
use serde_json::{Value, json};

use crate::{config::options::Options, names, pod::merge};

const HOME: &str = "/levelhead";
const USER: u32 = 65_532;
pub(super) const LABEL: &str = "levelhead/driver";
/// The annotation with the spec of the claim, or a digest of that of the Pod, before the cluster added its defaults.
pub(super) const OPTIONS: &str = "levelhead/options";

/// A `StatefulSet` adds a hash to its name in a label.
pub(super) fn name(run: &RunName) -> String {
    executor_kit::dns_label::of(&format!("levelhead-{run}"), 52)
}

/// The run's directory in the Pod.
pub(super) fn home(run: &RunName) -> String {
    format!("{HOME}/.levelhead/drivers/{run}")
}

pub(super) fn image(options: &Options) -> &str {
    options.driver_image.as_ref().unwrap_or(&options.copy_image)
}

pub(super) fn claim(run: &RunName, options: &Options) -> Value {
    let spec = json!({
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": options.storage_class,
        "resources": {"requests": {"storage": options.driver_size.as_ref().unwrap_or(&options.volume_size)}},
    });
    let annotations = json!({OPTIONS: spec.to_string()});
    json!({"metadata": {"name": name(run), "labels": {LABEL: name(run)}, "annotations": annotations}, "spec": spec})
}

/// The metadata of an object that is deleted with `claim`.
pub(super) fn owned_by(claim: &Value) -> Value {
    let own = &claim["metadata"];
    let owner = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": own["name"], "uid": own["uid"]});
    json!({"name": own["name"], "labels": {LABEL: own["name"]}, "ownerReferences": [owner]})
}

/// Unlike a Deployment, it never has two Pods, so the journal has one writer.
pub(super) fn stateful_set(
    run: &RunName,
    options: &Options,
    claim: &Value,
    account: &Value,
) -> Value {
    let labels = json!({LABEL: name(run)});
    let env = [
        ("HOME", HOME),
        ("USER", "levelhead"),
        ("SSL_CERT_FILE", "/levelhead/ca-certificates.pem"),
        (DRIVER_STOPPED_FILE, "/tmp/driver-stopped"),
    ];
    let container = json!({
        "name": names::NODE,
        "image": image(options),
        "command": ["sh", "-c", include_str!("supervise.sh").replace('$', "$$"), "sh", home(run)],
        "env": env.map(|(name, value)| json!({"name": name, "value": value})),
        "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": [
            {"name": "home", "mountPath": HOME},
            // `kubectl drain` and the autoscaler leave a Pod with an `emptyDir` where it is.
            {"name": "home", "mountPath": "/tmp", "subPath": ".tmp"},
            {"name": "etc", "mountPath": "/etc/machine-id", "subPath": "machine-id"},
            {"name": "etc", "mountPath": "/etc/passwd", "subPath": "passwd"},
        ],
    });
    // The journal knows its machine by the first, and `ssh` needs the second.
    let mut annotations = json!({
        "levelhead/machine-id": claim["metadata"]["uid"],
        "levelhead/passwd": format!("levelhead:x:{USER}:{USER}::{HOME}:/bin/sh\n"),
    });
    let file = |name| json!({"path": name, "fieldRef": {"fieldPath": format!("metadata.annotations['levelhead/{name}']")}});
    let mut pod = json!({
        "containers": [container],
        "serviceAccountName": account,
        "automountServiceAccountToken": true,
        "enableServiceLinks": false,
        "imagePullSecrets": options.pull_secrets.iter().map(|name| json!({"name": name})).collect::<Value>(),
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER,
            "fsGroupChangePolicy": "OnRootMismatch",
            // The proxy of a service has the port of its Service.
            "sysctls": [{"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"}],
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "volumes": [
            {"name": "home", "persistentVolumeClaim": {"claimName": name(run)}},
            {"name": "etc", "downwardAPI": {"items": [file("machine-id"), file("passwd")]}},
        ],
    });
    merge::into_pod(&mut pod, &options.driver_spec);
    annotations[OPTIONS] = names::digest(&pod.to_string()).into();

    json!({"metadata": owned_by(claim), "spec": {
        "replicas": 1,
        "serviceName": name(run),
        "selector": {"matchLabels": labels},
        "updateStrategy": {"type": "OnDelete"},
        "template": {"metadata": {"labels": labels, "annotations": annotations}, "spec": pod},
    }})
}

#[cfg(test)]
mod tests {
    use executor_plugin::ProviderOptions;

    use super::*;
    use crate::config::options::read;

    /// An upgrade must find the claim that release 0.1.4 has made, and the journal on it.
    #[test]
    fn released_claim_is_found_and_mounted_in_the_same_place() {
        let run: RunName = "shop".parse().unwrap();
        let (options, _) = read(&ProviderOptions::new());
        let mut claim = claim(&run, &options);
        let spec = r#"{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}},"storageClassName":null}"#;
        let metadata = json!({
            "name": "levelhead-shop",
            "labels": {"levelhead/driver": "levelhead-shop"},
            "annotations": {"levelhead/options": spec},
        });
        assert_eq!(claim["metadata"], metadata);
        assert_eq!(home(&run), "/levelhead/.levelhead/drivers/shop");

        claim["metadata"]["uid"] = "uid-of-the-claim".into();
        let set = stateful_set(&run, &options, &claim, &"levelhead".into());
        assert_eq!(set["metadata"]["name"], "levelhead-shop");
        assert_eq!(set["spec"]["selector"]["matchLabels"], metadata["labels"]);

        // The journal is bound to this machine id, and its files belong to this user.
        let template = &set["spec"]["template"];
        assert_eq!(template["metadata"]["annotations"]["levelhead/machine-id"], "uid-of-the-claim");
        let pod = &template["spec"];
        assert_eq!(pod["securityContext"]["runAsUser"], 65_532);
        let volume =
            json!({"name": "home", "persistentVolumeClaim": {"claimName": "levelhead-shop"}});
        assert_eq!(pod["volumes"][0], volume);
        let mount = json!({"name": "home", "mountPath": "/levelhead"});
        assert_eq!(pod["containers"][0]["volumeMounts"][0], mount);
    }
}
