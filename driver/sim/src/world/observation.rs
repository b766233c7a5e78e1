//! The inspections and listings of the simulated providers, with their faults.

use reconciler_core::{
    effect::{ExitStatus, HookSight, Inspection, Listing, OwnedLease, WorkloadState},
    id::{AttemptId, Uuid},
    observed::ProviderMetadata,
    redact::Redacted,
};

use super::hosts::{OWN, unreachable};
use crate::{bugs::defects::Defect, scenario::model::ListingFault, simulation::Simulation};

/// Inspects one attempt. It `is_hidden` if its host may be down.
pub(super) fn inspect_attempt(
    sim: &mut Simulation,
    attempt: AttemptId,
    is_hidden: bool,
) -> Inspection {
    if is_hidden || sim.resources.failing_inspections > 0 {
        sim.resources.failing_inspections -= u32::from(!is_hidden);
        *sim.history.unanswered.entry(attempt.uuid).or_default() += 1;
        return Inspection::Unknown { why: Redacted::new("injected by the scenario") };
    }
    let now = sim.now();
    sim.history.observed(attempt.uuid, now);
    let id = sim.resources.id_of(attempt.uuid);
    let resource = sim.resources.leases.get(&id).filter(|it| sim.resources.shows(it, now));
    resource.map_or(Inspection::Absent, |resource| Inspection::Present {
        lease: resource.facts(&id),
        endpoint: None,
        workload: resource.workload(),
        hook: HookSight::Untold,
    })
}

/// Builds a listing and records it in the history.
pub(super) fn listing(
    sim: &mut Simulation,
    provider: &str,
    listing_fault: Option<ListingFault>,
) -> Listing {
    let mut listing = by_owner(sim, provider, listing_fault);
    if let Listing::Complete(shown) | Listing::Partial(shown, _) = &mut listing {
        for lease in shown {
            if let Some(label) = sim.resources.labels.get(lease.lease.id.as_str()) {
                (lease.slot, lease.attempt) = label.clone();
            }
        }
    }
    listing
}

fn by_owner(sim: &mut Simulation, provider: &str, listing_fault: Option<ListingFault>) -> Listing {
    let now = sim.now();
    let here = sim.resources.leases.iter();
    let here = here.filter(|(_, resource)| {
        resource.provider == provider && sim.resources.shows(resource, now)
    });
    let is_reported = sim.defect != Some(Defect::UnreadyUnreported);
    let shown = here.map(|(id, resource)| {
        let mut owned = resource.owned(id);
        if is_reported && resource.unready_for(now).is_some() {
            owned.lease.handle = owned.lease.handle.with_mark(ProviderMetadata::UNREADY, true);
        }
        owned
    });
    let mut shown: Vec<OwnedLease> = shown.collect();
    if let Some(listing_fault) = listing_fault {
        sim.log(&format!("{provider} lists {listing_fault:?}"));
    }
    let why = || Redacted::new("injected by the scenario");
    match listing_fault {
        Some(ListingFault::Slow(seconds)) if provider == OWN => {
            sim.truth.slow_listing_ends = now + seconds * 1_000;
        }
        None | Some(ListingFault::Slow(_)) => {}
        Some(ListingFault::Empty) => shown.clear(),
        Some(ListingFault::Short) => drop(shown.drain(..shown.len().min(1))),
        Some(ListingFault::Partial) => {
            shown.truncate(shown.len() / 2);
            for lease in &shown {
                sim.history.observed(lease.attempt, now);
            }
            return Listing::Partial(shown, why());
        }
        Some(ListingFault::Failed) => return Listing::Unknown(why()),
        Some(ListingFault::Ended) => {
            for lease in &mut shown {
                let (status, tail) = (ExitStatus::Unknown, Redacted::default());
                lease.workload = WorkloadState::Exited { status, tail };
                sim.history.causes.insert(lease.attempt);
            }
        }
    }
    let attempts: std::collections::BTreeSet<Uuid> = shown.iter().map(|l| l.attempt).collect();
    for attempt in &attempts {
        sim.history.observed(*attempt, now);
    }
    let has_gaps = provider == OWN && !sim.resources.down.is_empty();
    if has_gaps && sim.defect != Some(Defect::OutageIsAbsence) {
        return Listing::Partial(shown, unreachable());
    }
    // Listings do not excuse a lease that a seeded defect hides.
    let lacking = sim
        .resources
        .leases
        .values()
        .filter(|resource| resource.provider == provider && resource.visible_at < u64::MAX);
    let lacking: Vec<Uuid> = lacking.map(|t| t.attempt).filter(|a| !attempts.contains(a)).collect();
    for attempt in lacking {
        sim.history.unlisted(attempt, now);
    }
    Listing::Complete(shown)
}
