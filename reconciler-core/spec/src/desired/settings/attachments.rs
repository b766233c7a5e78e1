//! The volumes, networks and services that a node uses.

use alloc::{
    borrow::ToOwned,
    collections::BTreeSet,
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::net::{IpAddr, SocketAddr};

use crate::{
    desired::NodeSpec,
    id::{ResourceId, ResourceName},
    util::tree::CollectTree as _,
};

/// A declared volume as one group mounts it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VolumeMount {
    /// The volume.
    pub name: ResourceName,
    /// The path in a container, or that of a link in the release of a process. Any process also
    /// finds the volume with `{volume:NAME}`.
    pub path: Option<String>,
    /// True if the node does not write to it.
    pub read_only: bool,
    /// A path in a container that links to the file of the same name in the volume.
    #[doc(hidden)]
    pub file: Option<String>,
}

impl VolumeMount {
    /// The mount point in a container, unless the file names another.
    #[doc(hidden)]
    pub fn default_path(name: &ResourceName) -> String {
        format!("/volumes/{name}")
    }

    /// A mount that keeps one `file` of a container, such as a database beside the code.
    #[doc(hidden)]
    pub fn for_file(name: ResourceName, file: String) -> Self {
        let path = Some(Self::default_path(&name));
        Self { name, path, read_only: false, file: Some(file) }
    }

    /// The path under which the program writes the volume's content.
    #[doc(hidden)]
    pub fn written_path(&self) -> Option<&String> {
        self.file.as_ref().or(self.path.as_ref())
    }

    /// A mount for reading and writing.
    pub const fn new(name: ResourceName, path: Option<String>) -> Self {
        Self { name, path, read_only: false, file: None }
    }

    /// `NAME:PATH:MODE`. Only the path can contain a colon.
    fn stored(&self) -> String {
        if let Some(file) = &self.file {
            return format!("{}:{file}:file", self.name);
        }
        let mode = if self.read_only { "ro" } else { "rw" };
        format!("{}:{}:{mode}", self.name, self.path.as_deref().unwrap_or_default())
    }

    fn from_stored(text: &str) -> Option<Self> {
        let (name, rest) = text.split_once(':')?;
        let (path, mode) = rest.rsplit_once(':')?;
        if mode == "file" {
            return Some(Self::for_file(name.parse().ok()?, path.to_owned()));
        }
        let path = (!path.is_empty()).then(|| path.to_owned());
        Some(Self { name: name.parse().ok()?, path, read_only: mode == "ro", file: None })
    }
}

/// A declared network as one group joins it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NetworkAttachment {
    /// The network.
    pub name: ResourceName,
    /// A fixed address. By default the backend picks one.
    pub address: Option<IpAddr>,
    /// Host names in addition to those of the slot and the group. They contain no spaces.
    pub aliases: Vec<String>,
}

impl NetworkAttachment {
    /// An attachment with no fixed address and no aliases.
    pub const fn new(name: ResourceName) -> Self {
        Self { name, address: None, aliases: Vec::new() }
    }

    /// The address or `auto`, then the aliases.
    fn stored(&self) -> String {
        let address = self.address.map_or_else(|| "auto".to_owned(), |ip| ip.to_string());
        [address].into_iter().chain(self.aliases.iter().cloned()).collect::<Vec<_>>().join(" ")
    }

    fn from_stored((name, text): (&str, &str)) -> Option<Self> {
        let mut words = text.split(' ');
        let address = words.next()?.parse().ok();
        Some(Self { name: name.parse().ok()?, address, aliases: words.map(Into::into).collect() })
    }
}

impl NodeSpec {
    /// The declared volumes that a node mounts.
    pub fn volume_mounts(&self) -> Vec<VolumeMount> {
        self.settings_in("volumes").filter_map(|(_, text)| VolumeMount::from_stored(text)).collect()
    }

    /// The same spec with these volumes. Their order does not matter.
    #[must_use]
    pub fn with_volume_mounts(mut self, mounts: &[VolumeMount]) -> Self {
        let key = |mount: &VolumeMount| {
            mount.written_path().cloned().unwrap_or_else(|| mount.name.to_string())
        };
        self.set_settings_in("volumes", mounts.iter().map(|mount| (key(mount), mount.stored())));
        self
    }

    /// The declared networks that a node joins, by name.
    pub fn network_attachments(&self) -> Vec<NetworkAttachment> {
        self.settings_in("networks").filter_map(NetworkAttachment::from_stored).collect()
    }

    /// The same spec with these networks.
    #[must_use]
    pub fn with_network_attachments(mut self, networks: &[NetworkAttachment]) -> Self {
        let entries = networks.iter().map(|network| (network.name.to_string(), network.stored()));
        self.set_settings_in("networks", entries);
        self
    }

    /// The services whose addresses a node is given through placeholders.
    pub fn services_used(&self) -> Vec<ResourceName> {
        self.settings_in("services").filter_map(|(name, _)| name.parse().ok()).collect()
    }

    /// The same spec with the services that it refers to. Their `listen` settings become part of the
    /// revision, so that a node is replaced when an address that it was given moves.
    #[must_use]
    pub fn with_services_used(mut self, services: &[(ResourceName, SocketAddr)]) -> Self {
        let entries = services.iter().map(|(name, listen)| (name.to_string(), listen.to_string()));
        self.set_settings_in("services", entries);
        self
    }

    /// The resources that must exist before a node is created, and until it is gone.
    pub fn resources(&self) -> BTreeSet<ResourceId> {
        let volumes = self.volume_mounts().into_iter().map(|mount| ResourceId::volume(mount.name));
        let networks = self.network_attachments().into_iter().map(|n| ResourceId::network(n.name));
        let services = self.services_used().into_iter().map(ResourceId::service);
        volumes.chain(networks).chain(services).collect_tree()
    }
}
