//! The options of a provider that shape a node, although they are not part of its revision.
//!
//! An attempt records a digest of each option when its lease is requested or its workload is
//! started. A deploy replaces the nodes of a service whose digests differ.

use crate::{
    desired::compact_serde::is_default,
    effect::{ActionKind, CommandKind, lease::ProviderMetadata},
    id::{PlanHash, ProviderName, RevisionDigest},
    record::node::NodeRecord,
    util::tree::CollectTree as _,
};
use alloc::{
    collections::BTreeMap,
    string::{String, ToString as _},
};
use core::fmt::Display;
use serde::{Deserialize, Serialize};

/// The hex digits that are kept of a digest. Every record stores them.
const DIGITS: usize = 8;

/// The options that new nodes get, by their provider and revision.
#[doc(hidden)]
pub type NodeOptionsTable = BTreeMap<(ProviderName, RevisionDigest), NodeOptions>;

/// A digest of the effective value of each option that shapes one node.
///
/// Journals store the digests, so the text of a value must stay the same in later releases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct NodeOptions {
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub lease: ProviderMetadata,
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub workload: ProviderMetadata,
}

impl NodeOptions {
    /// Adds an option that is fixed when the lease is created.
    pub fn at_create(&mut self, name: &str, value: impl Display) {
        self.lease = with_digest(&self.lease, name, &value.to_string());
    }

    /// Adds an option that is read again whenever the workload starts.
    pub fn at_start(&mut self, name: &str, value: impl Display) {
        self.workload = with_digest(&self.workload, name, &value.to_string());
    }
}

fn with_digest(digests: &ProviderMetadata, name: &str, value: &str) -> ProviderMetadata {
    let digest: String = PlanHash::of(value.as_bytes()).short().chars().take(DIGITS).collect();
    let known = digests.iter().map(|(name, digest)| (name.into(), digest.into()));
    ProviderMetadata::new(known.chain([(name.into(), digest)]).collect_tree())
}

/// The names whose digests differ. An option that only one side has counts as equal, so a node of
/// a release that did not record it shows no drift.
#[doc(hidden)]
pub fn differing<'a>(
    recorded: &'a ProviderMetadata,
    current: &'a ProviderMetadata,
) -> impl Iterator<Item = &'a str> {
    recorded
        .iter()
        .filter(|(name, digest)| current.get(name).is_some_and(|current| current != *digest))
        .map(|(name, _)| name)
}

impl NodeRecord {
    /// Records the options with which `command` is about to be carried out.
    #[doc(hidden)]
    pub fn note_options(&mut self, command: ActionKind, table: &NodeOptionsTable) {
        let creates = command == CommandKind::CreateLease;
        if !creates && command != CommandKind::StartBootstrap {
            return;
        }

        let current = table.get(&(self.spec.provider.clone(), self.revision));
        let current = current.cloned().unwrap_or_default();
        if creates {
            self.options.lease = current.lease;
        } else {
            self.options.workload = current.workload;
        }
    }
}
