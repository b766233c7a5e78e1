//! The inspections and listings of the simulated providers, with their faults.

use reconciler_core::{
    effect::{ExitStatus, HookSight, Inspection, Listing, OwnedLease, WorkloadState},
    id::{AttemptId, Uuid},
    redact::Redacted,
};

use super::resources::lease_id;
use crate::sim::{scenario::model::Sight, simulation::Scene};

/// Inspects one attempt.
pub(super) fn inspect_attempt(scene: &mut Scene, attempt: AttemptId) -> Inspection {
    if scene.land.blind_looks > 0 {
        scene.land.blind_looks -= 1;
        *scene.book.unanswered.entry(attempt.uuid).or_default() += 1;
        return Inspection::Unknown { why: Redacted::new("injected by the scenario") };
    }
    let now = scene.now();
    scene.book.looked(attempt.uuid, now);
    let id = lease_id(attempt.uuid);
    let thing = scene.land.things.get(&id).filter(|thing| thing.visible_at <= now);
    thing.map_or(Inspection::Absent, |thing| Inspection::Present {
        lease: thing.facts(&id),
        endpoint: None,
        workload: thing.workload(),
        hook: HookSight::Untold,
    })
}

/// Builds a listing and records it in the history.
pub(super) fn listing(scene: &mut Scene, provider: &str, sight: Option<Sight>) -> Listing {
    let now = scene.now();
    let here = scene.land.things.iter();
    let here = here.filter(|(_, thing)| thing.provider == provider && thing.visible_at <= now);
    let mut shown: Vec<OwnedLease> = here.map(|(id, thing)| thing.owned(id)).collect();
    if let Some(sight) = sight {
        scene.tell(&format!("{provider} lists {sight:?}"));
    }
    let why = || Redacted::new("injected by the scenario");
    match sight {
        None | Some(Sight::Slow(_)) => {}
        Some(Sight::Empty) => shown.clear(),
        Some(Sight::Short) => drop(shown.drain(..shown.len().min(1))),
        Some(Sight::Partial) => {
            shown.truncate(shown.len() / 2);
            for lease in &shown {
                scene.book.looked(lease.attempt, now);
            }
            return Listing::Partial(shown, why());
        }
        Some(Sight::Failed) => return Listing::Unknown(why()),
        Some(Sight::Ended) => {
            for lease in &mut shown {
                let (status, tail) = (ExitStatus::Unknown, Redacted::default());
                lease.workload = WorkloadState::Exited { status, tail };
                scene.book.causes.insert(lease.attempt);
            }
        }
    }
    let attempts: std::collections::BTreeSet<Uuid> = shown.iter().map(|l| l.attempt).collect();
    for attempt in &attempts {
        scene.book.looked(*attempt, now);
    }
    let lacking = scene.land.things.values().filter(|thing| thing.provider == provider);
    let lacking: Vec<Uuid> = lacking.map(|t| t.attempt).filter(|a| !attempts.contains(a)).collect();
    for attempt in lacking {
        scene.book.unlisted(attempt, now);
    }
    Listing::Complete(shown)
}
