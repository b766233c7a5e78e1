//! The probe results of simulated workloads.

use executor_plugin::ProbeCall;
use reconciler_core::{desired::ProbeKind, observed::ProbeAnswer, redact::Redacted};

use super::resources::{Resource, lease_id};
use crate::simulation::Simulation;

pub(crate) fn answer(sim: &mut Simulation, call: &ProbeCall) -> ProbeAnswer {
    let attempt = call.request.attempt.uuid;
    let runs = sim.resources.leases.get(&lease_id(attempt)).is_some_and(Resource::runs);
    let now = sim.now();
    let fault = sim.resources.probe_faults.get(&call.request.slot.to_string());
    let why = Redacted::new("injected by the scenario");
    match fault.filter(|fault| runs && fault.until > now) {
        None if runs => ProbeAnswer::Passed,
        None => ProbeAnswer::Unknown(why),
        Some(fault) if fault.mute => ProbeAnswer::Unknown(why),
        Some(_) => {
            if call.kind != ProbeKind::Readiness {
                sim.history.causes.insert(attempt);
            }
            ProbeAnswer::Failed(why)
        }
    }
}
