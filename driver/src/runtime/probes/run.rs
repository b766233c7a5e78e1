//! Asking workloads by their probes, beside the passes, and what comes back.
//!
//! An answer that tells nothing new is dropped here, so that a fleet that is well costs no pass.

use std::sync::Arc;

use executor::dispatch::Probing;
use reconciler_core::{
    desired::{JoinMode, Probe, ProbeCheck, ProbeKind, ProbeOptions},
    fold::Fact,
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::{NodeRecord, ProbeAnswer},
};
use tokio::time::Instant;

use super::schedule::Place;
use crate::runtime::event_loop::EventLoop;

impl EventLoop {
    /// Asks the workloads whose turn it is.
    pub(crate) fn probe_due(&mut self) {
        for place in self.prober.take_due(Instant::now()) {
            self.run_probe(place);
        }
    }

    /// Runs one probe now.
    pub(crate) fn run_probe(&mut self, place: Place) {
        let record = self.state.cluster.record(&place.slot);
        let record = record.and_then(|record| record.of_attempt(place.attempt));
        // What is not to be asked any more is taken off with the change that made it so.
        let Some(record) = record else { return };
        let options = self.probe_options(record, place.kind);
        // An agent of release 0.1 knows no options, so the driver runs such a probe itself.
        let seat = self.agents.seats.get(&place.attempt.uuid);
        let capable = options.is_none() || seat.is_none_or(|seat| seat.probe_options);
        // A node that hangs takes its agent with it, so it is asked as one that has none.
        if record.spec.join == JoinMode::Agent && !record.misses_agent() && capable {
            self.ask_agent(place, options);
        } else if let Some(probing) = self.probing(&place, record) {
            self.dispatcher.probe_with(probing, options, &self.state.secrets);
        }
    }

    /// The options of a probe, if it has any or names its port by number.
    fn probe_options(&self, record: &NodeRecord, kind: ProbeKind) -> Option<Arc<ProbeOptions>> {
        let declared = self.state.shape.probe_options(&record.slot.group, record.revision, kind);
        declared.cloned().or_else(|| match &record.policy.probes.of(kind)?.check {
            ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port } => {
                port.parse::<u16>().is_ok().then(Arc::default)
            }
            ProbeCheck::Exec { .. } => None,
        })
    }

    fn probing(&self, place: &Place, record: &NodeRecord) -> Option<Probing> {
        let probe = record.policy.probes.of(place.kind)?;
        Some(Probing {
            provider: record.spec.provider.clone(),
            request: record.request(self.state.shape.uuid),
            lease: record.stage.lease()?.clone(),
            endpoint: record.stage.endpoint()?.clone(),
            session: record.stage.session()?,
            workload: record.stage.workload()?.clone(),
            kind: place.kind,
            probe: Arc::clone(probe),
        })
    }

    /// Takes what came of asking; gives it back as a fact if it tells anything new.
    pub(crate) fn take_answer(
        &mut self,
        (slot, attempt): (LogicalNodeId, AttemptId),
        (session, kind, probe): (SessionId, ProbeKind, Arc<Probe>),
        answer: ProbeAnswer,
    ) -> Option<Fact> {
        let place = Place { slot, attempt, kind };
        let trusted = self.prober.answered(&place, session, &probe);
        self.check_probed(&place, &probe, &answer);
        if !trusted && answer != ProbeAnswer::Passed {
            return None;
        }
        let record = self.state.cluster.record(&place.slot)?.of_attempt(attempt)?;
        if record.trial(kind).is_some_and(|trial| trial.is_unchanged_by(&answer)) {
            return None;
        }
        Some(Fact::Probed { slot: place.slot, attempt, session, kind, probe, answer })
    }
}
