//! The container settings of a group, and how they are stored in its spec.

use alloc::{
    borrow::{Cow, ToOwned},
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{
    health::HealthCheck,
    mount::{ContainerMount, MountSource},
    words,
};
use crate::{
    desired::{BootSpec, NodeSpec, SecretRef},
    id::GroupId,
    util::tree::CollectTree as _,
};

/// What runs in front of a container's command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Entrypoint {
    /// Nothing: the command replaces the image's `ENTRYPOINT`.
    Ignored,
    /// The image's `ENTRYPOINT`.
    Image,
    /// This program with its arguments. The image's `ENTRYPOINT` and `CMD` are dropped.
    Command(Vec<String>),
}

/// The container settings of a group. Changing any of them replaces its nodes.
///
/// A missing value leaves the choice to the provider's options, or else to the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContainerSettings {
    /// The platform of the image, such as `linux/amd64`.
    pub platform: Option<String>,
    /// What runs in front of the command.
    pub entrypoint: Option<Entrypoint>,
    /// The health check. Without one, the engine's health is only shown.
    pub healthcheck: Option<HealthCheck>,
    /// `host`, `none`, `bridge` or `group:NAME`, in place of declared networks.
    pub network_mode: Option<String>,
    /// The host name. The default is the slot's name.
    pub hostname: Option<String>,
    /// The OCI runtime.
    pub runtime: Option<String>,
    /// The mounts, by their path in the container.
    pub mounts: BTreeMap<String, ContainerMount>,
    /// Secrets, by the path of the file that holds them in the container.
    pub secret_files: BTreeMap<String, SecretRef>,
    /// Kernel parameters.
    pub sysctls: BTreeMap<String, String>,
    /// The soft and the hard limit of each resource. -1 is unlimited.
    pub ulimits: BTreeMap<String, (i64, i64)>,
    /// The size of `/dev/shm` in bytes.
    pub shm_size: Option<u64>,
    /// Added capabilities.
    pub cap_add: Vec<String>,
    /// Dropped capabilities.
    pub cap_drop: Vec<String>,
    /// Devices, each as `HOST_PATH:PATH:PERMISSIONS`.
    pub devices: Vec<String>,
    /// Entries of `/etc/hosts`, each as `NAME:ADDRESS`.
    pub extra_hosts: Vec<String>,
    /// The addresses of name servers.
    pub dns: Vec<String>,
    /// Security options, as `docker run --security-opt` takes them.
    pub security_opt: Vec<String>,
    /// Additional groups of the user.
    pub group_add: Vec<String>,
    /// True to run with all capabilities and devices.
    pub privileged: bool,
    /// True to allocate a terminal.
    pub tty: bool,
    /// Whether the root file system is read-only.
    pub read_only: Option<bool>,
    /// Whether the engine's init is the first process.
    pub init: Option<bool>,
    /// The Compose project whose names and labels the containers keep.
    pub compose_project: Option<String>,
    /// Set if it joins the run's network on its host: its names besides those of its group and slot.
    #[doc(hidden)]
    pub service_names: Option<Vec<String>>,
    /// The engine's logging driver.
    pub log_driver: Option<String>,
    /// The options of the logging driver.
    pub log_options: BTreeMap<String, String>,
    /// Texts, by the path of the file that holds them in the container.
    pub configs: BTreeMap<String, String>,
}

impl ContainerSettings {
    /// Starts a [`Self::network_mode`] that shares the network of another group's node.
    pub const GROUP_NETWORK: &str = "group:";

    /// The group whose network namespace the container joins.
    pub fn network_owner(&self) -> Option<GroupId> {
        self.network_mode.as_deref()?.strip_prefix(Self::GROUP_NETWORK)?.parse().ok()
    }

    /// True if one of the mounts is slot data.
    pub fn has_data_mount(&self) -> bool {
        self.mounts.values().any(|mount| mount.source == MountSource::SlotData)
    }

    /// True if the container may write to a path of its host.
    pub fn has_writable_bind(&self) -> bool {
        let mut binds = self.mounts.values().filter(|it| matches!(it.source, MountSource::Bind(_)));
        binds.any(|bind| !bind.is_read_only())
    }

