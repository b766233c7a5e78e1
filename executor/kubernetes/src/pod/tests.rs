//! Tests the Pods that are built for a spec.

use std::{fs, sync::Arc};

use executor_plugin::ResourceDirectory;
use executor_testing::{
    FENCE, RUN, name, options, provider_env, request_with, slot, spec_for, words,
};
use reconciler_model::{
    desired::{
        ContainerMount, ContainerSettings, Entrypoint, HealthCheck, HookPoint, JoinMode,
        MountSource, NetworkAttachment, NetworkSpec, NodeSettings, NodeSpec, PortSpec,
        ResourceSpec, VolumeMount, VolumeSpec,
    },
    effect::{EffectFailure, FailureClass},
    id::ResourceId,
    observed::ProviderMetadata,
    resource::ResourceRecord,
    time::Millis,
};
use serde_json::{Value, json};

use super::manifest::Manifest;
use crate::{
    api::{connect::Target, objects::Meta},
    config,
    context::Cluster,
    lease::{identity::Identity, lifecycle::Lease},
};

/// A cluster that is never contacted, with the volume `db` and the network `back`.
fn cluster(dir: &std::path::Path) -> Cluster {
    let kubeconfig = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "namespace": "shop"}}],
        "clusters": [{"name": "test", "cluster": {"server": "https://cluster.invalid"}}],
    });
    fs::write(dir.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    let given = options(&json!({"kubeconfig": "kubeconfig", "pull_secrets": ["login"]}));
    let options = config::options::read(&given).0;
    let cluster =
        Cluster::new(Target::choose(&options.cluster, dir).unwrap(), options, provider_env(dir));
    let resources = cluster.resources.get_or_init(ResourceDirectory::default);
    let volume = Arc::new(ResourceSpec::Volume(VolumeSpec::new(name("own"))));
    resources.insert(ResourceRecord::new(ResourceId::volume("db".parse().unwrap()), volume));
    let network = Arc::new(ResourceSpec::Network(NetworkSpec::new(name("own"))));
    let mut network = ResourceRecord::new(ResourceId::network("back".parse().unwrap()), network);
    network.handle = ProviderMetadata::new([("name".to_owned(), "demo-back".to_owned())].into());
    resources.insert(network);
    resources.set_stop_grace(slot(0).group, Millis::new(2_500));
    cluster
}

fn build(
    spec: NodeSpec,
    part: impl FnOnce(&Manifest<'_>) -> Result<Value, EffectFailure>,
) -> Result<Value, EffectFailure> {
    let dir = tempfile::tempdir().unwrap();
    let (cluster, request) = (cluster(dir.path()), request_with(&slot(0), spec));
    let identity = Identity::new(&cluster, &request, FENCE)?;
    let object = Meta { name: identity.name(), uid: "lease-uid".to_owned(), ..Meta::default() };
    part(&Manifest::new(&cluster, &Lease { object, identity, set: None }, &request)?)
}

fn pod(spec: NodeSpec) -> Value {
    build(spec, |manifest| manifest.node("1")).unwrap()
}

fn container(spec: NodeSpec) -> Value {
    pod(spec)["spec"]["containers"][0].take()
}

fn plain() -> NodeSpec {
    spec_for("kubernetes", &json!({}))
}

fn with_container(change: impl FnOnce(&mut ContainerSettings)) -> NodeSpec {
    let mut settings = ContainerSettings::default();
    change(&mut settings);
    plain().with_container(&settings)
}

fn variable<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    let all = container["env"].as_array().unwrap();
    all.iter().find(|variable| variable["name"] == name)?["value"].as_str()
}

#[test]
fn a_bare_pod_belongs_to_its_lease_and_is_never_restarted_by_the_kubelet() {
    let pod = pod(plain());
    let (metadata, spec) = (&pod["metadata"], &pod["spec"]);
    let owner = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": metadata["name"], "uid": "lease-uid", "controller": true}]);
    assert_eq!(metadata["ownerReferences"], owner);
    assert_eq!(metadata["labels"]["levelhead/provider"], "own");
    assert_eq!(spec["restartPolicy"], "Never");
    assert_eq!(spec["automountServiceAccountToken"], false);
    assert_eq!(spec["terminationGracePeriodSeconds"], 3);
    assert_eq!(spec["imagePullSecrets"], json!([{"name": "login"}]));
    assert_eq!(spec["containers"][0]["imagePullPolicy"], "IfNotPresent");

    let mut read: Meta = serde_json::from_value(metadata.clone()).unwrap();
    assert_eq!((&*read.labels.role, &*read.annotations.session), ("node", "1"));
    let identity = Identity::of(&read).unwrap();
    assert_eq!((identity.run, identity.slot, identity.fence), (RUN, slot(0), FENCE));
    read.name.push_str("-copy");
    assert!(Identity::of(&read).is_none());
}

