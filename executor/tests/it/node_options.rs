//! Each provider knows which of its options shape a node.

use executor::{
    plugin::ProviderFactory,
    provider::{
        docker::DockerFactory, exec::ExecFactory, kubernetes::KubernetesFactory,
        process::ProcessFactory, ssh::SshFactory, vast::VastFactory,
    },
};
use executor_testing::{options, spec, spec_for};
use reconciler_model::desired::{JoinMode, NodeSettings, NodeSpec};
use serde_json::{Value, json};

/// The keys of `edits` that give a node of `spec` other options, each tried alone on `base`.
fn shaping(
    factory: &dyn ProviderFactory,
    spec: &NodeSpec,
    base: &Value,
    edits: &Value,
) -> Vec<String> {
    let before = factory.node_options(&options(base), spec);
    let mut found = Vec::new();
    for (key, value) in options(edits) {
        let mut edited = options(base);
        edited.insert(key.clone(), value);
        assert_eq!(factory.validate(&edited), [], "{key}");

        if factory.node_options(&edited, spec) != before {
            found.push(key);
        }
    }
    found
}

fn container() -> NodeSpec {
    spec_for("docker", &json!({}))
}

fn with_agent(spec: NodeSpec) -> NodeSpec {
    NodeSpec { join: JoinMode::Agent, ..spec }
}

#[test]
fn spelling_out_a_default_changes_nothing() {
    let defaults = json!({"inherit_env": false, "log_max_bytes": 10_485_760});
    assert!(shaping(&ProcessFactory, &spec(), &json!({}), &defaults).is_empty());

    let mut server = container();
    server.boot.ports = vec!["http".to_owned()];
    let defaults = json!({
        "publish": "127.0.0.1", "port_range": "20000-32767", "init": false, "binds": [],
        "log_max_bytes": 10_485_760,
    });
    assert!(shaping(&DockerFactory, &server, &json!({}), &defaults).is_empty());
}

#[test]
fn a_container_has_only_the_options_that_its_group_uses() {
    let edits = json!({
        "publish": "0.0.0.0", "port_range": "100-200", "ports.http": 80, "ports.other": 81,
        "user": "1000", "gpu_driver": "cdi", "agent_path": "/agent", "pull": "missing",
        "list_interval": "1000ms",
    });
    let shaping = |spec: &NodeSpec| shaping(&DockerFactory, spec, &json!({}), &edits);
    assert_eq!(shaping(&container()), ["user"]);

    let mut settings = NodeSettings::default();
    settings.user = Some("root".to_owned());
    let mut full = with_agent(container().with_settings(&settings));
    full.boot.ports = vec!["http".to_owned()];
    full.shape.gpus = Some(1);
    assert_eq!(shaping(&full), ["agent_path", "gpu_driver", "port_range", "ports.http", "publish"]);
}

#[test]
fn hosts_and_logins_shape_no_node_on_a_host() {
    let base = json!({"hosts": ["a"]});
    let edits = json!({
        "hosts": ["a", "b"], "identity_file": "key", "ssh_options": ["ConnectTimeout=3"],
        "addresses": "direct", "log_max_bytes": 8_192, "docker.user": "1000",
    });
    assert_eq!(shaping(&SshFactory, &spec(), &base, &edits), ["addresses", "log_max_bytes"]);
    assert_eq!(
        shaping(&SshFactory, &container(), &base, &edits),
        ["addresses", "docker.user", "log_max_bytes"]
    );
}

#[test]
fn a_rented_machine_keeps_its_own_limits() {
    let base = json!({"api_key": "env:KEY"});
    let edits = json!({
        "api_key": "env:OTHER", "boot_timeout": "60000ms", "lost_after": "60000ms",
        "stop_after": "60000ms", "restarts_in_place": 1,
    });
    let kept = ["restarts_in_place", "stop_after"];
    assert_eq!(shaping(&VastFactory, &container(), &base, &edits), kept);

    let base = json!({"program": ["cloud"], "bootstrap": "ssh"});
    let edits = json!({
        "timeout_ms": 5_000, "env": ["TOKEN"], "shutdown_command": "poweroff",
        "stop_after": "60000ms", "restarts_in_place": 1,
    });
    assert_eq!(shaping(&ExecFactory, &spec(), &base, &edits), kept);
}

#[test]
fn the_path_of_the_agent_shapes_only_nodes_that_have_one() {
    let base = json!({"program": ["cloud"], "secrets": true});
    let edits = json!({"agent": "/agent", "rate_burst": 5});
    assert!(shaping(&ExecFactory, &spec(), &base, &edits).is_empty());
    assert_eq!(shaping(&ExecFactory, &with_agent(spec()), &base, &edits), ["agent"]);

    let base = json!({});
    let edits = json!({"agent_path": "/agent", "volume_size": "2Gi"});
    assert!(shaping(&KubernetesFactory, &container(), &base, &edits).is_empty());
    let pod = with_agent(container());
    assert_eq!(shaping(&KubernetesFactory, &pod, &base, &edits), ["agent_path"]);
}

#[test]
fn a_pod_keeps_its_pull_secrets() {
    let edits = json!({"pull_secrets": ["login"]});
    assert_eq!(shaping(&KubernetesFactory, &container(), &json!({}), &edits), ["pull_secrets"]);
}
