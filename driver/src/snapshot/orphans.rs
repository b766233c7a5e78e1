//! Resources that no record accounts for, as faces see them: those that a driver sees, and without one those that were
//! told of last.

use std::collections::BTreeMap;

use checkpoint::model::{event::EventRow, recovered::Recovered};
use reconciler_core::{
    effect::{OwnedLease, Site, WorkloadState},
    id::{Fence, LogicalNodeId, ProviderName, Uuid},
    observed::{EventKind, LeaseFacts, LeaseId, ProviderMetadata},
    reconcile::{Blocker, Explanation, Known},
    redact::{Redacted, without_brackets},
};

use super::{published::Snapshot, run_view::absent};
use crate::view::{ExplainView, OrphanView};

impl Snapshot {
    /// Every resource without a record, in the order of groups and providers.
    pub(crate) fn orphans(&self) -> Vec<OrphanView> {
        if self.driver.is_none() && !self.remembered.is_empty() {
            return self.remembered.clone();
        }
        let owned = self.cluster.groups().flat_map(|(_, group)| group.orphans());
        let view = |(provider, owned): (&ProviderName, &OwnedLease)| {
            let place = owned.site.place.as_str();
            OrphanView {
                provider: provider.clone(),
                slot: owned.slot.clone(),
                lease: owned.lease.id.to_string(),
                place: (!place.is_empty()).then(|| place.to_owned()),
                ended: owned.site.spent,
            }
        };
        owned.map(view).collect()
    }

    /// Explains what has the name of a slot that has no record and is not wanted.
    pub(crate) fn explain_orphan(&self, orphan: &OrphanView) -> ExplainView {
        let text = |text: &str| Known::Text(text.to_owned());
        let OrphanView { provider, slot, lease, place, ended } = orphan;
        let end = if *ended { "removes what it left" } else { "ends it" };
        let mut facts = vec![("provider", text(provider.as_str())), ("lease", text(lease))];
        facts.extend(place.iter().map(|place| ("where", text(place))));
        facts.push(("ended", text(if *ended { "yes" } else { "no" })));
        let counts = if *ended { "its name is taken" } else { "it is counted" };
        let line = format!(
            "an orphan: {provider} holds {lease}, which no record accounts for; {counts}, and it is left alone"
        );
        let what = format!("a person, who {end} at {provider}");
        let blockers = vec![Blocker { what, way_out: None }];
        let explained =
            Explanation { slot: slot.clone(), rung: "orphan", line, facts, blockers, due: None };
        let node = absent(self, slot, String::new());
        ExplainView { driven: self.driver.is_some(), ..ExplainView::new(node, explained) }
    }
}

/// The resources without a record that the last driver told of, and not that they are gone: each driver tells what it
/// finds, and what is gone since the one before it is not missed by anybody.
pub(crate) fn remembered(recovered: &Recovered) -> Vec<OrphanView> {
    let since = recovered.previous_owner.as_ref().map(|owner| owner.started);
    let of_it = |event: &&EventRow| {
        event.kind == EventKind::ORPHAN && since.is_none_or(|since| event.at >= since)
    };
    let mut told: Vec<&EventRow> = recovered.events.iter().filter(of_it).collect();
    // A repeat keeps its number.
    told.sort_by_key(|event| (event.at, event.seq));
    let mut there: BTreeMap<(LogicalNodeId, ProviderName, String), Option<String>> =
        BTreeMap::new();
    for event in told {
        let Ok(slot) = event.subject.parse::<LogicalNodeId>() else { continue };
        match EventKind::read_orphan(event.text.as_str()) {
            Some(EventKind::Orphan(provider, held)) => {
                let (lease, place) = parted(&held);
                there.insert((slot, provider, lease), place);
            }
            Some(EventKind::OrphanGone(provider, lease)) => {
                there.remove(&(slot, provider, lease));
            }
            Some(_) | None => {}
        }
    }
    let view = |((slot, provider, lease), place): ((_, _, String), _)| OrphanView {
        provider,
        slot,
        lease: without_brackets(&lease).to_owned(),
        place,
        ended: false,
    };
    there.into_iter().map(view).collect()
}

/// What was told of an orphan, as the decider reads it. Its identity was not told, so it passes for no attempt.
pub(crate) fn as_listed(orphan: &OrphanView) -> (ProviderName, OwnedLease) {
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

/// A lease as it is told, parted from where it is.
fn parted(held: &str) -> (String, Option<String>) {
    let place =
        held.split_once(" (").and_then(|(lease, rest)| Some((lease, rest.strip_suffix(')')?)));
    place.map_or_else(
        || (held.to_owned(), None),
        |(lease, place)| (lease.to_owned(), Some(place.to_owned())),
    )
}