#[test]
fn the_entrypoint_decides_between_command_and_arguments() {
    for (entrypoint, command, args) in [
        (None, json!(["sleep", "60"]), json!([])),
        (Some(Entrypoint::Ignored), json!(["sleep", "60"]), json!([])),
        (Some(Entrypoint::Image), json!([]), json!(["sleep", "60"])),
        (
            Some(Entrypoint::Command(words(&["run", "{slot}"]))),
            json!(["run", "web-0"]),
            json!(["sleep", "60"]),
        ),
    ] {
        let container = container(with_container(|own| own.entrypoint = entrypoint));
        assert_eq!((&container["command"], &container["args"]), (&command, &args));
    }
}

#[test]
fn the_kubelet_expands_secrets_and_nothing_else() {
    let mut spec = plain();
    spec.boot.command = words(&["app", "$(HOME)"]);
    spec.boot.secret_env.insert("TOKEN".to_owned(), "file:token".parse().unwrap());
    spec.boot.env.insert("A_URL".to_owned(), "db://$USER:{secret:TOKEN}@db".to_owned());
    let container = container(spec);
    assert_eq!(container["command"], json!(["app", "$$(HOME)"]));
    assert_eq!(variable(&container, "A_URL"), Some("db://$$USER:$(TOKEN)@db"));
    // A variable can refer only to earlier ones.
    assert_eq!(container["env"][0]["valueFrom"]["secretKeyRef"]["key"], "TOKEN");
}

#[test]
fn ports_without_a_number_get_one_that_is_free() {
    let mut spec = plain();
    spec.boot.ports = words(&["http"]);
    assert_eq!(variable(&container(spec.clone()), "PORT"), Some("20000"));

    let mut dns = PortSpec::default();
    (dns.port, dns.host_port, dns.udp) = (Some(20_000), Some(53), true);
    spec.boot.ports = words(&["dns", "http"]);
    let container = container(spec.with_ports(&[("dns".to_owned(), dns)]));
    let expected = json!([
        {"name": "dns", "containerPort": 20_000, "protocol": "UDP", "hostPort": 53, "hostIP": null},
        {"name": "http", "containerPort": 20_001, "protocol": "TCP", "hostPort": null, "hostIP": null},
    ]);
    assert_eq!(container["ports"], expected);
    assert_eq!(variable(&container, "PORT"), None);
}

#[test]
fn the_shape_gives_the_limits_and_a_device_request_an_equal_one() {
    let requests = json!({"cpu": "100m", "example.com/fpga": "1"});
    let mut spec =
        spec_for("kubernetes", &json!({"requests": requests, "gpu_resource": "amd.com/gpu"}));
    let shape = &mut spec.shape;
    (shape.cpu_millis, shape.memory_mib) = (Some(1_500), Some(256));
    (shape.disk_gib, shape.gpus) = (Some(10), Some(2));
    let limits = json!({
        "cpu": "1500m", "memory": "256Mi", "ephemeral-storage": "10Gi",
        "amd.com/gpu": "2", "example.com/fpga": "1",
    });
    assert_eq!(container(spec)["resources"], json!({"limits": limits, "requests": requests}));
}

