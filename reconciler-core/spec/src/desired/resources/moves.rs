//! The request to move volumes to another host. Its progress and its failure are in the run's record.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
};

use serde::{Deserialize, Serialize};

use super::{spec::ResourceSpec, volume::VolumeSpec};
use crate::{
    desired::{ClusterShape, Location},
    id::{Generation, ProviderName, ResourceId, ResourceKind, ResourceName},
    redact::Redacted,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeMoves {
    /// A run has one move at a time.
    pub open: Option<VolumeMove>,
    /// The failures that 0.1.3 has stored. A driver takes them into the run's record.
    pub failed: BTreeMap<ResourceName, Redacted>,
    /// The `host` that the file had when a volume moved. It is ignored until the file has another one.
    pub hosts_in_file: BTreeMap<ResourceName, String>,
}

/// A move in progress. The shape declares the volumes on `to`, while their records still have `from`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeMove {
    /// The generation that began it.
    pub generation: Generation,
    pub volumes: BTreeSet<ResourceName>,
    pub provider: ProviderName,
    pub from: String,
    pub to: String,
    /// True if the volume is lost and a backup has been restored on `to`, so that nothing is copied.
    pub is_restored: bool,
    /// True if the nodes did not get ready after a move, and return to the copies that it left on `to`.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_return: bool,
}

impl VolumeMoves {
    pub(crate) const NONE: Self =
        Self { open: None, failed: BTreeMap::new(), hosts_in_file: BTreeMap::new() };

    /// The move in progress, if `volume` is part of it.
    pub fn of(&self, volume: &ResourceName) -> Option<&VolumeMove> {
        self.open.as_ref().filter(|open| open.volumes.contains(volume))
    }
}

impl VolumeSpec {
    /// The same volume on another host of its provider.
    #[doc(hidden)]
    #[must_use]
    pub fn on_host(&self, host: &str) -> Self {
        Self { site: Some(host.into()), ..self.clone() }
    }
}

impl ClusterShape {
    /// The move in progress, if `id` is one of its volumes.
    #[doc(hidden)]
    pub fn move_of(&self, id: &ResourceId) -> Option<&VolumeMove> {
        if id.kind == ResourceKind::Volume { self.volume_moves.of(&id.name) } else { None }
    }

    /// The same generation, which declares the volume `name` on `host`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_volume_on(self, name: &ResourceName, host: &str) -> Self {
        let Some(moved) = self.volume(name).map(|volume| volume.on_host(host)) else { return self };
        self.with_resource(name.clone(), ResourceSpec::Volume(moved))
    }

    /// The same generation with the volumes that have moved in `live` since this file named their hosts.
    pub(in crate::desired) fn with_moved_volumes_of(mut self, live: &Self) -> Self {
        for (name, written) in &live.volume_moves.hosts_in_file {
            let Some((ours, theirs)) = self.volume(name).zip(live.volume(name)) else { continue };
            let Some(host) = &theirs.site else { continue };
            let present = Location::new(ours.provider.clone(), Some(host.clone()));
            if ours.site.as_ref() == Some(written) && self.placement().declares(&present) {
                self = self.with_volume_on(name, host);
            }
        }
        self
    }

    /// The same content and generation once `file` is applied. A `host` that it has changed counts again.
    #[doc(hidden)]
    #[must_use]
    pub fn with_hosts_of_file(mut self, file: &Self) -> Self {
        self.volume_moves.hosts_in_file.retain(|name, written| {
            file.volume(name).is_some_and(|volume| volume.site.as_ref() == Some(written))
        });
        self
    }
}
