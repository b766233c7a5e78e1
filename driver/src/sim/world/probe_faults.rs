//! The probe results of simulated workloads.

use executor::plugin::ProbeCall;
use reconciler_core::{desired::ProbeKind, observed::ProbeAnswer, redact::Redacted};

use super::resources::{Thing, lease_id};
use crate::sim::simulation::Scene;

pub(crate) fn answer(scene: &mut Scene, call: &ProbeCall) -> ProbeAnswer {
    let attempt = call.request.attempt.uuid;
    let runs = scene.land.things.get(&lease_id(attempt)).is_some_and(Thing::runs);
    let now = scene.now();
    let ails = scene.land.ailing.get(&call.request.slot.to_string());
    let why = Redacted::new("injected by the scenario");
    match ails.filter(|ails| runs && ails.until > now) {
        None if runs => ProbeAnswer::Passed,
        None => ProbeAnswer::Unknown(why),
        Some(ails) if ails.mute => ProbeAnswer::Unknown(why),
        Some(_) => {
            if call.kind != ProbeKind::Readiness {
                scene.book.causes.insert(attempt);
            }
            ProbeAnswer::Failed(why)
        }
    }
}