#[test]
fn the_group_table_extends_the_pod_but_cannot_replace_its_identity() {
    let table = json!({
        "service_account": "app",
        "node_selector": {"disk": "ssd"},
        "tolerations": [{"key": "gpu", "operator": "Exists", "seconds": 5}],
        "annotations": {"team": "shop", "levelhead/lease": "other"},
        "spec": {"priorityClassName": "high", "securityContext": {"runAsNonRoot": true}},
    });
    let mut settings = ContainerSettings::default();
    settings.platform = Some("linux/arm64".to_owned());
    let pod = pod(spec_for("kubernetes", &table).with_container(&settings));
    let (annotations, spec) = (&pod["metadata"]["annotations"], &pod["spec"]);
    assert_eq!(annotations["team"], "shop");
    assert_ne!(annotations["levelhead/lease"], "other");
    let selector =
        json!({"disk": "ssd", "kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64"});
    assert_eq!(spec["nodeSelector"], selector);
    assert_eq!(spec["tolerations"][0]["tolerationSeconds"], 5);
    assert_eq!(spec["automountServiceAccountToken"], true);
    assert_eq!(spec["priorityClassName"], "high");
    assert_eq!(spec["securityContext"]["runAsNonRoot"], true);
    assert_eq!(spec["securityContext"]["fsGroupChangePolicy"], "OnRootMismatch");
}

#[test]
fn containers_and_volumes_of_the_group_table_merge_by_name() {
    let own = json!({
        "name": "node",
        "env": [{"name": "LEVELHEAD_SLOT", "value": "other"}, {"name": "A", "value": "1"}],
        "volumeMounts": [{"name": "settings", "mountPath": "/etc/app"}],
    });
    let given = json!({
        "containers": [{"name": "proxy", "image": "proxy:1"}, own],
        "volumes": [{"name": "settings", "configMap": {"name": "theirs"}}],
    });
    let mut spec = spec_for("kubernetes", &json!({"spec": given}));
    spec.boot.command = words(&["app", "{data}"]);

    let pod = pod(spec.clone());
    let (containers, volumes) = (&pod["spec"]["containers"], &pod["spec"]["volumes"]);
    assert_eq!(
        (&containers[0]["command"][0], &containers[1]["name"]),
        (&json!("app"), &json!("proxy"))
    );
    assert_eq!(variable(&containers[0], "LEVELHEAD_SLOT"), Some("other"));
    assert_eq!(variable(&containers[0], "LEVELHEAD_ORDINAL"), Some("1"));
    assert_eq!(
        (&volumes[0]["name"], &volumes[1]["name"]),
        (&json!("volume-0"), &json!("settings"))
    );

    let hook = build(spec, |manifest| manifest.beside("hook-1", &[], HookPoint::PreStop)).unwrap();
    assert_eq!(variable(&hook, "A"), Some("1"));
    assert_eq!(hook["volumeMounts"][1]["mountPath"], "/etc/app");
}

#[test]
fn autoscalers_are_told_to_spare_a_job_unless_its_file_says_otherwise() {
    let table = json!({"annotations": {"karpenter.sh/do-not-disrupt": "false"}});
    let annotations = pod(spec_for("kubernetes", &table))["metadata"]["annotations"].take();
    assert_eq!(annotations["cluster-autoscaler.kubernetes.io/safe-to-evict"], "false");
    assert_eq!(annotations["karpenter.sh/do-not-disrupt"], "false");
}

#[test]
fn a_user_without_capabilities_meets_the_restricted_standard() {
    let mut settings = NodeSettings::default();
    settings.user = Some("1000:2000".to_owned());
    let pod = pod(with_container(|own| own.cap_drop = words(&["ALL"])).with_settings(&settings));
    let security = &pod["spec"]["containers"][0]["securityContext"];
    assert_eq!((&security["runAsUser"], &security["runAsGroup"]), (&json!(1_000), &json!(2_000)));
    assert_eq!(security["allowPrivilegeEscalation"], false);
    assert_eq!(pod["spec"]["securityContext"]["fsGroup"], 2_000);

    let spec = with_container(|own| {
        (own.cap_drop, own.cap_add) = (words(&["ALL"]), words(&["CAP_CHOWN"]));
    });
    let security = &container(spec)["securityContext"];
    assert_eq!(security["capabilities"], json!({"add": ["CHOWN"], "drop": ["ALL"]}));
    assert_eq!(security["allowPrivilegeEscalation"], Value::Null);
}

