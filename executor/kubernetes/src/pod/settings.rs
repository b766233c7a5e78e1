//! Translates a group's shape and container settings into fields of a Pod. A null field is unset.

use std::collections::BTreeMap;

use executor_kit::template::Values;
use reconciler_model::{
    desired::{ContainerSettings, DesiredNodeShape, MountSource, NodeSpec},
    effect::{EffectFailure, NodeRequest},
    time::Millis,
    tree::CollectTree as _,
};
use serde_json::{Value, json};

use super::manifest::escaped;
use crate::{
    config::group::{GroupTable, user_ids},
    context::Cluster,
    names,
    resource::volume,
};

/// The value of `{data}`.
pub(super) const DATA_DIR: &str = "/levelhead/data";

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// The key of the Secret for the secret file at `index`. No variable has such a name.
pub(super) fn file_key(index: usize) -> String {
    format!("{index}.file")
}

/// The volumes of a Pod, and their places in its container.
#[derive(Default)]
pub(super) struct Mounts {
    pub(super) volumes: Vec<Value>,
    pub(super) mounts: Vec<Value>,
}

impl Mounts {
    pub(super) fn of(
        cluster: &Cluster,
        request: &NodeRequest,
        secret: &str,
    ) -> Result<Self, EffectFailure> {
        let (spec, own, mut all) = (&request.spec, request.spec.container(), Self::default());
        for mount in spec.volume_mounts() {
            let claim = volume::claim_name(cluster, &mount.name, request)?;
            let path = mount.path.unwrap_or_default();
            all.add("persistentVolumeClaim", &json!({"claimName": claim}), &path, mount.read_only);
        }
        for (path, mount) in &own.mounts {
            let (kind, source) = if let MountSource::Bind(source) = &mount.source {
                ("hostPath", json!({"path": source}))
            } else {
                let medium = (mount.source == MountSource::Tmpfs).then_some("Memory");
                let size = mount
                    .options
                    .iter()
                    .find_map(|it| it.strip_prefix("size=")?.parse::<u64>().ok());
                ("emptyDir", json!({"medium": medium, "sizeLimit": size}))
            };
            all.add(kind, &source, path, mount.options.iter().any(|option| option == "ro"));
        }
        if spec.boot.uses_data() {
            all.add("emptyDir", &json!({}), DATA_DIR, false);
        }
        if let Some(size) = own.shm_size {
            all.add("emptyDir", &json!({"medium": "Memory", "sizeLimit": size}), "/dev/shm", false);
        }
        for (index, path) in own.secret_files.keys().enumerate() {
            all.add("secret", &json!({"secretName": secret}), path, true);
            if let Some(mount) = all.mounts.last_mut() {
                mount["subPath"] = file_key(index).into();
            }
        }
        Ok(all)
    }

    fn add(&mut self, kind: &str, source: &Value, path: &str, read_only: bool) {
        // A Pod that lists a claim twice never starts.
        let known =
            self.volumes.iter().position(|it| kind != "emptyDir" && it.get(kind) == Some(source));
        let name = format!("volume-{}", known.unwrap_or(self.volumes.len()));
        self.volumes.extend(known.is_none().then(|| json!({"name": name, kind: source})));
        self.mounts.push(json!({"name": name, "mountPath": path, "readOnly": read_only}));
    }
}

/// The shape gives the limits, which Kubernetes also takes as the requests that are not set.
pub(super) fn resources(shape: &DesiredNodeShape, table: &GroupTable) -> Value {
    let limits = [
        ("cpu", shape.cpu_millis.map(|millis| format!("{millis}m"))),
        ("memory", shape.memory_mib.map(|mib| format!("{mib}Mi"))),
        ("ephemeral-storage", shape.disk_gib.map(|gib| format!("{gib}Gi"))),
        (
            table.gpu_resource.as_deref().unwrap_or("nvidia.com/gpu"),
            shape.gpus.map(|it| it.to_string()),
        ),
    ];
    // Devices and huge pages cannot be overcommitted, so each needs an equal limit.
    let exact = table
        .requests
        .iter()
        .filter(|(name, _)| name.contains('/') || name.starts_with("hugepages-"));
    let exact = exact.map(|(name, amount)| (name.as_str(), amount.clone()));
    let limits = limits.into_iter().filter_map(|(name, amount)| Some((name, amount?)));
    json!({"limits": exact.chain(limits).collect_tree::<BTreeMap<_, _>>(), "requests": table.requests})
}

pub(super) fn ports(spec: &NodeSpec, numbers: &BTreeMap<String, u16>) -> Value {
    let port = |(name, number): (&String, &u16)| {
        let port = spec.port(name);
        json!({
            "name": names::port(name),
            "containerPort": number,
            "protocol": port.protocol().to_uppercase(),
            "hostPort": port.host_port,
            "hostIP": port.address.filter(|ip| port.host_port.is_some() && !ip.is_unspecified()),
        })
    };
    numbers.iter().map(port).collect()
}

/// The kubelet runs a health check that the file declares. It ignores that of the image.
pub(super) fn health(own: &ContainerSettings, values: &Values<'_>) -> Value {
    let Some(check) = &own.healthcheck else { return Value::Null };
    let Some((form, words)) = check.test.split_first().filter(|_| !check.is_off()) else {
        return Value::Null;
    };
    let shell = ["/bin/sh", "-c"].into_iter().filter(|_| form == "CMD-SHELL").map(str::to_owned);
    let words =
        words.iter().map(|word| escaped(&values.fill(word).unwrap_or_else(|_| word.clone())));
    json!({
        "exec": {"command": shell.chain(words).collect::<Value>()},
        "periodSeconds": check.interval.map(seconds),
        "timeoutSeconds": check.timeout.map_or(30, seconds),
        "failureThreshold": check.retries,
    })
}

