//! The fresh observation that a plan or a confirmation waits for.
//!
//! The providers on which it creates or destroys are listed, and then the nodes that those listings
//! leave in doubt are inspected. The wait has no limit of its own: each call has a timeout, and a plan
//! on a listing that failed is refused.

use std::collections::BTreeSet;

use driver_protocol::Change;
use reconciler_core::id::{AttemptId, LogicalNodeId, ProviderName};
use tokio::time::Instant;

use crate::{context::Context, inventory::collect::Inventory};

type Target = (LogicalNodeId, AttemptId);

pub(crate) struct Refresh {
    /// Only listings that were requested at or after this time count.
    since: Instant,
    providers: BTreeSet<ProviderName>,
    /// `None` until the listings have been folded.
    inspections: Option<BTreeSet<Target>>,
}

impl Refresh {
    /// Requests the listings that `change` needs.
    pub(crate) fn begin(
        cx: &Context,
        inventory: &mut Inventory,
        change: &Change,
        since: Instant,
    ) -> Self {
        let mut refresh = Self { since, providers: BTreeSet::new(), inspections: None };
        refresh.advance(cx, inventory, change);
        refresh
    }

    /// True if the listings have arrived. Fold them, and then call [`Self::advance`].
    pub(super) fn is_listed(&self, inventory: &Inventory) -> bool {
        self.inspections.is_none()
            && self.providers.iter().all(|name| inventory.is_listed_since(name, self.since))
    }

    /// Requests further listings if the last ones have shown a need for them. Otherwise begins to wait
    /// for the inspections.
    pub(super) fn advance(&mut self, cx: &Context, inventory: &mut Inventory, change: &Change) {
        self.providers.extend(cx.controller.state().providers_to_list(change));
        inventory.list_since(cx, &self.providers, self.since);

        if self.is_listed(inventory) && !inventory.has_unfolded_listing() {
            self.inspections = Some(inventory.inspecting_at(cx, &self.providers));
        }
    }

    pub(super) fn note_inspection(&mut self, target: &Target) {
        if let Some(inspections) = &mut self.inspections {
            inspections.remove(target);
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.inspections.as_ref().is_some_and(BTreeSet::is_empty)
    }
}
