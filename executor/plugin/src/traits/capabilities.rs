//! The features and limits that a provider declares.

use std::{collections::BTreeMap, time::Duration};

use reconciler_model::ownership::Capacity;

/// Whether a provider rejects the effects of a driver that has been superseded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// The provider rejects a fence lower than the highest that it has seen.
    Enforced,
    /// The provider only records the fence.
    Advisory,
}

/// A token-bucket limit on the calls to a provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// The sustained number of calls per second.
    pub per_second: u32,
    /// The number of calls allowed at once after an idle period.
    pub burst: u32,
}

/// The features and limits of a provider. A group that needs a missing feature is rejected.
///
/// Plan hashes include [`Capabilities::digest_text`].
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a thing of its own that is there or not"
)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// The provider kind, such as `docker`.
    pub kind: &'static str,
    /// The version of the provider's behaviour. Raise it when the same spec gives a different
    /// result.
    pub version: u32,
    /// Whether the provider rejects a stale driver.
    pub fencing: Fencing,
    /// How long a new lease may be missing from listings. Zero if listings are exact.
    pub visibility: Duration,
    /// The interval between routine listings.
    pub listing_period: Duration,
    /// The rate limit, if any. Not part of the digest.
    pub rate: Option<Rate>,
    /// True if the provider can run images.
    pub images: bool,
    /// True if the provider honours CPU, memory, disk and GPU requests.
    pub resources: bool,
    /// True if the provider runs hooks.
    pub hooks: bool,
    /// True if the provider runs command probes. Not part of the digest.
    pub probes: bool,
    /// True if nodes can join through an agent. Not part of the digest.
    pub agents: bool,
    /// True if the provider passes secrets to nodes.
    pub secrets: bool,
    /// The mounts that a new node gets, one per entry. They follow from the options, so they are
    /// not part of the digest.
    pub mounts: Vec<String>,
}

impl Capabilities {
    /// The capabilities of a minimal provider: version 1, advisory fencing, exact listings every 15
    /// seconds, no rate limit and no optional features.
    pub const fn new(kind: &'static str) -> Self {
        Self {
            kind,
            version: 1,
            fencing: Fencing::Advisory,
            visibility: Duration::ZERO,
            listing_period: Duration::from_secs(15),
            rate: None,
            images: false,
            resources: false,
            hooks: false,
            probes: false,
            agents: false,
            secrets: false,
            mounts: Vec::new(),
        }
    }

    /// The capabilities that affect plans, as one stable line.
    pub fn digest_text(&self) -> String {
        format!(
            "{} v{} fencing={} visibility={}ms images={} resources={}{}{}",
            self.kind,
            self.version,
            match self.fencing {
                Fencing::Enforced => "enforced",
                Fencing::Advisory => "advisory",
            },
            self.visibility.as_millis(),
            self.images,
            self.resources,
            if self.hooks { " hooks=true" } else { "" },
            if self.secrets { " secrets=true" } else { "" },
        )
    }
}

/// A place that a provider's options declare, such as an SSH host. The driver chooses one for each
/// attempt, and the provider reads it from [`NodeSpec::site`](reconciler_model::desired::NodeSpec::site).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteDecl {
    /// Its name, which is unique within the provider.
    pub name: String,
    /// The labels that placement rules match.
    pub labels: BTreeMap<String, String>,
    /// The most that may run there, if that is limited.
    pub capacity: Option<Capacity>,
    #[doc(hidden)]
    pub non_exhaustive: (),
}
