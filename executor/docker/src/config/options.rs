//! The options of a Docker provider.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use executor_docker_engine::{
    Platform, host,
    host::{CliEnv, Host, TlsFiles},
};
use executor_kit::options::{OptionReader, is_plain};
use executor_plugin::{OptionProblem, ProviderEnv, ProviderOptions};
use serde_json::Value;

use super::{
    port_rule::{self, PortRule},
    volumes::{self, Bind, Volume},
};

const KEYS: [&str; 21] = [
    "list_interval",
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
    "gpus",
    "agent_path",
    "agent_source",
];

/// The default range of host ports for nodes, which is below Linux's ephemeral range.
const PORT_RANGE: (u16, u16) = (20_000, 32_767);
/// The prefix of the labels that carry identity and fence.
const RESERVED_LABEL: &str = "levelhead";

/// Whether a missing image is pulled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Pull {
    /// A node whose image is missing is refused.
    #[default]
    Never,
    /// A missing image is pulled before the first node of its revision is created.
    Missing,
}

/// The parsed options, with defaults applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// The engine's address. Without it, the engine is chosen as the `docker` command would.
    pub(crate) host: Option<String>,
    pub(crate) tls: Option<TlsFiles>,
    /// The time between routine listings.
    pub(crate) list_interval: Option<Duration>,
    pub(crate) pull: Pull,
    /// A platform whose images the engine runs by emulation, such as `linux/amd64`.
    pub(crate) platform: Option<String>,
    /// The address of the engine's machine on which ports are published.
    pub(crate) publish: IpAddr,
    /// The first and last host port that may be assigned to a node.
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
    /// The devices that nodes may get.
    pub(crate) gpus: Option<Vec<u32>>,
    /// The path of the agent in the image. Without it, the agent is mounted from the host.
    pub(crate) agent_path: Option<String>,
    /// The host path of the agent binary to mount. The default is this executable.
    pub(crate) agent_source: Option<String>,
}

impl Options {
    /// The engine of the provider, and the setting that chose it.
    pub(crate) fn engine_host(&self, env: &ProviderEnv) -> Result<(Host, String), String> {
        host::resolve(self.host.as_deref(), self.tls.as_ref(), env, &CliEnv::read())
    }

    /// True if nodes use the host network.
    pub(crate) fn is_on_host(&self) -> bool {
        self.networks.first().is_some_and(|name| name == "host")
    }

    /// True if `host` is another machine, and publishes ports on its own loopback address.
    pub(crate) fn publishes_out_of_reach(&self, host: &Host) -> bool {
        host.is_remote() && self.publish.is_loopback() && !self.is_on_host()
    }
}

/// Reads `options`. An invalid option is reported and gets its default.
pub(crate) fn read(options: &ProviderOptions) -> (Options, Vec<OptionProblem>) {
    let mut reader = OptionReader::new(options);
    let found = Options {
        host: host::read(&mut reader),
        tls: host::read_tls(&mut reader),
        list_interval: reader.list_interval(),
        pull: pull(&mut reader),
        platform: platform(&mut reader),
        publish: publish(&mut reader),
        port_range: port_range(&mut reader),
        ports: port_rule::read(&mut reader),
        volumes: volumes::read_volumes(&mut reader),
        binds: volumes::read_binds(&mut reader),
        networks: networks(&mut reader),
        user: reader.text("user", "for example, user = \"1000:1000\""),
        read_only: reader.flag("read_only"),
        init: reader.flag("init"),
        entrypoint: reader.flag("entrypoint"),
        labels: labels(&mut reader),
        log_max_bytes: reader.log_max_bytes(),
        gpus: reader.gpus(),
        gpu_driver: reader.text("gpu_driver", "for example, gpu_driver = \"nvidia\""),
        agent_path: absolute(&mut reader, "agent_path"),
        agent_source: absolute(&mut reader, "agent_source"),
    };
    if found.agent_path.is_some() && found.agent_source.is_some() {
        let message = "`agent_path` and `agent_source` cannot both be set";
        reader.report("agent_source", message, "remove one of `agent_path` and `agent_source`");
    }
    if found.tls.is_some() && found.host.as_deref().is_some_and(|host| host.starts_with("unix")) {
        reader.report(
            "tls",
            "TLS cannot be used with a Unix socket",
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
            reader.report(
                "pull",
                "must be \"never\" or \"missing\"",
                "for example, pull = \"missing\"",
            );
            Pull::Never
        }
    }
}

fn platform(reader: &mut OptionReader<'_>) -> Option<String> {
    let hint = "for example, platform = \"linux/amd64\"";
    let platform = reader.text("platform", hint)?;
    if Platform::parse(&platform).is_none() {
        reader.report("platform", "must be OS/ARCH or OS/ARCH/VARIANT", hint);
    }
    Some(platform)
}

fn publish(reader: &mut OptionReader<'_>) -> IpAddr {
    let hint =
        "for example, publish = \"127.0.0.1\", or \"0.0.0.0\" for every address of the machine";
    let Some(text) = reader.text("publish", hint) else { return Ipv4Addr::LOCALHOST.into() };
    text.parse().unwrap_or_else(|_no_address| {
        reader.report("publish", "must be an IP address", hint);
        Ipv4Addr::LOCALHOST.into()
    })
}

fn absolute(reader: &mut OptionReader<'_>, key: &'static str) -> Option<String> {
    let hint = format!("for example, {key} = \"/usr/local/bin/levelhead\"");
    let path = reader.text(key, &hint)?;
    if path.starts_with('/') {
        return Some(path);
    }
    reader.report(key, "must be an absolute path", &hint);
    None
}

fn port_range(reader: &mut OptionReader<'_>) -> (u16, u16) {
    let hint = "for example, port_range = \"20000-32767\"";
    let Some(text) = reader.text("port_range", hint) else { return PORT_RANGE };
    let ends = text.split_once('-').and_then(|(first, last)| {
        Some((first.trim().parse::<u16>().ok()?, last.trim().parse::<u16>().ok()?))
    });
    match ends {
        Some((first, last)) if first > 0 && first <= last => (first, last),
        Some(_) | None => {
            reader.report("port_range", "must be a range of ports, FIRST-LAST", hint);
            PORT_RANGE
        }
    }
}

fn networks(reader: &mut OptionReader<'_>) -> Vec<String> {
    let networks = reader.texts("networks", "for example, networks = [\"backend\"]");
    let alone = |name: &String| matches!(name.as_str(), "host" | "none");
    if networks.iter().any(|name| name.contains(':')) {
        reader.report(
            "networks",
            "must contain network names",
            "sharing another container's network is not supported",
        );
    } else if networks.len() > 1 && networks.iter().any(alone) {
        let message = "`host` and `none` cannot be combined with other networks";
        reader.report("networks", message, "list only `host`, only `none`, or other networks");
    }
    networks
}

fn labels(reader: &mut OptionReader<'_>) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    for (name, (key, value)) in reader.members("labels") {
        match value.as_str() {
            Some(_) if name.starts_with(RESERVED_LABEL) => {
                let hint = format!("choose a name that does not start with `{RESERVED_LABEL}`");
                reader.report(key, "this label is reserved", &hint);
            }
            Some(text) if is_plain(name) => {
                labels.insert(name.to_owned(), text.to_owned());
            }
            Some(_) | None => reader.report(key, "must be a string", "write it in quotes"),
        }
    }
    labels
}
