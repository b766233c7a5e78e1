//! The options of a docker provider: read once, every problem told at once.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
};

use serde_json::Value;

use super::{
    port_rule,
    port_rule::PortRule,
    volumes,
    volumes::{Bind, Volume},
};
use crate::provider::common::options::{OptionReader, is_plain};
use crate::{
    plugin::{OptionProblem, ProviderOptions},
    provider::docker::{
        host,
        host::{Host, TlsFiles},
        images::Platform,
    },
};

const KEYS: [&str; 19] = [
    "host",
    "tls",
    "pull",
    "platform",
    "publish",
    "port_range",
    "ports",
    "volumes",
    "binds",
    "networks",
    "user",
    "read_only",
    "init",
    "entrypoint",
    "labels",
    "log_max_bytes",
    "gpu_driver",
    "agent_path",
    "agent_source",
];

/// Ports that are given to nodes, unless the options say otherwise: below those that a system gives to its own
/// outgoing connections.
const PORT_RANGE: (u16, u16) = (20_000, 32_767);
/// Labels that begin so carry identity and fence.
const RESERVED_LABEL: &str = "levelhead";

/// Whether an image that the engine lacks is fetched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Pull {
    /// A node whose image is missing is refused.
    #[default]
    Never,
    /// It is pulled before the first node of its revision is made.
    Missing,
}

/// What the operator wrote, with defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// Which engine; that of `DOCKER_HOST`, or the one of this machine, if none is named.
    pub(crate) host: Option<String>,
    pub(crate) tls: Option<TlsFiles>,
    pub(crate) pull: Pull,
    /// A platform whose images the engine runs by emulation, such as `linux/amd64`.
    pub(crate) platform: Option<String>,
    /// The address of the engine's machine on which ports are published.
    pub(crate) publish: IpAddr,
    /// The first and the last port that may be given to a node.
    pub(crate) port_range: (u16, u16),
    pub(crate) ports: BTreeMap<String, PortRule>,
    pub(crate) volumes: Vec<Volume>,
    pub(crate) binds: Vec<Bind>,
    pub(crate) networks: Vec<String>,
    pub(crate) user: Option<String>,
    pub(crate) read_only: bool,
    /// Whether the engine's own init is the first process.
    pub(crate) init: bool,
    /// Whether the image's entrypoint stays in front of the command.
    pub(crate) entrypoint: bool,
    pub(crate) labels: BTreeMap<String, String>,
    /// Size of one output file before it is rotated; see `logs::LogLimit`.
    pub(crate) log_max_bytes: Option<u64>,
    pub(crate) gpu_driver: Option<String>,
    /// Where the image has the agent; without it, this machine's is mounted.
    pub(crate) agent_path: Option<String>,
    /// The program of the engine's machine that is mounted as the agent; this one if none is named.
    pub(crate) agent_source: Option<String>,
}

impl Options {
    /// True if nodes share the network of the engine's machine.
    pub(crate) fn is_on_host(&self) -> bool {
        self.networks.first().is_some_and(|name| name == "host")
    }

    /// True if `host` is another machine, and publishes ports on its own loopback address.
    pub(crate) fn publishes_out_of_reach(&self, host: &Host) -> bool {
        host.is_remote() && self.publish.is_loopback() && !self.is_on_host()
    }
}

/// Reads `options`; what is wrong is left at its default and told.
pub(crate) fn read(options: &ProviderOptions) -> (Options, Vec<OptionProblem>) {
    let mut reader = OptionReader::new(options);
    let found = Options {
        host: host::read(&mut reader),
        tls: host::read_tls(&mut reader),
        pull: pull(&mut reader),
        platform: platform(&mut reader),
        publish: publish(&mut reader),
        port_range: port_range(&mut reader),
        ports: port_rule::read(&mut reader),
        volumes: volumes::read_volumes(&mut reader),
        binds: volumes::read_binds(&mut reader),
        networks: networks(&mut reader),
        user: reader.text("user", "such as user = \"1000:1000\""),
        read_only: reader.flag("read_only"),
        init: reader.flag("init"),
        entrypoint: reader.flag("entrypoint"),
        labels: labels(&mut reader),
        log_max_bytes: reader.log_max_bytes(),
        gpu_driver: reader.text("gpu_driver", "such as gpu_driver = \"nvidia\""),
        agent_path: absolute(&mut reader, "agent_path"),
        agent_source: absolute(&mut reader, "agent_source"),
    };
    if found.agent_path.is_some() && found.agent_source.is_some() {
        let message = "the image has the agent, or it is mounted: not both";
        reader.report("agent_source", message, "remove one of `agent_path` and `agent_source`");
    }
    if found.tls.is_some() && found.host.as_deref().is_some_and(|host| host.starts_with("unix")) {
        reader.report(
            "tls",
            "a Unix socket has no TLS",
            "remove `tls`, or name a host with tcp://",
        );
    }
    // The members of a table have dotted keys.
    (found, reader.finish(&KEYS, |key| key.split('.').next().unwrap_or(key)))
}

