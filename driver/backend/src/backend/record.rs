//! The stored form of a backend: in a document for each provider, and in the handle of each lease.
//!
//! The document also covers a creation whose outcome is unknown, which has no lease yet.

use std::{fmt, io};

use executor_plugin::{Backend, Provider};
use executor_util::documents::Documents;
use reconciler_core::{
    id::{PlanHash, ProviderName},
    observed::{LeaseFacts, ProviderMetadata},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

/// The handle facts that hold a lease's backend and provider generation. The provider itself never
/// sees them.
const BACKEND_FACT: &str = "levelhead.backend";
const GENERATION_FACT: &str = "levelhead.generation";

/// Identifies one backend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    /// The kind of provider.
    pub(super) kind: String,
    /// A digest of the options that select the backend.
    address: String,
    /// The id that the backend reports, if it has one.
    pub(super) id: Option<String>,
    /// Text for messages; not compared.
    description: String,
}

impl Identity {
    /// The backend of `provider` as far as its options tell.
    pub(super) fn declared(provider: &dyn Provider) -> Self {
        let (kind, backend) = (provider.capabilities().kind, provider.backend());
        let address = backend.map(Backend::address).unwrap_or_default();
        Self {
            kind: kind.to_owned(),
            address: PlanHash::of(address.as_bytes()).to_string().chars().take(16).collect(),
            id: None,
            description: backend.map_or_else(|| of_kind(kind), Backend::description),
        }
    }

    /// True if both have the same kind and id, or the same address where an id is missing.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.kind == other.kind
            && match (&self.id, &other.id) {
                (Some(one), Some(other)) => one == other,
                _ => self.address == other.address,
            }
    }

    /// The backend and provider generation that are stored in `handle`. Release 0.1 stored none.
    pub(super) fn of_handle(handle: &ProviderMetadata) -> Option<(Self, u64)> {
        let mut parts = handle.get(BACKEND_FACT)?.splitn(3, ' ');
        let (kind, address) = (parts.next()?.to_owned(), parts.next()?.to_owned());
        let (id, description) = (parts.next().map(str::to_owned), of_kind(&kind));
        let generation = handle.get(GENERATION_FACT)?.parse().ok()?;
        Some((Self { kind, address, id, description }, generation))
    }
}

fn of_kind(kind: &str) -> String {
    format!("a backend of kind `{kind}`")
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)?;
        self.id.as_ref().map_or(Ok(()), |id| write!(f, " (id {id})"))
    }
}

/// The backend on which a provider makes its leases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// The provider generation. It starts at 1 and rises each time the provider is given another
    /// backend.
    pub(super) generation: u64,
    pub(super) backend: Identity,
    /// Earlier identities that an operator confirmed to be this backend.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) confirmed: Vec<Identity>,
    /// True if an operator confirmed that the backend is gone, and none has answered since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_gone: bool,
}

impl Record {
    /// Reads a provider's record from the run's `documents`. A damaged one counts as missing: the
    /// leases still name their backend.
    pub(super) fn read(documents: &Documents, provider: &ProviderName) -> Option<Self> {
        documents.get_json(&format!("backends/{provider}.json")).ok()?
    }

    pub(super) fn write(&self, documents: &Documents, provider: &ProviderName) -> io::Result<()> {
        documents.put_json(&format!("backends/{provider}.json"), self)
    }

    /// Stores this backend and generation in `lease`.
    pub(super) fn stamp(&self, lease: &mut LeaseFacts) {
        lease.handle = self.stamped(&lease.handle);
    }

    /// `handle` with this backend and generation.
    pub(super) fn stamped(&self, handle: &ProviderMetadata) -> ProviderMetadata {
        let Identity { kind, address, id, .. } = &self.backend;
        let id = id.as_ref().map(|id| format!(" {id}")).unwrap_or_default();
        let ours = [
            (BACKEND_FACT.to_owned(), format!("{kind} {address}{id}")),
            (GENERATION_FACT.to_owned(), self.generation.to_string()),
        ];
        ProviderMetadata::new(provider_facts(handle).chain(ours).collect_tree())
    }
}

/// `lease` exactly as its provider gave it.
pub(super) fn unstamped(lease: &LeaseFacts) -> LeaseFacts {
    LeaseFacts { id: lease.id.clone(), fence: lease.fence, handle: without_stamp(&lease.handle) }
}

/// `handle` exactly as its provider gave it.
pub(super) fn without_stamp(handle: &ProviderMetadata) -> ProviderMetadata {
    ProviderMetadata::new(provider_facts(handle).collect_tree())
}

fn provider_facts(handle: &ProviderMetadata) -> impl Iterator<Item = (String, String)> {
    let facts = handle.iter();
    let facts = facts.filter(|(name, _)| ![BACKEND_FACT, GENERATION_FACT].contains(name));
    facts.map(|(name, fact)| (name.to_owned(), fact.to_owned()))
}