    /// The settings that are stored under one key each.
    fn single_values(&self) -> [(&'static str, Option<String>); 23] {
        let list = |items: &[String]| (!items.is_empty()).then(|| words::join(items));
        let flag = |value: Option<bool>| value.map(|value| value.to_string());
        let (keeps_image, command) = match &self.entrypoint {
            None => (None, None),
            Some(Entrypoint::Ignored) => (Some(false), None),
            Some(Entrypoint::Image) => (Some(true), None),
            Some(Entrypoint::Command(argv)) => (None, Some(words::join(argv))),
        };
        [
            ("platform", self.platform.clone()),
            ("entrypoint", flag(keeps_image)),
            ("entrypoint.command", command),
            ("healthcheck", flag(self.healthcheck.as_ref().map(|_| true))),
            ("networks", self.network_mode.clone()),
            ("hostname", self.hostname.clone()),
            ("runtime", self.runtime.clone()),
            ("shm_size", self.shm_size.map(|bytes| format!("{bytes}B"))),
            ("cap_add", list(&self.cap_add)),
            ("cap_drop", list(&self.cap_drop)),
            ("devices", list(&self.devices)),
            ("extra_hosts", list(&self.extra_hosts)),
            ("dns", list(&self.dns)),
            ("security_opt", list(&self.security_opt)),
            ("group_add", list(&self.group_add)),
            ("privileged", flag(self.privileged.then_some(true))),
            ("tty", flag(self.tty.then_some(true))),
            ("read_only", flag(self.read_only)),
            ("init", flag(self.init)),
            ("compose_project", self.compose_project.clone()),
            ("service_names", flag(self.service_names.as_ref().map(|_| true))),
            ("aliases", self.service_names.as_deref().and_then(list)),
            ("logging.driver", self.log_driver.clone()),
        ]
    }
}

impl NodeSpec {
    /// The container settings that are stored in this spec.
    pub fn container(&self) -> ContainerSettings {
        let text = |key: &str| self.setting(key).map(ToOwned::to_owned);
        let list = |key: &str| words::split(self.setting(key).unwrap_or_default());
        let flag = |key: &str| self.setting(key).map(|value| value == "true");
        let table = |key| self.settings_in(key).map(|(k, v)| (k.into(), v.into())).collect_tree();
        let limits = |(name, text): (&str, &str)| {
            let (soft, hard) = text.split_once(':')?;
            Some((name.to_owned(), (soft.parse().ok()?, hard.parse().ok()?)))
        };
        let of_image = |keep| if keep { Entrypoint::Image } else { Entrypoint::Ignored };
        let command = self.setting("entrypoint.command").map(words::split);
        ContainerSettings {
            platform: text("platform"),
            entrypoint: command.map(Entrypoint::Command).or(flag("entrypoint").map(of_image)),
            healthcheck: flag("healthcheck").map(|_| HealthCheck::from_stored(self)),
            network_mode: text("networks"),
            hostname: text("hostname"),
            runtime: text("runtime"),
            mounts: self
                .settings_in("mounts")
                .filter_map(ContainerMount::from_stored)
                .collect_tree(),
            secret_files: self.secret_files().collect_tree(),
            sysctls: table("sysctls"),
            ulimits: self.settings_in("ulimits").filter_map(limits).collect_tree(),
            shm_size: self.setting("shm_size").and_then(|s| s.strip_suffix('B')?.parse().ok()),
            cap_add: list("cap_add"),
            cap_drop: list("cap_drop"),
            devices: list("devices"),
            extra_hosts: list("extra_hosts"),
            dns: list("dns"),
            security_opt: list("security_opt"),
            group_add: list("group_add"),
            privileged: flag("privileged").is_some(),
            tty: flag("tty").is_some(),
            read_only: flag("read_only"),
            init: flag("init"),
            compose_project: text("compose_project"),
            service_names: flag("service_names").map(|_| list("aliases")),
            log_driver: text("logging.driver"),
            log_options: table("logging.options"),
            configs: table("configs"),
        }
    }

    /// The same spec with `settings` in place of its own.
    #[must_use]
    pub fn with_container(mut self, settings: &ContainerSettings) -> Self {
        for (key, value) in settings.single_values() {
            self.set_setting(key, value);
        }
        let ContainerSettings { healthcheck, mounts, secret_files, sysctls, ulimits, .. } =
            settings;
        self.set_settings_in("healthcheck", healthcheck.iter().flat_map(HealthCheck::stored));
        self.set_settings_in("mounts", mounts.iter().map(|(path, it)| (path.clone(), it.stored())));
        let secrets = secret_files.iter().map(|(path, it)| (path.clone(), it.to_string()));
        self.set_settings_in("secret_files", secrets);
        self.set_settings_in("sysctls", sysctls.clone());
        self.set_settings_in("logging.options", settings.log_options.clone());
        self.set_settings_in("configs", settings.configs.clone());
        let limits = ulimits.iter().map(|(name, it)| (name.clone(), format!("{}:{}", it.0, it.1)));
        self.set_settings_in("ulimits", limits);
        self
    }

    /// The boot settings with every secret of the node in `secret_env`, to check or redact them. A
    /// secret file is listed under its path.
    pub fn all_secrets(&self) -> Cow<'_, BootSpec> {
        let mut boot = Cow::Borrowed(&self.boot);
        for (path, reference) in self.secret_files() {
            boot.to_mut().secret_env.insert(path, reference);
        }
        boot
    }

    fn secret_files(&self) -> impl Iterator<Item = (String, SecretRef)> {
        let files = self.settings_in("secret_files");
        files.filter_map(|(path, reference)| Some((path.to_owned(), reference.parse().ok()?)))
    }
}