fn pull(reader: &mut OptionReader<'_>) -> Pull {
    match reader.options.get("pull").map(Value::as_str) {
        None | Some(Some("never")) => Pull::Never,
        Some(Some("missing")) => Pull::Missing,
        Some(_) => {
            reader.report("pull", "it must be \"never\" or \"missing\"", "never is the default");
            Pull::Never
        }
    }
}

fn platform(reader: &mut OptionReader<'_>) -> Option<String> {
    let hint = "such as platform = \"linux/amd64\"";
    let platform = reader.text("platform", hint)?;
    if Platform::parse(&platform).is_none() {
        reader.report("platform", "it must be OS/ARCH or OS/ARCH/VARIANT", hint);
    }
    Some(platform)
}

fn publish(reader: &mut OptionReader<'_>) -> IpAddr {
    let hint = "such as publish = \"127.0.0.1\", or \"0.0.0.0\" for every address of the machine";
    let Some(text) = reader.text("publish", hint) else { return Ipv4Addr::LOCALHOST.into() };
    text.parse().unwrap_or_else(|_no_address| {
        reader.report("publish", "it must be an address", hint);
        Ipv4Addr::LOCALHOST.into()
    })
}

fn absolute(reader: &mut OptionReader<'_>, key: &'static str) -> Option<String> {
    let hint = format!("such as {key} = \"/usr/local/bin/levelhead\"");
    let path = reader.text(key, &hint)?;
    if path.starts_with('/') {
        return Some(path);
    }
    reader.report(key, "it must be an absolute path", &hint);
    None
}

fn port_range(reader: &mut OptionReader<'_>) -> (u16, u16) {
    let hint = "such as port_range = \"20000-32767\"";
    let Some(text) = reader.text("port_range", hint) else { return PORT_RANGE };
    let ends = text.split_once('-').and_then(|(first, last)| {
        Some((first.trim().parse::<u16>().ok()?, last.trim().parse::<u16>().ok()?))
    });
    match ends {
        Some((first, last)) if first > 0 && first <= last => (first, last),
        Some(_) | None => {
            reader.report("port_range", "it must be a first and a last port", hint);
            PORT_RANGE
        }
    }
}

fn networks(reader: &mut OptionReader<'_>) -> Vec<String> {
    let networks = reader.texts("networks", "such as networks = [\"backend\"]");
    let alone = |name: &String| matches!(name.as_str(), "host" | "none");
    if networks.iter().any(|name| name.contains(':')) {
        reader.report(
            "networks",
            "it must name networks",
            "networks of other nodes are not shared",
        );
    } else if networks.len() > 1 && networks.iter().any(alone) {
        let message = "`host` and `none` stand alone";
        reader.report("networks", message, "name one of them, or networks of the engine");
    }
    networks
}

fn labels(reader: &mut OptionReader<'_>) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    for (name, (key, value)) in reader.members("labels") {
        match value.as_str() {
            Some(_) if name.starts_with(RESERVED_LABEL) => {
                let hint = format!("labels that begin with `{RESERVED_LABEL}` carry identity");
                reader.report(key, "it is reserved", &hint);
            }
            Some(text) if is_plain(name) => {
                labels.insert(name.to_owned(), text.to_owned());
            }
            Some(_) | None => reader.report(key, "it must be a text", "write it in quotes"),
        }
    }
    labels
}
