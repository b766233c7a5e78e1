//! Reads `[group.NAME.kubernetes]`, and finds the settings of a group that a Pod cannot have.

use executor_util::placeholder::has_secret_label;
use std::{collections::BTreeMap, num::NonZeroU32};

use executor_plugin::OptionProblem;
use reconciler_model::desired::{
    Entrypoint, JoinMode, MountSource, NodeSpec, StopSignal, StopTarget,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use super::options::Options;
use crate::pod::merge;

const KEYS: &str = "node_selector, tolerations, requests, gpu_resource, service_account, pull, annotations, disruption_budget, spec";

#[derive(Debug, Default)]
pub(crate) struct GroupTable {
    pub(crate) node_selector: BTreeMap<String, String>,
    pub(crate) tolerations: Vec<Toleration>,
    pub(crate) requests: BTreeMap<String, String>,
    pub(crate) gpu_resource: Option<String>,
    pub(crate) service_account: Option<String>,
    pub(crate) pull: Pull,
    pub(crate) annotations: BTreeMap<String, String>,
    /// Further fields of the Pod's spec.
    pub(crate) spec: Map<String, Value>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Toleration {
    key: Option<String>,
    operator: Option<Operator>,
    value: Option<String>,
    effect: Option<TaintEffect>,
    #[serde(rename(serialize = "tolerationSeconds"), alias = "tolerationSeconds")]
    seconds: Option<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
enum Operator {
    Equal,
    Exists,
}

#[derive(Debug, Deserialize, Serialize)]
enum TaintEffect {
    NoSchedule,
    PreferNoSchedule,
    NoExecute,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all(deserialize = "lowercase"))]
pub(crate) enum Pull {
    #[default]
    #[serde(rename(serialize = "IfNotPresent"))]
    Missing,
    Always,
    Never,
}

fn problem(key: &str, message: impl Into<String>, hint: impl Into<String>) -> OptionProblem {
    OptionProblem { key: key.to_owned(), message: message.into(), hint: Some(hint.into()) }
}

impl GroupTable {
    pub(crate) fn read(spec: &NodeSpec) -> (Self, Vec<OptionProblem>) {
        fn set<T: DeserializeOwned>(field: &mut T, json: &str) -> serde_json::Result<()> {
            // Through a value, so that an error names no position in the JSON text.
            serde_json::from_value(serde_json::from_str(json)?).map(|value| *field = value)
        }
        let (mut table, mut problems) = (Self::default(), Vec::new());
        for (key, json) in spec.provider_settings("kubernetes") {
            let path = format!("kubernetes.{key}");
            let (result, example) = match key {
                "node_selector" => (set(&mut table.node_selector, json), r#"{ disk = "ssd" }"#),
                "tolerations" => {
                    (set(&mut table.tolerations, json), r#"[{ key = "gpu", operator = "Exists" }]"#)
                }
                "requests" => (set(&mut table.requests, json), r#"{ cpu = "100m" }"#),
                "gpu_resource" => (set(&mut table.gpu_resource, json), r#""amd.com/gpu""#),
                "service_account" => (set(&mut table.service_account, json), r#""app""#),
                // The shape has the current one.
                "disruption_budget" => (set(&mut None::<NonZeroU32>, json), "1"),
                "pull" => (set(&mut table.pull, json), r#""always""#),
                "annotations" => (set(&mut table.annotations, json), r#"{ team = "shop" }"#),
                "spec" => (set(&mut table.spec, json), r#"{ priorityClassName = "high" }"#),
                _ => {
                    problems.push(problem(
                        &path,
                        format!("unknown key `{path}`"),
                        format!("use one of {KEYS}"),
                    ));
                    continue;
                }
            };
            let hint = format!("for example, {key} = {example}");
            problems
                .extend(result.err().map(|why| problem(&path, format!("`{path}`: {why}"), hint)));
        }
        problems.extend(merge::problems("kubernetes.spec", &table.spec));
        (table, problems)
    }
}

/// Reads `UID` or `UID:GID`.
pub(crate) fn user_ids(user: &str) -> Option<(u32, Option<u32>)> {
    let (user, group) = user.split_once(':').map_or((user, None), |(a, b)| (a, Some(b)));
    Some((user.parse().ok()?, group.map(str::parse).transpose().ok()?))
}

/// All reasons why nodes with `spec` cannot be Pods. `loopback` is true if agents connect to a
/// loopback address.
pub(crate) fn problems(options: &Options, spec: &NodeSpec, loopback: bool) -> Vec<OptionProblem> {
    let mut problems = GroupTable::read(spec).1;
    if spec.shape.image.is_none() {
        problems.push(problem("provider", "a pod needs an image", "set `shape.image`"));
    }
    for (_, key, what, instead) in
        gaps(spec).into_iter().chain(engine_gaps(spec)).filter(|gap| gap.0)
    {
        problems.push(problem(
            &format!("boot.{key}"),
            format!("a pod cannot have {what}"),
            instead,
        ));
    }
    let agent = match options.agent_path {
        _ if spec.join != JoinMode::Agent => None,
        None => Some((
            "an agent in a pod must be part of its image",
            "put the static levelhead binary in the image, and set the provider's `agent_path`",
        )),
        Some(_) if spec.container().entrypoint == Some(Entrypoint::Image) => Some((
            "an agent replaces the image's entrypoint",
            "remove `entrypoint`, and put the image's entrypoint in `boot.command`",
        )),
        Some(_) => loopback.then_some((
            "agents in pods cannot reach a driver on the loopback address",
            "set `listen` in [agent] to an address that pods reach",
        )),
    };
    problems.extend(agent.map(|(message, hint)| problem("join", message, hint)));
    problems
}

/// A setting that Kubernetes lacks: whether the spec has it, its key, its name and the way out.
type Gap = (bool, &'static str, &'static str, &'static str);

/// The gaps among the features of a Docker Engine.
fn engine_gaps(spec: &NodeSpec) -> [Gap; 4] {
    let own = spec.container();
    let has_logging = own.log_driver.is_some() || !own.log_options.is_empty();
    let shares = own.network_owner().is_some();
    [
        (has_logging, "logging", "`logging`", "configure the cluster's log collection"),
        (!own.configs.is_empty(), "configs", "`configs`", "use `secret_files`"),
        (shares, "networks", "the network of another group", "run both programs in one Pod"),
        (has_secret_label(spec), "labels", "a credential in a label", "pass it in `boot.env`"),
    ]
}

fn gaps(spec: &NodeSpec) -> [Gap; 13] {
    let (own, node, networks) = (spec.container(), spec.settings(), spec.network_attachments());
    let is_local = |source: &_| matches!(source, MountSource::Bind(path) if !path.starts_with('/'));
    let has_local_bind = own.mounts.values().any(|mount| is_local(&mount.source));
    let has_named_user = node.user.as_deref().is_some_and(|user| user_ids(user).is_none());
    let has_named_group = own.group_add.iter().any(|group| group.parse::<u32>().is_err());
    let is_plain = spec.join != JoinMode::Agent;
    let has_signal = is_plain && node.stop_signal.is_some_and(|it| it != StopSignal::TERM);
    let stops_group = node.stop_target == Some(StopTarget::Group);
    let has_gateway = own.extra_hosts.iter().any(|host| host.ends_with(":host-gateway"));
    let has_own_network = networks.len() > 1
        || own.network_mode.as_deref() == Some("none")
        || networks.iter().any(|it| it.address.is_some() || !it.aliases.is_empty());
    let mut check = own.healthcheck.iter().flat_map(|check| &check.test);
    let checks_with_secret = check.any(|word| word.contains("{secret:"));
    let runs_own_binary = spec.boot.command.first().is_some_and(|it| it == "{levelhead}");
    let links_file = spec.volume_mounts().iter().any(|mount| mount.file.is_some());
    [
        (
            links_file,
            "volumes",
            "a volume for one file",
            "keep the file in a folder that has a volume",
        ),
        (
            has_local_bind,
            "mounts",
            "a mount from this machine",
            "put the files in the image, a volume or `secret_files`",
        ),
        (has_named_user, "user", "a user by name", "write \"UID\" or \"UID:GID\""),
        (has_named_group, "group_add", "a group by name", "write the group's number"),
        (has_signal, "stop_signal", "its own stop signal", "set STOPSIGNAL in the image"),
        (stops_group && is_plain, "stop_target", "this `stop_target`", "remove `stop_target`"),
        (!own.ulimits.is_empty(), "ulimits", "`ulimits`", "call `ulimit` in the command"),
        (
            !own.devices.is_empty(),
            "devices",
            "`devices`",
            "ask a device plugin in `kubernetes.requests`",
        ),
        (
            !own.security_opt.is_empty(),
            "security_opt",
            "`security_opt`",
            "set `kubernetes.spec.securityContext`",
        ),
        (has_gateway, "extra_hosts", "`host-gateway`", "write the address"),
        (
            has_own_network,
            "networks",
            "`none`, several networks, aliases or a fixed address",
            "name one network, or remove `networks`",
        ),
        (
            checks_with_secret,
            "healthcheck",
            "a secret in its health check",
            "read it from a variable of `secret_env`",
        ),
        (
            runs_own_binary,
            "command",
            "`{levelhead}`, which is a path on this machine",
            "name a program in the image",
        ),
    ]
}

#[cfg(test)]
mod tests {
    use executor_testing::{assert_problem, options, spec_for, words};
    use reconciler_model::desired::{ContainerMount, ContainerSettings, NodeSettings};
    use serde_json::json;

    use super::*;

    fn check(given: &Value, spec: &NodeSpec, loopback: bool) -> Vec<OptionProblem> {
        problems(&crate::config::options::read(&options(given)).0, spec, loopback)
    }

    fn plain() -> NodeSpec {
        spec_for("kubernetes", &json!({}))
    }

    #[test]
    fn mistakes_in_the_group_table_are_reported_at_their_key() {
        for (key, value, expected) in [
            ("selector", json!({}), "use one of node_selector"),
            ("tolerations", json!([{"efect": "NoSchedule"}]), "unknown field `efect`"),
            ("pull", json!("Always"), "pull = \"always\""),
            ("spec", json!({"restartPolicy": "Always"}), "remove `restartPolicy`"),
        ] {
            let found = check(&json!({}), &spec_for("kubernetes", &json!({key: value})), false);
            assert_problem(&found, &format!("kubernetes.{key}"), expected);
        }
    }

    #[test]
    fn settings_that_a_pod_cannot_have_are_refused() {
        let with = |change: fn(&mut ContainerSettings)| {
            let mut settings = ContainerSettings::default();
            change(&mut settings);
            plain().with_container(&settings)
        };
        let local_bind = with(|own| {
            let mount = ContainerMount::new(MountSource::Bind("./site".to_owned()), Vec::new());
            own.mounts.insert("/site".to_owned(), mount);
        });
        let mut named = NodeSettings::default();
        named.user = Some("nobody".to_owned());
        for (spec, key, expected) in [
            (executor_testing::spec(), "provider", "needs an image"),
            (plain().with_settings(&named), "boot.user", "UID:GID"),
            (local_bind, "boot.mounts", "a mount from this machine"),
            (with(|own| own.group_add = words(&["video"])), "boot.group_add", "by name"),
            (with(|own| own.devices = words(&["/dev/fuse"])), "boot.devices", "device plugin"),
            (with(|own| own.network_mode = Some("none".to_owned())), "boot.networks", "`none`"),
            (
                with(|own| own.extra_hosts = words(&["db:host-gateway"])),
                "boot.extra_hosts",
                "address",
            ),
        ] {
            assert_problem(&check(&json!({}), &spec, false), key, expected);
        }
        assert_eq!(check(&json!({}), &with(|own| own.group_add = words(&["44"])), true), []);
    }

    #[test]
    fn an_agent_needs_a_path_and_a_driver_that_pods_reach() {
        let (spec, path) =
            (NodeSpec { join: JoinMode::Agent, ..plain() }, json!({"agent_path": "/levelhead"}));
        assert_problem(&check(&json!({}), &spec, false), "join", "agent_path");
        assert_problem(&check(&path, &spec, true), "join", "loopback");
        assert_eq!(check(&path, &spec, false), []);
    }
}
