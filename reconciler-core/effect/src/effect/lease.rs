//! A lease, its endpoint, and the metadata that its provider needs to find it again.

use alloc::{
    boxed::Box,
    collections::BTreeMap,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    id::{AttemptOrdinal, Fence},
    util::tree::CollectTree as _,
};

/// A provider's metadata as a map. Only the provider interprets it.
pub type HandleFacts = BTreeMap<String, String>;

/// The provider's id for a lease.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LeaseId(Arc<str>);

impl LeaseId {
    /// Wraps a provider's id.
    pub fn new(text: &str) -> Self {
        Self(text.into())
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for LeaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// A provider's opaque metadata for a lease or a workload. Cloning shares it.
///
/// Every node keeps some for its whole life and rarely changes it, so it is stored as a sorted list,
/// which is much smaller than a map.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProviderMetadata(Option<Arc<Vec<Entry>>>);

/// A name and its value.
type Entry = (Box<str>, Box<str>);

impl ProviderMetadata {
    /// An entry that is read outside the provider: the lease's mounts, one per line.
    pub const MOUNTS: &str = "mounts";
    /// An entry that is present if the node has slot data that its spec may not show,
    /// such as the volumes of its image.
    pub const SLOT_DATA: &str = "slot-data";
    /// The entry that a lease has if its engine checks its health.
    pub const HEALTH_CHECKED: &str = "health-checked";

    /// Marks a lease whose data directory has had files, whether or not its spec names it.
    const HAS_FILES: &str = "has-files";
    /// An entry that says how often in a row a workload that exits is restarted on this lease,
    /// before the lease is replaced. Without it, every exit replaces the lease.
    pub const RESTARTS_IN_PLACE: &str = "restarts-in-place";
    /// An entry with the reason why the machine still exists but cannot run a workload.
    ///
    /// It counts in an inspection or listing that shows the workload as exited. The attempt then
    /// fails in any stage, and its lease is destroyed.
    pub const LOST: &str = "machine-lost";
    /// Marks a listed machine that is stopped and keeps its disk. Its price is then that of the disk.
    #[doc(hidden)]
    pub const STOPPED: &str = "machine-stopped";
    /// Marks the lease of a machine that can be stopped and started again.
    #[doc(hidden)]
    pub const STOPPABLE: &str = "machine-stoppable";
    /// The milliseconds for which such a machine may be idle.
    #[doc(hidden)]
    pub const STOP_AFTER: &str = "machine-stop-after";
    /// The number and the model of a rented machine's GPUs, such as `2x RTX 4090`.
    #[doc(hidden)]
    pub const GPU: &str = "machine-gpu";
    /// The id of a rented machine at its provider. It has this name since Vast.ai was the first to give one.
    #[doc(hidden)]
    pub const MACHINE: &str = "vast-machine";
    /// Marks the lease of a machine that can pass from one attempt to another.
    #[doc(hidden)]
    pub const REUSABLE: &str = "machine-reusable";
    /// Marks such a lease from its handover until its provider knows the new attempt.
    #[doc(hidden)]
    pub const UNCLAIMED: &str = "machine-unclaimed";
    /// The time at which the owner of a rented machine takes it back, in milliseconds since 1970.
    #[doc(hidden)]
    pub const ENDS_AT: &str = "machine-ends-at";
    /// The address of each port on its host, as in `http=0.0.0.0:8080`. It is left out if all of
    /// them are loopback addresses.
    #[doc(hidden)]
    pub const PUBLISHED: &str = "published";
    /// The name of the site that the lease is on, for a provider that has sites.
    pub const SITE: &str = "site";

    /// Marks a workload that its cluster restarts and probes, with the probes that it started with.
    #[doc(hidden)]
    pub const SELF_HEALING: &str = "self-healing";
    /// An entry of a listed lease: how often its host has restarted it under a standing order. In a
    /// workload that heals itself, it counts the restarts since its cluster last replaced it.
    #[doc(hidden)]
    pub const HOST_RESTARTS: &str = "host-restarts";
    /// An entry of a listed lease: its cluster does not count its workload as ready.
    #[doc(hidden)]
    pub const UNREADY: &str = "unready";
    /// An entry of a listed lease: the number of its attempt.
    pub const ORDINAL: &str = "attempt-ordinal";
    /// An entry of a listed lease: when it was created, in milliseconds since 1970.
    pub const CREATED: &str = "created-at-ms";

    /// The same metadata with what a listing adds, in case the lease is an orphan.
    #[must_use]
    pub fn listed(&self, ordinal: AttemptOrdinal, created_ms: Option<u64>) -> Self {
        let added = [(Self::ORDINAL, Some(ordinal.get())), (Self::CREATED, created_ms)];
        let added = added.into_iter().filter_map(|(name, n)| Some((name.into(), n?.to_string())));
        let known = self.iter().map(|(name, fact)| (name.into(), fact.into()));
        Self::new(known.chain(added).collect_tree())
    }

    /// The same metadata, for a lease whose data directory has files.
    #[doc(hidden)]
    #[must_use]
    pub fn with_files(&self) -> Self {
        self.with_mark(Self::HAS_FILES, true)
    }

    /// The same metadata with or without the entry `name`, whose value does not matter.
    #[doc(hidden)]
    #[must_use]
    pub fn with_mark(&self, name: &str, is_set: bool) -> Self {
        let others = self.iter().filter(|(known, _)| *known != name);
        let entries = others.chain(is_set.then_some((name, "true")));
        Self::new(entries.map(|(name, fact)| (name.into(), fact.into())).collect_tree())
    }

    #[doc(hidden)]
    pub fn has_files(&self) -> bool {
        self.get(Self::HAS_FILES).is_some()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_host_restarts(&self, count: u32) -> Self {
        let known = self.iter().map(|(name, fact)| (name.into(), fact.into()));
        Self::new(known.chain([(Self::HOST_RESTARTS.into(), count.to_string())]).collect_tree())
    }

    #[doc(hidden)]
    pub fn host_restarts(&self) -> u32 {
        self.get(Self::HOST_RESTARTS).and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    /// The fewest restarts that turn the workload `known` into this one. Zero if it counts none.
    #[doc(hidden)]
    pub fn restarts_since(&self, known: &Self) -> u32 {
        if self.get(Self::HOST_RESTARTS).is_none() {
            return 0;
        }
        if self.with_host_restarts(0) == known.with_host_restarts(0) {
            return self.host_restarts().saturating_sub(known.host_restarts());
        }
        self.host_restarts().saturating_add(1)
    }

    /// True if the lease has slot data, whether or not the spec of its node shows that.
    #[doc(hidden)]
    pub fn reports_data(&self) -> bool {
        self.get(Self::SLOT_DATA).is_some() || self.has_files()
    }

    /// Stores the entries of `facts`.
    pub fn new(facts: HandleFacts) -> Self {
        let facts = facts.into_iter().map(|(name, fact)| (name.into(), fact.into()));
        Self((facts.len() > 0).then(|| Arc::new(facts.collect())))
    }

    /// The value of one entry.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter().find_map(|(known, fact)| (known == name).then_some(fact))
    }

    /// All entries, in name order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().flat_map(|facts| facts.iter()).map(|(name, fact)| (&**name, &**fact))
    }
}

/// Serialises as a map.
impl Serialize for ProviderMetadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de> Deserialize<'de> for ProviderMetadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        HandleFacts::deserialize(deserializer).map(Self::new)
    }
}

/// The resources that a provider allocated for an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseFacts {
    /// The provider's id for the lease.
    pub id: LeaseId,
    /// The fence under which the lease was created. It records the origin and is not a lock.
    pub fence: Fence,
    /// The metadata that the provider needs to find the lease again.
    pub handle: ProviderMetadata,
}

/// Where a node is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// A host name or address.
    pub host: Arc<str>,
    /// Port numbers by name.
    pub ports: Arc<BTreeMap<String, u16>>,
}
