//! The options that shape one container.

use executor_kit::template::port_names;
use executor_output::LOG_BYTES_DEFAULT;
use reconciler_model::{
    desired::{JoinMode, NodeSpec},
    observed::NodeOptions,
};
use serde_json::json;

use super::options::Options;
use crate::lease::ports;

/// The options that a container of `spec` is created with. The group's own keys win over them.
pub(crate) fn of(options: &Options, spec: &NodeSpec) -> NodeOptions {
    // No rest pattern, so that a new option cannot be forgotten here.
    let Options {
        host: _,
        tls: _,
        list_interval: _,
        pull: _,
        gpus: _,
        publish: _,
        port_range: _,
        ports: _,
        platform,
        volumes,
        binds,
        networks,
        user,
        read_only,
        init,
        entrypoint,
        labels,
        log_max_bytes,
        gpu_driver,
        agent_path,
        agent_source,
    } = options;
    let own = spec.container();
    let has_own_network = own.network_mode.is_some() || !spec.network_attachments().is_empty();
    let has_agent = spec.join == JoinMode::Agent;

    let volumes = volumes.iter().map(|one| json!([one.name, one.path, one.keep, one.read_only]));
    let binds = binds.iter().map(|one| json!([one.source, one.path, one.read_only]));
    let labels = labels.iter().filter(|(name, _)| !spec.shape.labels.contains_key(*name));
    let all = [
        ("platform", own.platform.is_none(), json!(platform)),
        ("volumes", true, volumes.collect()),
        ("binds", true, binds.collect()),
        ("networks", !has_own_network, json!(networks)),
        ("user", spec.settings().user.is_none(), json!(user)),
        ("read_only", own.read_only.is_none(), json!(read_only)),
        ("init", own.init.is_none(), json!(init)),
        ("entrypoint", own.entrypoint.is_none(), json!(entrypoint)),
        ("labels", true, labels.map(|label| json!(label)).collect()),
        ("log_max_bytes", true, json!(log_max_bytes.unwrap_or(LOG_BYTES_DEFAULT))),
        ("gpu_driver", spec.shape.gpus.is_some(), json!(gpu_driver)),
        ("agent_path", has_agent, json!(agent_path)),
        ("agent_source", has_agent, json!(agent_source)),
    ];

    let mut found = NodeOptions::default();
    for (name, is_used, value) in all {
        if is_used {
            found.at_create(name, value);
        }
    }
    add_ports(&mut found, options, spec);
    found
}

fn add_ports(found: &mut NodeOptions, options: &Options, spec: &NodeSpec) {
    // A spec with invalid ports gets no container.
    let names = port_names(&spec.boot).unwrap_or_default();
    for name in names {
        let port = ports::declared(spec, &name, options);
        if spec.port(&name).port.is_none() {
            found.at_create(&format!("ports.{name}"), json!([port.port, port.host_port]));
        }
        if port.address.is_none() {
            found.at_create("publish", options.publish);
        }
        if port.host_port.is_none() {
            found.at_create("port_range", json!(options.port_range));
        }
    }
}