#[test]
fn a_health_check_becomes_a_readiness_probe_unless_it_is_off() {
    let probe = |test: &[&str]| {
        let mut check = HealthCheck::default();
        (check.test, check.interval) = (words(test), Some(Millis::new(200)));
        container(with_container(|own| own.healthcheck = Some(check)))["readinessProbe"].take()
    };
    let shell = probe(&["CMD-SHELL", "test $X = {slot}"]);
    assert_eq!(shell["exec"]["command"], json!(["/bin/sh", "-c", "test $$X = web-0"]));
    assert_eq!((&shell["periodSeconds"], &shell["timeoutSeconds"]), (&json!(1), &json!(30)));
    assert_eq!(probe(&["CMD", "true"])["exec"]["command"], json!(["true"]));
    assert_eq!(probe(&["NONE"]), Value::Null);
}

#[test]
fn a_claim_is_listed_once_and_each_scratch_directory_is_its_own() {
    let mount = |path: &str| VolumeMount::new("db".parse().unwrap(), Some(path.to_owned()));
    let tmpfs = ContainerMount::new(MountSource::Tmpfs, words(&["size=1024"]));
    let mut spec = with_container(|own| {
        own.mounts = ["/run", "/tmp"].map(|path| (path.to_owned(), tmpfs.clone())).into();
    });
    spec.boot.command = words(&["app", "{data}"]);
    let pod = pod(spec.with_volume_mounts(&[mount("/a"), mount("/b")]));
    let (volumes, container) = (&pod["spec"]["volumes"], &pod["spec"]["containers"][0]);
    let mounts = container["volumeMounts"].as_array().unwrap().iter();
    let mounts: Vec<_> = mounts.map(|mount| json!([mount["mountPath"], mount["name"]])).collect();
    let expected = json!([
        ["/a", "volume-0"],
        ["/b", "volume-0"],
        ["/run", "volume-1"],
        ["/tmp", "volume-2"],
        ["/levelhead/data", "volume-3"],
    ]);
    assert_eq!(json!(mounts), expected);
    assert_eq!(volumes[1]["emptyDir"], json!({"medium": "Memory", "sizeLimit": 1_024}));
    assert_eq!(container["command"], json!(["app", "/levelhead/data"]));
}

#[test]
fn the_nodes_of_a_network_find_each_other_by_slot() {
    let pod =
        pod(plain().with_network_attachments(&[NetworkAttachment::new("back".parse().unwrap())]));
    let spec = &pod["spec"];
    assert_eq!((&spec["hostname"], &spec["subdomain"]), (&json!("web-0"), &json!("demo-back")));
    assert_eq!(spec["dnsConfig"]["searches"], json!(["demo-back.shop.svc.cluster.local"]));
    assert_eq!(pod["metadata"]["labels"]["levelhead/network"], "demo-back");
}

#[test]
fn no_pod_is_built_without_its_resources_or_a_listener_for_its_agent() {
    let volume = VolumeMount::new("other".parse().unwrap(), Some("/a".to_owned()));
    let network = NetworkAttachment::new("other".parse().unwrap());
    for (spec, class) in [
        (plain().with_volume_mounts(&[volume]), FailureClass::Unavailable),
        (plain().with_network_attachments(&[network]), FailureClass::Unavailable),
        (NodeSpec { join: JoinMode::Agent, ..plain() }, FailureClass::Invalid),
    ] {
        assert_eq!(build(spec, |manifest| manifest.node("1")).unwrap_err().class, class);
    }
}

#[test]
fn a_hook_beside_the_workload_has_no_secret_files_and_a_helper_pod_has_them() {
    let spec = with_container(|own| {
        own.secret_files = [("/run/key".to_owned(), "file:key".parse().unwrap())].into();
    });
    let (argv, point) = (words(&["drain", "{slot}"]), HookPoint::PreStop);
    let beside = build(spec.clone(), |manifest| manifest.beside("hook-1", &argv, point)).unwrap();
    assert_eq!(beside["command"], json!(["drain", "web-0"]));
    assert_eq!(beside["targetContainerName"], "node");
    assert_eq!(beside["volumeMounts"], json!([]));
    assert_eq!(variable(&beside, "LEVELHEAD_HOOK"), Some(point.as_str()));

    let helper = build(spec, |manifest| manifest.helper(&argv, Some(point))).unwrap();
    assert_eq!(helper["metadata"]["labels"]["levelhead/role"], "helper");
    assert_eq!(helper["spec"]["containers"][0]["volumeMounts"][0]["subPath"], "0.file");
}
