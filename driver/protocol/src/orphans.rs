//! One row of `levelhead orphans list`.

use reconciler_core::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Dollars, OrphanView};

/// An orphan with its age, its cost, and what can be done with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanDetails {
    /// Where it is.
    #[serde(flatten)]
    pub orphan: OrphanView,
    /// When it was created, if its provider reports that.
    pub created_at: Option<Timestamp>,
    /// The time since it was created, or else since it was first seen, in milliseconds.
    pub age_ms: u64,
    /// Its hourly price, if its provider reports one.
    pub price_per_hour: Option<Dollars>,
    /// That price over its age.
    pub cost: Option<Dollars>,
    /// The reason that it cannot be adopted now, if any.
    pub not_adoptable: Option<String>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The orphans of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OrphansView {
    /// The orphans, by group and provider.
    pub orphans: Vec<OrphanDetails>,
    /// For each provider that may have more, the reason that its listing is incomplete.
    pub unlisted: Vec<String>,
}
