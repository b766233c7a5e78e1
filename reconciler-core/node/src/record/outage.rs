//! The outage of a site, as an attempt that was left there knows it.

use crate::{id::ProviderName, record::NodeRecord, redact::Redacted, time::Timestamp};
use serde::{Deserialize, Serialize};

/// A period in which a site, such as an SSH host, cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outage {
    /// When it was first noticed.
    pub since: Timestamp,
    /// The last error.
    pub why: Redacted,
}

impl Outage {
    #[doc(hidden)]
    pub const fn new(since: Timestamp, why: Redacted) -> Self {
        Self { since, why }
    }
}

impl NodeRecord {
    /// The outage of the attempt's site. While it lasts, the state of the attempt is unknown.
    pub fn outage(&self) -> Option<&Outage> {
        self.outage.as_deref()
    }

    /// The slot's earlier attempts that were given up on an unreachable site, and may still run.
    pub fn left_behind(&self) -> &[Self] {
        &self.left_behind
    }

    /// Whether the attempt was placed on `site` of `provider`.
    pub fn is_on(&self, provider: &ProviderName, site: &str) -> bool {
        self.spec.provider == *provider && self.spec.site() == Some(site)
    }

    /// Whether the attempt's site is unreachable. A completed job does not need its site.
    #[doc(hidden)]
    pub const fn is_cut_off(&self) -> bool {
        (self.outage.is_some() || self.is_machine_stopped()) && !self.stage.is_completed()
    }
}
