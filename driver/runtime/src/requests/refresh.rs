//! The fresh observation that a plan or a confirmation waits for.
//!
//! The providers are listed, and then the nodes that the listings leave in doubt are inspected.

use std::{collections::BTreeSet, time::Duration};

use reconciler_core::{
    id::{AttemptId, LogicalNodeId, ProviderName},
    tree::CollectTree as _,
};
use tokio::time::Instant;

/// The longest wait. A slow provider must not block changes to the groups of another, and its last
/// state is safe to plan on, because every step is inspected.
const TIMEOUT: Duration = Duration::from_secs(3);

type Target = (LogicalNodeId, AttemptId);

pub(crate) struct Refresh {
    listings: BTreeSet<ProviderName>,
    /// `None` until the listings have been folded.
    inspections: Option<BTreeSet<Target>>,
    until: Instant,
}

impl Refresh {
    /// Waits for the listings of these providers, which have been requested.
    pub(crate) fn new(listings: BTreeSet<ProviderName>) -> Self {
        let inspections = listings.is_empty().then(BTreeSet::new);
        Self { listings, inspections, until: Instant::now() + TIMEOUT }
    }

    pub(super) fn note_listing(&mut self, provider: &ProviderName) {
        self.listings.remove(provider);
    }

    /// True if the listings have arrived, and the inspections that follow them are not known yet.
    pub(super) fn is_listed(&self) -> bool {
        self.listings.is_empty() && self.inspections.is_none()
    }

    pub(super) fn await_inspections(&mut self, targets: impl Iterator<Item = Target>) {
        self.inspections = Some(targets.collect_tree());
    }

    pub(super) fn note_inspection(&mut self, target: &Target) {
        if let Some(inspections) = &mut self.inspections {
            inspections.remove(target);
        }
    }

    /// The end of the wait, unless that is over.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let is_complete = self.inspections.as_ref().is_some_and(BTreeSet::is_empty);
        (!is_complete && Instant::now() < self.until).then_some(self.until)
    }
}
