//! A declared volume.

use alloc::{format, string::String, vec};

use serde::{Deserialize, Serialize};

use super::keys::{Keys, flag, text};
use crate::{
    desired::compact_serde::is_default,
    id::{ProviderName, ResourceName},
};

/// The desired state of a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VolumeSpec {
    /// The provider that holds it.
    pub provider: ProviderName,
    /// How many nodes may write to it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub access: VolumeAccess,
    /// What happens to its data when it is undeclared or the run goes down.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reclaim: Reclaim,
    /// The free space that its file system must have before it is created or attached.
    #[serde(default, skip_serializing_if = "is_default")]
    pub min_free_mib: Option<u32>,
    /// True if someone else creates and deletes it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub external: bool,
    /// Its name at the backend. By default that derives from the run and the resource's name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: Option<String>,
    /// The site that holds it, if its provider has sites. Its nodes have to run there.
    #[serde(default, skip_serializing_if = "is_default")]
    pub site: Option<String>,
    /// True if a site has to create it for containers instead of processes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub for_containers: bool,
    /// True if a volume of its `name` that Compose made is taken over with its data.
    #[serde(default, skip_serializing_if = "is_default")]
    pub adopt: bool,
    /// Set for a copy that a move has left: the volume under whose name its host has it.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub copy_of: Option<ResourceName>,
    /// The group whose image keeps its files in the volume current.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub files_from: Option<crate::id::GroupId>,
    /// The size that its provider declares for it.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub size: Option<String>,
}

impl VolumeSpec {
    /// A single-writer volume that is kept.
    pub const fn new(provider: ProviderName) -> Self {
        Self {
            provider,
            access: VolumeAccess::Single,
            reclaim: Reclaim::Keep,
            min_free_mib: None,
            external: false,
            name: None,
            site: None,
            for_containers: false,
            adopt: false,
            copy_of: None,
            files_from: None,
            size: None,
        }
    }

    pub(super) fn keys(&self) -> Keys {
        let Self {
            provider,
            access,
            reclaim,
            min_free_mib,
            files_from,
            size,
            external,
            name,
            site,
            for_containers,
            adopt,
            copy_of,
        } = self;
        vec![
            ("copy_of", copy_of.as_ref().map(text)),
            ("compose_project", flag(*adopt)),
            ("provider", Some(text(provider))),
            ("host", site.as_deref().map(text)),
            ("for_containers", flag(*for_containers)),
            ("access", Some(text(access.as_str()))),
            ("reclaim", Some(text(reclaim.as_str()))),
            ("files_from", files_from.as_ref().map(text)),
            ("size", size.as_deref().map(text)),
            ("min_free", min_free_mib.map(|mib| format!("\"{mib} MiB\""))),
            ("external", flag(*external)),
            ("name", name.as_deref().map(text)),
        ]
    }
}

/// How many nodes may write to a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum VolumeAccess {
    /// One node at a time. Any number may mount it read-only.
    #[default]
    Single,
    /// Each slot has its own copy, with one writer at a time.
    PerSlot,
    /// Any number of nodes.
    Shared,
}

impl VolumeAccess {
    /// Every mode.
    pub const ALL: &[Self] = &[Self::Single, Self::PerSlot, Self::Shared];

    /// The word in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Single => "single",
            Self::PerSlot => "per-slot",
            Self::Shared => "shared",
        }
    }
}

/// What happens to a volume's data when the volume is undeclared or the run goes down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Reclaim {
    /// It stays.
    #[default]
    Keep,
    /// It is deleted, once a person has confirmed a plan that lists it.
    Delete,
    /// The same, but only after a verified backup.
    BackupThenDelete,
}

impl Reclaim {
    /// Every setting.
    pub const ALL: &[Self] = &[Self::Keep, Self::Delete, Self::BackupThenDelete];

    /// The word in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Delete => "delete",
            Self::BackupThenDelete => "backup-then-delete",
        }
    }
}
