//! Views of orphans: resources at a provider that no record accounts for.
//!
//! A driver finds them in listings. Without a driver, they are recovered from the journal's events.

use std::collections::BTreeMap;

use checkpoint::model::{
    event::{EventData, EventDetails, EventRow},
    recovered::Recovered,
};
use driver_protocol::{ExplainView, OrphanDetails, OrphanView, OrphansView, legacy};
use reconciler_core::{
    cost::Money,
    effect::{OwnedLease, Site, WorkloadState},
    id::{Fence, LogicalNodeId, ProviderName, Uuid},
    observed::{EventKind, LeaseFacts, LeaseId, ProviderMetadata},
    orphan::{Claim, OrphanAction},
    reconcile::{Blocker, Explanation, Known},
    redact::Redacted,
    time::Timestamp,
};

use super::{node_view::absent, published::Snapshot};

const HOUR_MS: u64 = 3_600_000;

impl Snapshot {
    /// Every orphan, ordered by group and provider.
    pub(crate) fn orphans(&self) -> Vec<OrphanView> {
        if self.driver.is_none() && !self.remembered.is_empty() {
            return self.remembered.clone();
        }
        let owned = self.cluster.groups().flat_map(|(_, group)| group.orphans());
        owned.map(|(provider, owned)| view(provider, owned)).collect()
    }

    /// Every orphan with its age and cost. `reported` is the time of an earlier report of one.
    #[doc(hidden)]
    pub fn orphan_details(
        &self,
        now: Timestamp,
        reported: impl Fn(&OwnedLease) -> Option<Timestamp>,
    ) -> OrphansView {
        let (cluster, mut all) = (&self.cluster, OrphansView::default());
        for (_, group) in cluster.groups() {
            for (provider, owned) in group.orphans() {
                let created = owned.lease.handle.get(ProviderMetadata::CREATED);
                let created_at = created.and_then(|ms| ms.parse().ok()).map(Timestamp::from_millis);
                let seen = group.orphan_since(provider, owned).into_iter().chain(reported(owned));
                let age_ms = created_at.or(seen.min()).map_or(0, |since| now.since(since).get());
                let price = owned.lease.price();
                let cost = |price: Money| {
                    Money::from_micros(price.micros().saturating_mul(age_ms) / HOUR_MS)
                };
                let orphan = (provider, owned);
                let adoption =
                    Claim::new(OrphanAction::Adopt, orphan, cluster, &self.shape, owned.fence);
                all.orphans.push(OrphanDetails {
                    orphan: view(provider, owned),
                    created_at,
                    age_ms,
                    price_per_hour: price.map(Into::into),
                    cost: price.map(cost).map(Into::into),
                    not_adoptable: adoption.err().map(|why| why.to_string()),
                    non_exhaustive: (),
                });
            }
        }
        for (name, provider) in cluster.providers() {
            all.unlisted
                .extend(provider.trouble.iter().map(|why| format!("provider {name}: {why}")));
        }
        all
    }

    /// Explains an orphan whose slot has no record and is not declared.
    pub(crate) fn explain_orphan(&self, orphan: &OrphanView) -> ExplainView {
        let text = |text: &str| Known::Text(text.to_owned());
        let OrphanView { provider, slot, lease, place, ended } = orphan;
        let mut facts = vec![("provider", text(provider.as_str())), ("lease", text(lease))];
        facts.extend(place.iter().map(|place| ("where", text(place))));
        facts.push(("ended", text(if *ended { "yes" } else { "no" })));
        let counts =
            if *ended { "it still occupies its name" } else { "it counts towards its group" };
        let is_cleaned = self.shape.run_settings().destroy_orphans_after.is_some();
        let fate = if is_cleaned { "" } else { ", and is left alone" };
        let line =
            format!("orphan: {provider} has {lease}, which is not in the journal; {counts}{fate}");
        let what = "an operator to adopt or destroy it".to_owned();
        let way_out = Some(format!("levelhead orphans destroy {slot}"));
        let blockers = vec![Blocker { what, way_out }];
        let explained =
            Explanation { slot: slot.clone(), rung: "orphan", line, facts, blockers, due: None };
        let node = absent(self, slot, String::new());
        ExplainView { driven: self.driver.is_some(), ..ExplainView::new(node, explained) }
    }
}

fn view(provider: &ProviderName, owned: &OwnedLease) -> OrphanView {
    let place = owned.site.place.as_str();
    OrphanView {
        provider: provider.clone(),
        slot: owned.slot.clone(),
        lease: owned.lease.id.to_string(),
        place: (!place.is_empty()).then(|| place.to_owned()),
        ended: owned.site.spent,
    }
}

/// The orphans that the last driver reported and did not report as gone.
///
/// Events of earlier drivers are ignored. Each driver reports every orphan that it finds, but not
/// one that disappeared before it started.
pub fn remembered(recovered: &Recovered, details: &EventDetails) -> Vec<OrphanView> {
    let since = recovered.previous_owner.as_ref().map(|owner| owner.started);
    let is_current = |event: &&EventRow| {
        event.kind == EventKind::ORPHAN && since.is_none_or(|since| event.at >= since)
    };
    let mut events: Vec<&EventRow> = recovered.events.iter().filter(is_current).collect();
    // A repeated event keeps its sequence number, so sort by time first.
    events.sort_by_key(|event| (event.at, event.seq));
    let mut orphans: BTreeMap<(LogicalNodeId, ProviderName, String), Option<String>> =
        BTreeMap::new();
    for event in events {
        let Ok(slot) = event.subject.parse::<LogicalNodeId>() else { continue };
        match legacy::event_data(details, event) {
            Some(EventData::Orphan { provider, lease, place }) => {
                orphans.insert((slot, provider, lease), place);
            }
            Some(EventData::OrphanGone { provider, lease }) => {
                orphans.remove(&(slot, provider, lease));
            }
            Some(_) | None => {}
        }
    }
    let view = |((slot, provider, lease), place): ((_, _, String), _)| OrphanView {
        provider,
        slot,
        lease,
        place,
        ended: false,
    };
    orphans.into_iter().map(view).collect()
}

/// Converts a remembered orphan to a listed lease. Events do not include its attempt id, so it
/// matches no attempt.
pub fn as_listed(orphan: &OrphanView) -> (ProviderName, OwnedLease) {
    let (id, fence) = (LeaseId::new(&orphan.lease), Fence::default());
    let place = Redacted::new(orphan.place.as_deref().unwrap_or_default());
    let owned = OwnedLease {
        slot: orphan.slot.clone(),
        attempt: Uuid::from_bytes([0; 16]),
        fence,
        revision: None,
        lease: LeaseFacts { id, fence, handle: ProviderMetadata::default() },
        endpoint: None,
        workload: WorkloadState::Unknown,
        site: Site { place, spent: orphan.ended, unproven: true },
    };
    (orphan.provider.clone(), owned)
}
