//! The options of `[provider.NAME]`.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use executor_kit::{image_locks, options::OptionReader};
use executor_output::LOG_BYTES_DEFAULT;
use executor_plugin::{OptionProblem, ProviderOptions};
use reconciler_model::tree::CollectTree as _;
use serde_json::{Map, Value};

use crate::{access::usage::quantity, api::connect::Choice, pod::merge};

const KNOWN: [&str; 20] = [
    "kubeconfig",
    "context",
    "namespace",
    "port_forward",
    "driver_address",
    "cluster_domain",
    "pull_secrets",
    image_locks::OPTION,
    "agent_path",
    "storage_class",
    "volume_size",
    "volume_sizes",
    "driver_image",
    "driver_size",
    "driver_spec",
    "copy_image",
    "schedule_timeout",
    "force_delete_after",
    "list_interval",
    "log_max_bytes",
];

/// Exits arrive through the watch, so listings only have to find leaks.
const LIST_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) cluster: Choice,
    /// Whether Pods are reached through the API server. By default they are, from outside the cluster.
    pub(crate) port_forward: Option<bool>,
    /// The address of the driver's machine as Pods see it.
    pub(crate) driver_address: Option<IpAddr>,
    pub(crate) cluster_domain: String,
    pub(crate) pull_secrets: Vec<String>,
    pub(crate) lock_images: bool,
    pub(crate) agent_path: Option<String>,
    pub(crate) storage_class: Option<String>,
    pub(crate) volume_size: String,
    pub(crate) volume_sizes: BTreeMap<String, String>,
    pub(crate) copy_image: String,
    pub(crate) driver_image: Option<String>,
    pub(crate) driver_size: Option<String>,
    pub(crate) driver_spec: Map<String, Value>,
    pub(crate) schedule_timeout: Duration,
    pub(crate) force_delete_after: Option<Duration>,
    pub(crate) list_interval: Duration,
    pub(crate) log_max_bytes: u64,
}

pub(crate) fn read(options: &ProviderOptions) -> (Options, Vec<OptionProblem>) {
    let mut reader = OptionReader::new(options);
    let sizes = reader.members("volume_sizes").into_iter();
    let sizes =
        sizes.filter_map(|(name, (key, _))| Some((name.to_owned(), size(&mut reader, key)?)));
    let volume_sizes = sizes.collect_tree();
    if options.contains_key("volume_sizes") {
        reader.report("volume_sizes", "must be a table", "for example, volume_sizes.db = \"20Gi\"");
    }
    let is_name = |name: &&str| {
        let is_legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        (1..=63).contains(&name.len()) && name.chars().all(is_legal)
    };
    let read = Options {
        cluster: Choice {
            kubeconfig: reader.text("kubeconfig", "give the path of a kubeconfig file"),
            context: reader.text("context", "`kubectl config get-contexts` lists them"),
            namespace: reader.value(
                "namespace",
                "the name of a namespace",
                "use lower-case letters, digits and hyphens",
                |value| value.as_str().filter(is_name).map(str::to_owned),
            ),
        },
        port_forward: options.contains_key("port_forward").then(|| reader.flag("port_forward")),
        driver_address: reader.value(
            "driver_address",
            "an IP address",
            "give the address at which pods reach this machine",
            |value| value.as_str()?.parse().ok(),
        ),
        cluster_domain: reader
            .text("cluster_domain", "for example, \"cluster.local\"")
            .unwrap_or_else(|| "cluster.local".to_owned()),
        pull_secrets: reader.texts("pull_secrets", "list the names of Secrets in the namespace"),
        lock_images: image_locks::option(&mut reader).unwrap_or(true),
        agent_path: reader.text("agent_path", "give the path of levelhead in the image"),
        storage_class: reader.text("storage_class", "`kubectl get storageclass` lists them"),
        volume_size: size(&mut reader, "volume_size").unwrap_or_else(|| "1Gi".to_owned()),
        volume_sizes,
        copy_image: reader
            .text("copy_image", "name an image with `sh`, `find` and `tar`")
            .unwrap_or_else(|| "busybox:1.37".to_owned()),
        driver_image: reader.text("driver_image", "name an image with `sh`"),
        driver_size: size(&mut reader, "driver_size"),
        driver_spec: reader
            .value(
                "driver_spec",
                "a table",
                "for example, { priorityClassName = \"high\" }",
                |value| value.as_object().cloned(),
            )
            .unwrap_or_default(),
        schedule_timeout: duration(&mut reader, "schedule_timeout")
            .unwrap_or(Duration::from_mins(2)),
        force_delete_after: duration(&mut reader, "force_delete_after"),
        list_interval: reader.list_interval().unwrap_or(LIST_INTERVAL),
        log_max_bytes: reader.log_max_bytes().unwrap_or(LOG_BYTES_DEFAULT),
    };

    let mut problems = reader
        .finish(&KNOWN, |key| if key.starts_with("volume_sizes.") { "volume_sizes" } else { key });
    problems.extend(merge::problems("driver_spec", &read.driver_spec));
    (read, problems)
}

fn size(reader: &mut OptionReader<'_>, key: &str) -> Option<String> {
    reader.value(key, "a Kubernetes quantity", "for example, \"20Gi\"", |value: &Value| {
        value.as_str().filter(|text| quantity(text).is_some_and(|it| it > 0.0)).map(str::to_owned)
    })
}

fn duration(reader: &mut OptionReader<'_>, key: &str) -> Option<Duration> {
    reader.value(key, "a duration from 1s to 24h", "for example, \"5m\"", |value| {
        let length = Duration::from_millis(value.as_str()?.strip_suffix("ms")?.parse().ok()?);
        (1..=86_400).contains(&length.as_secs()).then_some(length)
    })
}

#[cfg(test)]
mod tests {
    use executor_testing::{assert_problem, options};
    use serde_json::json;

    use super::*;

    #[test]
    fn given_options_replace_the_defaults() {
        let (defaults, problems) = read(&ProviderOptions::new());
        assert!(problems.is_empty() && defaults.lock_images);
        assert_eq!((defaults.port_forward, defaults.force_delete_after), (None, None));
        assert_eq!(defaults.volume_size, "1Gi");

        let (given, problems) = read(&options(&json!({
            "namespace": "shop-2", "port_forward": false, "lock_images": false,
            "volume_sizes.db": "20Gi", "schedule_timeout": "5000ms",
        })));
        assert!(problems.is_empty() && !given.lock_images);
        assert_eq!(
            (given.cluster.namespace.as_deref(), given.port_forward),
            (Some("shop-2"), Some(false))
        );
        assert_eq!(given.volume_sizes["db"], "20Gi");
        assert_eq!(given.schedule_timeout, Duration::from_secs(5));
    }

    #[test]
    fn an_invalid_option_is_reported_at_its_key() {
        for (key, value, expected) in [
            ("namespace", json!("Shop"), "must be the name of a namespace"),
            ("driver_address", json!("laptop"), "must be an IP address"),
            ("pull_secrets", json!("login"), "must be a list of strings"),
            ("volume_size", json!("0Gi"), "must be a Kubernetes quantity"),
            ("volume_sizes.db", json!("big"), "must be a Kubernetes quantity"),
            ("volume_sizes", json!("1Gi"), "must be a table"),
            ("force_delete_after", json!("1ms"), "must be a duration"),
            ("namespaces", json!("shop"), "unknown option"),
        ] {
            assert_problem(&read(&options(&json!({key: value}))).1, key, expected);
        }
    }
}