/// Kubernetes counts in whole seconds, and takes zero for its default.
pub(crate) fn seconds(length: Millis) -> u64 {
    length.get().div_ceil(1_000).max(1)
}

/// Tells the cluster's autoscaler whether it may move `pod` to another machine.
pub(super) fn mark_for_autoscaler(pod: &mut Value, is_service: bool) {
    let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let marks: &[_] = if !is_service {
        &[(SAFE_TO_EVICT, "false"), ("karpenter.sh/do-not-disrupt", "true")]
    } else if volumes.any(|volume| !volume["hostPath"].is_null()) {
        // Its files would stay behind.
        &[]
    } else {
        &[(SAFE_TO_EVICT, "true")]
    };

    for (name, value) in marks {
        let annotation = &mut pod["metadata"]["annotations"][name];
        if annotation.is_null() {
            *annotation = (*value).into();
        }
    }
}

pub(super) fn security(spec: &NodeSpec) -> Value {
    let (own, user) = (spec.container(), spec.settings().user.as_deref().and_then(user_ids));
    let bare =
        |all: &[String]| all.iter().map(|it| it.trim_start_matches("CAP_")).collect::<Value>();
    let drops_all = own.cap_drop.iter().any(|it| it == "ALL") && own.cap_add.is_empty();
    json!({
        "runAsUser": user.map(|(user, _)| user),
        "runAsGroup": user.and_then(|(_, group)| group),
        "privileged": own.privileged.then_some(true),
        "readOnlyRootFilesystem": own.read_only,
        "capabilities": {"add": bare(&own.cap_add), "drop": bare(&own.cap_drop)},
        // The `restricted` Pod Security Standard asks for both.
        "allowPrivilegeEscalation": (drops_all && !own.privileged).then_some(false),
    })
}

/// Applies the settings that concern the whole Pod.
pub(super) fn apply(spec: &NodeSpec, table: &GroupTable, pod: &mut Value) {
    let (own, mut selector) = (spec.container(), table.node_selector.clone());
    let platform = own.platform.iter().flat_map(|platform| platform.split('/'));
    for (label, value) in ["kubernetes.io/os", "kubernetes.io/arch"].into_iter().zip(platform) {
        selector.insert(label.to_owned(), value.to_owned());
    }
    pod["nodeSelector"] = json!(selector);
    pod["tolerations"] = json!(table.tolerations);
    pod["serviceAccountName"] = json!(table.service_account);
    pod["automountServiceAccountToken"] = table.service_account.is_some().into();
    pod["runtimeClassName"] = json!(own.runtime);
    // The sandbox's first process then reaps orphans, as an init does.
    pod["shareProcessNamespace"] = json!(own.init);
    let hosts = own.extra_hosts.iter().filter_map(|host| host.split_once(':'));
    pod["hostAliases"] = hosts.map(|(name, ip)| json!({"ip": ip, "hostnames": [name]})).collect();
    let sysctls = own.sysctls.iter().map(|(name, value)| json!({"name": name, "value": value}));
    let groups = own.group_add.iter().filter_map(|group| group.parse::<u32>().ok());
    // Without `fsGroup`, a user other than root cannot write to a new volume.
    let user = spec.settings().user.as_deref().and_then(user_ids);
    pod["securityContext"] = json!({
        "sysctls": sysctls.collect::<Value>(),
        "supplementalGroups": groups.collect::<Value>(),
        "fsGroup": user.and_then(|(_, group)| group),
        "fsGroupChangePolicy": "OnRootMismatch",
    });
    if own.network_mode.is_some() {
        pod["hostNetwork"] = true.into();
        pod["dnsPolicy"] = "ClusterFirstWithHostNet".into();
    }
    if !own.dns.is_empty() {
        pod["dnsPolicy"] = "None".into();
        pod["dnsConfig"] = json!({"nameservers": own.dns});
    }
}

/// Has the scheduler prefer the places with the fewest Pods of this group and revision.
pub(super) fn spread(request: &NodeRequest, pod: &mut Value) {
    let Some((_, labels)) = request.spec.provider_settings("placement").next() else { return };
    let own = &mut pod["metadata"]["labels"];
    own[names::REVISION] = request.revision.short().into();
    let peers: Value = [names::RUN, names::GROUP, names::REVISION]
        .into_iter()
        .map(|key| (key, own[key].clone()))
        .collect();
    let field = &mut pod["spec"]["topologySpreadConstraints"];
    let mut all = field.as_array().cloned().unwrap_or_default();
    for label in serde_json::from_str::<Vec<String>>(labels).unwrap_or_default() {
        let key = match label.as_str() {
            "host" => "kubernetes.io/hostname",
            "zone" => "topology.kubernetes.io/zone",
            "region" => "topology.kubernetes.io/region",
            other => other,
        };
        if all.iter().all(|known| known["topologyKey"] != key) {
            all.push(json!({
                "topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": {"matchLabels": peers},
            }));
        }
    }
    *field = all.into();
}
